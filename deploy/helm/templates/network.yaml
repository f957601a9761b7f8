apiVersion: v1
kind: Service
{{ include "quinto.metadata" (list . "") }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  # Keeps the addresses of clients, by which a busy node shares its time.
  externalTrafficPolicy: Local
  {{- end }}
  selector:
    {{- include "quinto.selector" . | nindent 4 }}
  ports:
    - name: {{ if include "quinto.https" . }}https{{ else }}http{{ end }}
      port: {{ .Values.service.port }}
      targetPort: public
---
apiVersion: v1
kind: Service
{{ include "quinto.metadata" (list . "-peers") }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # Nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "quinto.selector" . | nindent 4 }}
  ports:
    - {name: tcp-cluster, port: 7888}
    - {name: tcp-gossip, port: 7988}
    - {name: udp-gossip, port: 7988, protocol: UDP}
    - {name: metrics, port: 9888}
{{- if .Values.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "quinto.metadata" (list . "") }}
  annotations: {{ toJson .Values.ingress.annotations }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with include "quinto.publicSecret" . }}
  tls:
    - hosts: [{{ include "quinto.host" $ | quote }}]
      secretName: {{ quote . }}
  {{- end }}
  rules:
    - host: {{ include "quinto.host" . | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "quinto.name" . }}
                port: {name: http}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "quinto.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels:
      {{- include "quinto.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8888}]
    - ports: [{port: 7888}, {port: 7988}, {port: 7988, protocol: UDP}]
      from:
        - podSelector:
            matchLabels:
              {{- include "quinto.selector" . | nindent 14 }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports: [{port: 9888}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
