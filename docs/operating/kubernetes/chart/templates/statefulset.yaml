{{- $omitsReplicas := include "coppice.omitsReplicas" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "coppice.metadata" (list . "") | nindent 2 }}
  annotations:
    coppice/cluster: {{ include "coppice.clusterName" . | quote }}
    coppice/replicas: {{ if $omitsReplicas }}omitted{{ else }}fixed{{ end }}
spec:
  {{- if not $omitsReplicas }}
  replicas: {{ .Values.replicas }}
  {{- end }}
  serviceName: {{ .Release.Name }}-nodes
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.rollout.minReadySeconds }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: {{ .Values.rollout.partition }}
  selector:
    matchLabels:
      {{- include "coppice.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "coppice.nodeLabels" . | nindent 8 }}
      annotations:
        {{- range $key, $value := .Values.podAnnotations }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
        {{- include "coppice.clusterFileAnnotation" . | nindent 8 }}
    spec:
      {{- include "coppice.pod" (list . "-store") | nindent 6 }}
      {{- $deadline := dig "cluster" "stop_deadline_ms" nil (default dict .Values.config) | default 25000 }}
      # preStop, the node's stop deadline, and 10 s for the node to name stuck actors and exit.
      terminationGracePeriodSeconds: {{ add .Values.preStopSeconds (div (add $deadline 999) 1000) 10 }}
      affinity:
        {{- $affinity := default dict .Values.affinity }}
        {{- $apart := default dict $affinity.podAntiAffinity }}
        {{- $preferred := "preferredDuringSchedulingIgnoredDuringExecution" }}
        {{- range $kind, $rules := omit $affinity "podAntiAffinity" }}
        {{ quote $kind }}: {{ toJson $rules }}
        {{- end }}
        podAntiAffinity:
          {{- range $kind, $rules := omit $apart $preferred }}
          {{ quote $kind }}: {{ toJson $rules }}
          {{- end }}
          {{ $preferred }}:
            {{- range default list (get $apart $preferred) }}
            - {{ toJson . }}
            {{- end }}
            # The scheduler applies neither constraint below to machines without a zone label.
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "coppice.nodeLabels" . | nindent 20 }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "coppice.nodeLabels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: node
          command: [coppice, run, $(POD_NAME)]
          {{- include "coppice.container" . | nindent 10 }}
          ports:
            - {name: api, containerPort: {{ .Values.service.targetPort }}}
            - {name: nodes, containerPort: 7100}
            - {name: health, containerPort: 8090}
            - {name: admin, containerPort: 8100}
          startupProbe:
            httpGet: {path: /health/live, port: health}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 90
          livenessProbe:
            httpGet: {path: /health/live, port: health}
            timeoutSeconds: 3
          readinessProbe:
            httpGet: {path: /health/ready, port: health}
            periodSeconds: 2
            timeoutSeconds: 3
          lifecycle:
            preStop:  # until the Service stops sending requests
              {{- if semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version }}
              sleep: {seconds: {{ .Values.preStopSeconds }}}
              {{- else }}
              exec: {command: [sleep, {{ quote .Values.preStopSeconds }}]}
              {{- end }}
