{{/* Writes TOML. Helm's toToml would turn the integers of a values file into floats. */}}

{{/* JSON's scalars and lists are valid TOML, except for the control characters from 127 to 159. */}}
{{- define "coppice.toml.value" -}}
{{- if kindIs "map" . }}
  {{- $pairs := include "coppice.toml.pairs" . | trim | replace "\n" ", " }}
  {{- printf "{ %s }" $pairs }}
{{- else }}
  {{- $text := toJson . }}
  {{- range untilStep 127 160 1 }}
    {{- $text = replace (printf "%c" .) (printf "\\u%04x" .) $text }}
  {{- end }}
  {{- $text }}
{{- end }}
{{- end }}

{{- define "coppice.toml.key" -}}
{{ ternary . (include "coppice.toml.value" .) (regexMatch "^[a-z_]+$" .) }}
{{- end }}

{{/* A null removes a key, as it does elsewhere in Helm. */}}
{{- define "coppice.toml.pairs" -}}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ include "coppice.toml.key" $key }} = {{ include "coppice.toml.value" $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "coppice.toml.document" -}}
{{- range $name, $section := . }}
{{- if kindIs "map" $section }}
[{{ include "coppice.toml.key" $name }}]{{ include "coppice.toml.pairs" $section }}
{{- else }}
{{- range $section }}
[[{{ include "coppice.toml.key" $name }}]]{{ include "coppice.toml.pairs" . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
