{{- /*
The authorities, which no pod mounts, and the certificates of the whole range. An upgrade reads both
Secrets back, and generates only what is missing or has to be renewed.
*/}}
{{- if not .Values.tls.existingSecret }}
{{- $cluster := include "coppice.clusterName" . }}
{{- $storedAuthorities := lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-authorities") | dig "data" dict }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-tls") }}
{{- $numbers := toStrings .Values.tls.authorities }}
{{- $signer := first $numbers }}

{{- /* Pods get a changed Secret at different times, so old and new files must trust each other. */}}
{{- with dig "metadata" "annotations" "coppice/authority" "" $stored }}
  {{- if not (hasKey $storedAuthorities (print . ".key")) }}
    {{- fail (printf "the Secret %[1]s-authorities lacks authority %[2]s: restore it, or delete the Secret %[1]s-tls and set check.enabled=false to replace all certificates at once" $.Release.Name .) }}
  {{- end }}
  {{- if not (and (has . $numbers) (hasKey $storedAuthorities (print $signer ".key"))) }}
    {{- fail (printf "the pods use authority %[1]s, and would refuse each other: keep tls.authorities={%[1]s}, or replace the authority in three upgrades, with {%[1]s,%[2]s}, {%[2]s,%[1]s} and {%[2]s}" . $signer) }}
  {{- end }}
{{- end }}

{{- $authorities := dict }}
{{- $trusted := "" }}
{{- range $numbers }}
  {{- $certificate := print . ".crt" }}
  {{- $key := print . ".key" }}
  {{- $_ := merge $authorities (pick $storedAuthorities $certificate $key) }}
  {{- if not (hasKey $authorities $key) }}
    {{- $new := genCAWithKey $cluster 3650 (genPrivateKey "ecdsa") }}
    {{- $_ := merge $authorities (dict $certificate (b64enc $new.Cert) $key (b64enc $new.Key)) }}
  {{- end }}
  {{- $trusted = print $trusted (get $authorities $certificate | b64dec) }}
{{- end }}
{{- $issuer := buildCustomCert (get $authorities (print $signer ".crt")) (get $authorities (print $signer ".key")) }}

{{- $days := int .Values.tls.days }}
{{- $edition := printf "authority %s, renewal %d, %d days" $signer (int .Values.tls.renewal) $days }}
{{- $kept := dict }}
{{- if eq $edition (dig "metadata" "annotations" "coppice/edition" "" $stored) }}
  {{- $kept = dig "data" dict $stored }}
{{- end }}

{{- /* After a range has shrunk, the surplus pods need their files until they have stopped. */}}
{{- $files := merge (dict "ca.crt" (b64enc $trusted)) $kept }}
{{- $hostsByName := dict "monitor" list }}
{{- range until (int .Values.nodes.max) }}
  {{- $_ := set $hostsByName (printf "%s-%d" $.Release.Name .) (list (include "coppice.nodesHost" $)) }}
{{- end }}
{{- range $name, $hosts := $hostsByName }}
  {{- if not (and (hasKey $files (print $name ".crt")) (hasKey $files (print $name ".key"))) }}
    {{- $fullName := print $name "." $cluster }}
    {{- $new := genSignedCertWithKey $name nil (prepend $hosts $fullName) $days $issuer (genPrivateKey "ecdsa") }}
    {{- $_ := set $files (print $name ".crt") (b64enc $new.Cert) }}
    {{- $_ := set $files (print $name ".key") (b64enc $new.Key) }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "coppice.metadata" (list . "-authorities") | nindent 2 }}
data:
  {{- toYaml $authorities | nindent 2 }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "coppice.metadata" (list . "-tls") | nindent 2 }}
  annotations:
    coppice/authority: {{ quote $signer }}
    coppice/edition: {{ quote $edition }}
data:
  {{- toYaml $files | nindent 2 }}
{{- end }}
