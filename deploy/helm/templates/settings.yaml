{{- define "quinto.ownSettings" -}}
quinto.metrics_address: 0.0.0.0:9888
# Pods of other releases can get the addresses that these pods had.
quinto.cluster_label: {{ include "quinto.name" . }}.{{ .Release.Namespace }}
quinto.cluster_tls_ca: /etc/quinto/ca.crt
quinto.cluster_tls_cert: /etc/quinto/cluster.crt
quinto.cluster_tls_key: /etc/quinto/cluster.key
quinto.gossip_key_file: /etc/quinto/gossip.key
{{- with .Values.url }}
http_scheme: {{ (urlParse .).scheme }}
http_host: {{ quote (urlParse .).host }}
{{- end }}
{{- with .Values.backup }}
quinto.backup_s3_endpoint: {{ quote .endpoint }}
quinto.backup_s3_region: {{ quote .region }}
{{- with .recipients }}
quinto.backup_recipients: {{ join " " . | quote }}
{{- end }}
{{- if .to }}
quinto.backup_to: {{ quote .to }}
quinto.backup_interval_seconds: {{ int .intervalSeconds }}
quinto.backup_keep: {{ int .keep }}
quinto.archive_log: {{ .archiveLog }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quinto.ini" -}}
[app:main]
{{- range $name, $value := mergeOverwrite (include "quinto.ownSettings" . | fromYaml) .Values.settings }}
{{- if not (kindIs "invalid" $value) }}
{{- if kindIs "slice" $value }}{{ $value = join "\n" $value }}{{ end }}
{{- /* Without toJson, a large number would be written as 1e+06. */}}
{{- if not (kindIs "string" $value) }}{{ $value = toJson $value }}{{ end }}
{{ $name }} = {{ $value | replace "%" "%%" | replace "\n" "\n    " }}
{{- end }}
{{- end }}
{{- end -}}

apiVersion: v1
kind: ConfigMap
{{ include "quinto.metadata" (list . "") }}
data:
  quinto.ini: |
    {{- include "quinto.ini" . | nindent 4 }}
