# docs/how-to/kubernetes.md explains how to use this chart.

image:
  repository: ""  # required: the image in your registry, without a tag
  tag: ""  # empty: the version of the chart
  pullPolicy: IfNotPresent
  pullSecrets: []  # [{name: …}]

# 1, 3, 5 or 7 voters.
replicas: 3
# Up to 9 more nodes without a vote. They serve reads and live lists, and writes do not wait for them.
readReplicas:
  count: 0
  nodeAffinity: {}  # empty: that of the voters
# Allows fewer replicas than before. Run `quinto cluster remove` for the others first.
membersRemoved: false

# How clients call the service, such as https://quinto.example.com.
url: ""

# Any setting of docs/reference/settings.md, without "kinto." in front. null removes a default.
# A change restarts the nodes, one at a time. Passwords belong in env or envFrom.
settings:
  includes:
    - kinto.plugins.default_bucket
    - kinto.plugins.accounts
    - kinto.plugins.history
    - kinto.plugins.admin
    - kinto_attachment
    - quinto.people
  multiauth.policies: account
  multiauth.policy.account.use: kinto.plugins.accounts.AccountsPolicy
  experimental_collection_schema_validation: true
  experimental_permissions_endpoint: true
  account_create_principals: account:admin
  account_write_principals: account:admin
  bucket_create_principals: account:admin
  quinto.cluster_principals: account:admin
  quinto.admin_principals: account:admin
  quinto.hooks_principals: account:admin
  account_read_principals: account:admin
  quinto.password_min_length: 12
  quinto.hide_password_hashes: true
  quinto.confirm_needs_credentials: true
  quinto.attachments_access: record
  quinto.quota_user_buckets: 100
  quinto.quota_user_bytes: 1000000000
  quinto.attachments_user_bytes: 2000000000
  quinto.quota_bucket_bytes: 10000000000
  quinto.log_format: json
  quinto.shutdown_timeout_seconds: 15
env: []
envFrom: []

# A Secret with userid_hmac_secret, default_bucket_hmac_secret and gossip.key. Empty: Helm makes
# one at the first installation. With Argo CD or `helm template` you must name your own.
existingSecret: ""

# The certificate that the nodes show to each other. By default Helm makes one for ten years. With
# Argo CD or `helm template` you must choose one of these.
clusterTLS:
  certManager: false  # cert-manager makes a private authority, and renews the certificate
  existingSecret: ""  # with ca.crt, tls.crt and tls.key; the DNS names are the names of the pods

# The certificate for url. The Ingress uses it. Without an Ingress, the nodes serve HTTPS.
publicTLS:
  issuerRef: {}  # of cert-manager, such as {kind: ClusterIssuer, name: letsencrypt}
  existingSecret: ""  # with tls.crt and tls.key

service:
  type: ClusterIP
  port: 8888
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}

# Of each node. Kubernetes does not let a chart change these later.
storage:
  size: 10Gi
  className: ""

backup:
  to: ""  # s3://BUCKET/PREFIX. Empty: no backups.
  endpoint: ""  # of another server than Amazon's
  region: ""
  existingSecret: ""  # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Empty: the pod's role.
  recipients: []  # public keys of age, [age1…]. Empty: backups are not encrypted.
  intervalSeconds: 86400
  keep: 7
  archiveLog: true  # lets you restore any moment

monitoring:
  serviceMonitor: false
  # These two cover all clusters that a Prometheus scrapes, so turn them on in one release only.
  alerts: false  # a PrometheusRule
  dashboard: false  # a ConfigMap for Grafana's sidecar
  labels: {}  # by which your Prometheus chooses monitors and rules

# Only the nodes can reach the ports of the cluster. The public port stays open.
networkPolicy:
  enabled: true
  # Name only your Prometheus here if you do not trust every pod: the probes use this port too, so
  # whoever takes all its connections can have a node restarted.
  metricsFrom:
    - namespaceSelector: {}

# With args, all nodes stop, and a Job runs `quinto ARGS` on the volume of one of them.
maintenance:
  node: 0
  args: []

resources:
  requests:
    cpu: 250m
    memory: 512Mi

# false lets nodes share a machine. The loss of that machine can then stop the service.
separateMachines: true
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
serviceAccountAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
extraVolumes: []
extraVolumeMounts: []

# The DNS domain of your Kubernetes.
clusterDomain: cluster.local
