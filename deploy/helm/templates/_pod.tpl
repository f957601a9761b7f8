{{/* What the nodes and the maintenance Job have in common. */}}

{{- define "quinto.secret" -}}
{{ .Values.existingSecret | default (include "quinto.name" .) | quote }}
{{- end }}

{{/* It ends with the volumes, so that more can follow. */}}
{{- define "quinto.pod" -}}
{{- $name := include "quinto.name" . -}}
serviceAccountName: {{ $name }}
automountServiceAccountToken: false
# quinto would take the variables of Services for settings.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
volumes:
  - name: tmp
    emptyDir: {}
  - name: settings
    projected:
      defaultMode: 0440
      sources:
        - configMap:
            name: {{ $name }}
        - secret:
            name: {{ include "quinto.secret" . }}
            items:
              - {key: gossip.key, path: gossip.key}
              - {key: userid_hmac_secret, path: userid_hmac_secret}
              - {key: default_bucket_hmac_secret, path: default_bucket_hmac_secret}
        - secret:
            name: {{ .Values.clusterTLS.existingSecret | default (print $name "-cluster-tls") | quote }}
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: tls.crt, path: cluster.crt}
              - {key: tls.key, path: cluster.key}
        {{- with include "quinto.https" . }}
        - secret:
            name: {{ quote . }}
            items:
              - {key: tls.crt, path: public.crt}
              - {key: tls.key, path: public.key}
        {{- end }}
  {{- range .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "quinto.container" -}}
image: "{{ required "image.repository must name the image in your registry" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ toJson .Values.resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
env:
  - name: POD_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
  # Kubernetes 1.35 copies this label from the machine. Without the label, a node has no zone.
  - name: QUINTO_ZONE
    valueFrom:
      fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
  - {name: KINTO_INI, value: /etc/quinto/quinto.ini}
  # The top of a volume belongs to root, and may contain lost+found.
  - {name: QUINTO_DATA_DIR, value: /data/quinto}
  {{- range list "userid_hmac_secret" "default_bucket_hmac_secret" }}
  - name: KINTO_{{ upper . }}_FILE
    value: /etc/quinto/{{ . }}
  {{- end }}
  {{- range .Values.env }}
  - {{ toJson . }}
  {{- end }}
{{- if or .Values.backup.existingSecret .Values.envFrom }}
envFrom:
  {{- with .Values.backup.existingSecret }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
  {{- range .Values.envFrom }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: tmp, mountPath: /tmp}
  - {name: settings, mountPath: /etc/quinto, readOnly: true}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
