{{- $name := include "quinto.name" . }}
{{- if .Values.clusterTLS.certManager }}
{{- if .Values.clusterTLS.existingSecret }}{{ fail "clusterTLS: choose certManager or existingSecret" }}{{ end }}
---
# A certificate is the permission to join, so the cluster has an authority of its own.
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "quinto.metadata" (list . "-self-signed") }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quinto.metadata" (list . "-authority") }}
spec:
  isCA: true
  commonName: {{ $name }} authority
  secretName: {{ $name }}-authority
  duration: 87600h
  # With the same key, nodes trust each other while a renewal reaches them one by one.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "quinto.metadata" (list . "-authority") }}
spec:
  ca: {secretName: {{ $name }}-authority}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quinto.metadata" (list . "-cluster") }}
spec:
  commonName: {{ $name }}-0
  dnsNames: {{ include "quinto.nodeNames" . | fromYamlArray | toJson }}
  usages: [digital signature, server auth, client auth]
  secretName: {{ $name }}-cluster-tls
  duration: 8760h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {name: {{ $name }}-authority}
{{- end }}
{{- if .Values.publicTLS.issuerRef }}
{{- if .Values.publicTLS.existingSecret }}{{ fail "publicTLS: choose issuerRef or existingSecret" }}{{ end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quinto.metadata" (list . "-public") }}
spec:
  dnsNames: [{{ include "quinto.host" . | quote }}]
  secretName: {{ include "quinto.publicSecret" . }}
  issuerRef: {{ toJson .Values.publicTLS.issuerRef }}
{{- end }}
