{{- if include "coppice.checks" . }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "coppice.metadata" (list . "-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ int .Values.check.timeoutSeconds }}
  ttlSecondsAfterFinished: 3600  # even a successful check can have warnings in its log
  template:
    metadata:
      labels:
        {{- include "coppice.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: check
      annotations:
        {{- include "coppice.clusterFileAnnotation" . | nindent 8 }}
    spec:
      {{- include "coppice.pod" (list . "-check") | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- /* Kubernetes expands $(NAME) in a command, and turns $$ into $. */}}
          command: [coppice, restart, --check, --allow-down,
                    --program, {{ replace "$" "$$" .Values.program | quote }}]
          {{- include "coppice.container" . | nindent 10 }}
{{- if .Values.store.password }}
---
# The check needs the new password, and runs before Helm updates the release's own Secret.
apiVersion: v1
kind: Secret
metadata:
  {{- include "coppice.metadata" (list . "-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
data:
  password: {{ b64enc .Values.store.password | quote }}
{{- end }}
{{- end }}
