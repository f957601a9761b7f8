{{/* The name of all objects. It always contains "quinto", by which the alerts find the nodes. */}}
{{- define "quinto.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-quinto") (contains "quinto" .Release.Name) }}
{{- if gt (len $name) 45 }}{{ fail "the name of the release is too long: use 38 characters or fewer" }}{{ end }}
{{- $name }}
{{- end }}

{{/* The DNS name of all nodes. One node is POD.THIS. */}}
{{- define "quinto.peers" -}}
{{ include "quinto.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The names of as many nodes as the schema allows, so that growing needs no new certificate. */}}
{{- define "quinto.nodeNames" -}}
{{- range until 7 }}
- {{ include "quinto.name" $ }}-{{ . }}
{{- end }}
{{- range until 9 }}
- {{ include "quinto.name" $ }}-read-{{ . }}
{{- end }}
{{- end }}

{{- define "quinto.selector" -}}
app.kubernetes.io/name: quinto
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* Takes the context, and "voter" or "read-replica". */}}
{{- define "quinto.selectorOf" -}}
{{ include "quinto.selector" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes the context and the end of the name. It ends with the labels, so that more can follow. */}}
{{- define "quinto.metadata" -}}
{{- $ := first . -}}
metadata:
  name: {{ include "quinto.name" $ }}{{ last . }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "quinto.selector" $ | nindent 4 }}
    app.kubernetes.io/version: {{ quote $.Chart.AppVersion }}
    app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end }}

{{- define "quinto.host" -}}
{{ (urlParse (required "an Ingress or a public certificate needs url" .Values.url)).hostname }}
{{- end }}

{{/* The Secret with the public certificate, or nothing. */}}
{{- define "quinto.publicSecret" -}}
{{- if .Values.publicTLS.issuerRef }}{{ include "quinto.name" . }}-public-tls
{{- else }}{{ .Values.publicTLS.existingSecret }}
{{- end }}
{{- end }}

{{/* The same, but only if the nodes serve HTTPS themselves. */}}
{{- define "quinto.https" -}}
{{- if not .Values.ingress.enabled }}{{ include "quinto.publicSecret" . }}{{ end }}
{{- end }}

{{- define "quinto.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ .Values.storage.size }}
{{- end }}
