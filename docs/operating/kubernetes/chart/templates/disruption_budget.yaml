apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "coppice.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "coppice.nodeLabels" . | nindent 6 }}
