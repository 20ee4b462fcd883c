{{- if not .Values.token.existingSecret }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-token") }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "coppice.metadata" (list . "-token") | nindent 2 }}
data:
  token: {{ dig "data" "token" (randAlphaNum 32 | b64enc) $stored | quote }}
{{- end }}
{{- if .Values.store.password }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "coppice.metadata" (list . "-store") | nindent 2 }}
data:
  password: {{ b64enc .Values.store.password | quote }}
{{- end }}
