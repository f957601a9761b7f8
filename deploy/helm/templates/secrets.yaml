{{- /* Both are made once. Like the volumes, they stay when the release is removed. */}}
{{- $name := include "quinto.name" . }}
{{- if not .Values.existingSecret }}
---
apiVersion: v1
kind: Secret
{{ include "quinto.metadata" (list . "") }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace $name).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $name "-0") }}
  {{- fail (print "there are volumes, but the Secret " $name " is gone: bring it back, because users would lose their buckets with new secrets") }}
  {{- end }}
  userid_hmac_secret: {{ randAlpha 48 | b64enc }}
  default_bucket_hmac_secret: {{ randAlpha 48 | b64enc }}
  gossip.key: {{ randBytes 32 | b64enc }}
  {{- end }}
{{- end }}
{{- if not (or .Values.clusterTLS.certManager .Values.clusterTLS.existingSecret) }}
---
apiVersion: v1
kind: Secret
{{ include "quinto.metadata" (list . "-cluster-tls") }}
  annotations:
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (print $name "-cluster-tls")).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $authority := genCAWithKey (print $name " authority") 3650 (genPrivateKey "ecdsa") }}
  {{- $nodes := genSignedCertWithKey $name nil (include "quinto.nodeNames" . | fromYamlArray) 3650 $authority (genPrivateKey "ecdsa") }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $nodes.Cert }}
  tls.key: {{ b64enc $nodes.Key }}
  {{- end }}
{{- end }}
