{{/* The parts that the nodes' pods and the check's pod have in common. */}}

{{/*
The cluster file is an annotation, which the pod mounts. It is therefore rolled out and back with the
image, one pod at a time. A ConfigMap would change in all pods at once.
*/}}
{{- define "coppice.clusterFileAnnotation" -}}
coppice/cluster-file: |
  {{- include "coppice.clusterFile" . | nindent 2 }}
{{- end }}

{{/* Takes the root context and the suffix of the Secret that has the value `store.password`. */}}
{{- define "coppice.pod" -}}
{{- $passwordSuffix := last . }}
{{- with first . -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "serviceAccountName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: {{ int .Values.user }}
  runAsGroup: {{ int .Values.user }}
  fsGroup: {{ int .Values.user }}
  seccompProfile: {type: RuntimeDefault}
volumes:
  - name: config
    downwardAPI:
      items:
        - path: cluster.toml
          fieldRef: {fieldPath: "metadata.annotations['coppice/cluster-file']"}
  - name: tls
    secret:
      secretName: {{ include "coppice.tlsSecret" . | quote }}
      defaultMode: 0440
  - name: token
    secret:
      secretName: {{ .Values.token.existingSecret | default (print .Release.Name "-token") | quote }}
      defaultMode: 0440
  {{- if or .Values.store.password .Values.store.existingSecret }}
  - name: store
    secret:
      secretName: {{ .Values.store.existingSecret | default (print .Release.Name $passwordSuffix) | quote }}
      items: [{key: password, path: password}]
      defaultMode: 0440
  {{- end }}
  - {name: state, emptyDir: {}}
  - {name: tmp, emptyDir: {}}
  {{- range .Values.volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "coppice.container" -}}
image: {{ quote .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
workingDir: /var/lib/coppice
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ toJson (.Values.resources | default dict) }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: COPPICE_CONFIG, value: /etc/coppice/config/cluster.toml}
  - {name: STATE_DIRECTORY, value: /var/lib/coppice}
  {{- range .Values.env }}
  - {{ toJson . }}
  {{- end }}
volumeMounts:
  - {name: config, mountPath: /etc/coppice/config, readOnly: true}
  - {name: tls, mountPath: /etc/coppice/tls, readOnly: true}
  - {name: token, mountPath: /etc/coppice/token, readOnly: true}
  {{- if or .Values.store.password .Values.store.existingSecret }}
  - {name: store, mountPath: /etc/coppice/store, readOnly: true}
  {{- end }}
  - {name: state, mountPath: /var/lib/coppice}
  - {name: tmp, mountPath: /tmp}
  {{- range .Values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
