{{/* Names and labels that several objects share. */}}

{{- define "coppice.clusterName" -}}
{{ .Values.clusterName | default .Release.Name }}
{{- end }}

{{/* The name of the headless Service, which is also in every node's certificate. */}}
{{- define "coppice.nodesHost" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "coppice.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print .Release.Name "-tls") }}
{{- end }}

{{- define "coppice.releaseLabels" -}}
app.kubernetes.io/name: coppice
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "coppice.nodeLabels" -}}
{{ include "coppice.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the root context and the suffix of the object's name. */}}
{{- define "coppice.metadata" -}}
{{- $root := first . -}}
name: {{ print $root.Release.Name (last .) | quote }}
namespace: {{ quote $root.Release.Namespace }}
labels:
  {{- include "coppice.releaseLabels" $root | nindent 2 }}
{{- end }}
