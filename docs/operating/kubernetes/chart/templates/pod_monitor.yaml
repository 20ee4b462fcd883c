{{- if .Values.podMonitor.enabled }}
{{- $secret := include "coppice.tlsSecret" . | quote }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "coppice.metadata" (list . "") | nindent 2 }}
    {{- range $key, $value := .Values.podMonitor.labels }}
    {{ quote $key }}: {{ quote $value }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "coppice.nodeLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      path: /metrics
      scheme: https
      interval: {{ .Values.podMonitor.interval }}
      tlsConfig:
        serverName: {{ include "coppice.nodesHost" . }}
        ca:
          secret: {name: {{ $secret }}, key: ca.crt}
        cert:
          secret: {name: {{ $secret }}, key: monitor.crt}
        keySecret: {name: {{ $secret }}, key: monitor.key}
      relabelings:  # the alerting rules identify a node by these labels
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: node}
{{- end }}
