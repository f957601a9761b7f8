{{- if .Values.maintenance.args }}
{{- $claim := printf "data-%s-%d" (include "quinto.name" .) (int .Values.maintenance.node) }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
---
# For a restore. The StatefulSet finds it later by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "quinto.selector" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "quinto.claim" . | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
{{ include "quinto.metadata" (list . (print "-maintenance-" .Release.Revision)) }}
spec:
  # The folder is locked until its node has stopped.
  backoffLimit: 4
  template:
    metadata:
      labels:
        {{- merge (dict "maintenance" .Release.Name) .Values.podLabels | toYaml | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "quinto.pod" . | nindent 6 }}
        - name: data
          persistentVolumeClaim: {claimName: {{ $claim }}}
      restartPolicy: Never
      {{- with .Values.nodeAffinity }}
      affinity:
        nodeAffinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: quinto
          {{- include "quinto.container" . | nindent 10 }}
          args: {{ toStrings .Values.maintenance.args | toJson }}
{{- end }}
