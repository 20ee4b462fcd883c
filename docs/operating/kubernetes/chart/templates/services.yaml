apiVersion: v1
kind: Service
metadata:
  {{- include "coppice.metadata" (list . "") | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "coppice.nodeLabels" . | nindent 4 }}
  ports:
    - {name: api, port: {{ .Values.service.port }}, targetPort: api}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "coppice.metadata" (list . "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # nodes must reach each other while they start and drain
  selector:
    {{- include "coppice.nodeLabels" . | nindent 4 }}
  ports:
    - {name: nodes, port: 7100}
    - {name: admin, port: 8100}
