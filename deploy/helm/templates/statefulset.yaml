{{/* Takes the context, and whether the nodes are read replicas. */}}
{{- define "quinto.nodes" }}
{{- $read := last . }}
{{- with first . }}
{{- $name := include "quinto.name" . }}
{{- $peers := include "quinto.peers" . }}
{{- $suffix := ternary "-read" "" $read }}
{{- $selector := include "quinto.selectorOf" (list . (ternary "read-replica" "voter" $read)) }}
{{- $replicas := int (ternary .Values.readReplicas.count .Values.replicas $read) }}
{{- $affinity := and $read .Values.readReplicas.nodeAffinity | default .Values.nodeAffinity }}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name $suffix) | dig "spec" "replicas" 0 | int }}
{{- if and (lt $replicas $before) (not .Values.membersRemoved) }}
{{- fail "fewer replicas leave dead members, and can lose the majority: run `quinto cluster remove` for the last pods, then set membersRemoved" }}
{{- end }}
{{- /* A single node has a fixed address. A pod that `kubectl scale` adds then fails to start,
       instead of starting a second cluster behind the same Service. */}}
{{- $node := ternary (print $name $suffix "-0") "$(POD_NAME)" (eq $replicas 1) }}
{{- $pause := 5 }}
{{- if $replicas }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "quinto.metadata" (list . $suffix) }}
spec:
  replicas: {{ if .Values.maintenance.args }}0{{ else }}{{ $replicas }}{{ end }}
  serviceName: {{ $name }}-peers
  # No node is ready without the others, so they start together. Updates still go one at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge ($selector | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "checksum/settings" (include "quinto.ini" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "quinto.pod" . | nindent 6 }}
      # The pause, the running requests, and time to hand over and to close the store.
      terminationGracePeriodSeconds: {{ add $pause (get .Values.settings "quinto.shutdown_timeout_seconds" | default 15) 30 }}
      {{- if or $affinity .Values.separateMachines }}
      affinity:
        {{- with $affinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        {{- if .Values.separateMachines }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- $selector | nindent 18 }}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
      containers:
        - name: quinto
          {{- include "quinto.container" . | nindent 10 }}
          args:
            - start
            - --name=$(POD_NAME)
            - --http=0.0.0.0:8888
            - --cluster={{ $node }}.{{ $peers }}:7888
            - --gossip={{ $node }}.{{ $peers }}:7988
            {{- if $read }}
            - --join={{ $peers }}:7988
            - --replica
            {{- else if gt $replicas 1 }}
            - --join={{ $peers }}:7988
            - --expect={{ $replicas }}
            {{- end }}
            {{- if include "quinto.https" . }}
            - --http-tls-cert=/etc/quinto/public.crt
            - --http-tls-key=/etc/quinto/public.key
            {{- end }}
          ports:
            - {name: public, containerPort: 8888}
            - {name: cluster, containerPort: 7888}
            - {name: gossip, containerPort: 7988}
            - {name: gossip-udp, containerPort: 7988, protocol: UDP}
            - {name: metrics, containerPort: 9888}
          startupProbe:
            httpGet: {path: /live, port: metrics}
            periodSeconds: 2
            failureThreshold: 900
          # This does not depend on other nodes: a restart cannot bring a majority back.
          livenessProbe:
            httpGet: {path: /live, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # While others serve, a node is ready only when it has caught up and has its vote.
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # Proxies need a moment to learn that the pod is going.
            preStop:
              sleep: {seconds: {{ $pause }}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "quinto.claim" . | nindent 8 }}
{{- end }}
{{- end }}
{{- end }}

{{- include "quinto.nodes" (list . false) }}
{{- include "quinto.nodes" (list . true) }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "quinto.metadata" (list . "") }}
  annotations: {{ toJson .Values.serviceAccountAnnotations }}
{{- if gt (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "quinto.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "quinto.selectorOf" (list . "voter") | nindent 6 }}
{{- end }}
