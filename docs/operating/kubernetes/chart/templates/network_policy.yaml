{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "coppice.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "coppice.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7100}]
      from:
        - podSelector:
            matchLabels:
              {{- include "coppice.nodeLabels" . | nindent 14 }}
    - ports: [{port: 8100}]
      from:
        - podSelector:  # the nodes and the check
            matchLabels:
              {{- include "coppice.releaseLabels" . | nindent 14 }}
        {{- range .Values.networkPolicy.admins }}
        - {{ toJson . }}
        {{- end }}
    - ports: [{port: 8090}]
    - ports: [{port: {{ .Values.service.targetPort }}}]
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
