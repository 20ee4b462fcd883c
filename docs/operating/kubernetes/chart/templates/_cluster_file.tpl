{{/* The cluster file: the keys that the chart depends on, and those of the value `config`. */}}
{{- define "coppice.clusterFile" -}}
{{- $arguments := list }}
{{- range .Values.arguments }}
  {{- $arguments = append $arguments (ternary . (toJson .) (kindIs "string" .)) }}
{{- end }}
{{- if include "coppice.acceptsUnreadable" . }}
  {{- $arguments = append $arguments "--accept-unreadable" }}
{{- end }}
{{- $required := min .Values.nodes.min (.Values.replicas | default .Values.nodes.min) }}
{{- $name := print .Release.Name "-{n}" }}

{{- $file := dict
  "cluster" (dict "name" (include "coppice.clusterName" .))
  "tls" (dict
    "ca" "/etc/coppice/tls/ca.crt"
    "certificate" "/etc/coppice/tls/{node}.crt"
    "key" "/etc/coppice/tls/{node}.key")
  "node" (dict
    "name" $name
    "count" (dict "min" $required "max" .Values.nodes.max)
    "address" (printf "%s.%s.%s:7100" $name (include "coppice.nodesHost" .) .Values.clusterDomain)
    "listen" "0.0.0.0:7100"
    "health" "0.0.0.0:8090"
    "http" "0.0.0.0:8100"
    "http_tls" true
    "http_token" "file:/etc/coppice/token/token"
    "program" .Values.program
    "arguments" $arguments)
  "store" (dict
    "url" (.Values.store.url | default nil)
    "shards" (.Values.store.shards | default nil)
    "require_standby" .Values.store.requireStandby) }}
{{- if or .Values.store.password .Values.store.existingSecret }}
  {{- $_ := set $file.store "password" "file:/etc/coppice/store/password" }}
{{- end }}

{{- range $section, $keys := .Values.config }}
  {{- if not (hasKey $file $section) }}
    {{- $_ := set $file $section $keys }}
  {{- else if not (kindIs "map" $keys) }}
    {{- fail (printf "config.%s must be a map of keys, not a list" $section) }}
  {{- else }}
    {{- range $key, $value := $keys }}
      {{- if hasKey (get $file $section) $key }}
        {{- fail (printf "config.%s.%s cannot be set, because the chart generates it" $section $key) }}
      {{- end }}
      {{- $_ := set (get $file $section) $key $value }}
    {{- end }}
  {{- end }}
{{- end }}
{{- include "coppice.toml.document" (set $file "node" (list $file.node)) | trim }}
{{- end }}
