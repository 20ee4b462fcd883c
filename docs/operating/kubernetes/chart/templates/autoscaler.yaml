{{- if include "coppice.autoscales" . }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "coppice.metadata" (list . "") | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ quote .Release.Name }}}
  minReplicas: {{ .Values.replicas }}
  maxReplicas: {{ .Values.nodes.max }}
  metrics:
    {{- with .Values.autoscaling }}
    {{- if .cpu }}
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ .cpu }}}
    {{- end }}
    {{- if .queue }}
    - type: Pods  # each node counts the messages of its own partitions
      pods:
        metric:
          name: coppice_queue_waiting
          selector:
            matchLabels: {queue: {{ quote .queue }}}
        target: {type: AverageValue, averageValue: {{ int .backlog | quote }}}
    {{- end }}
    {{- range .metrics }}
    - {{ toJson . }}
    {{- end }}
    {{- end }}
  behavior:
    scaleDown:  # one at a time, so that keys move to nodes that stay
      policies: [{type: Pods, value: 1, periodSeconds: 60}]
{{- end }}
