{{/* A scalar as text, and a list with commas. Helm reads numbers as floats, which print as 6.048e+08. */}}
{{- define "dmq.text" -}}
{{- if kindIs "slice" . -}}
  {{- range $index, $item := . }}{{ if $index }},{{ end }}{{ include "dmq.text" $item }}{{ end -}}
{{- else if kindIs "float64" . -}}
  {{- /* The largest 64-bit integer, Kafka's "no limit", is rounded up as a float. */ -}}
  {{- if eq . 9223372036854775807.0 }}9223372036854775807{{ else }}{{ toJson . }}{{ end -}}
{{- else if not (kindIs "invalid" .) -}}
  {{- . -}}
{{- end -}}
{{- end -}}

{{/*
A map as a JSON object of strings, with nested keys joined by dots: `--set a.b=1` arrives as {a: {b: 1}}.
A nested key sorts before its dotted form and wins, so that --set overrides a values file.
*/}}
{{- define "dmq.flat" -}}
{{- $flat := dict -}}
{{- include "dmq.flatten" (dict "into" $flat "prefix" "" "map" (. | default dict)) -}}
{{- toJson $flat -}}
{{- end -}}

{{- define "dmq.flatten" -}}
{{- range $part, $value := .map -}}
  {{- $key := print $.prefix $part -}}
  {{- if kindIs "map" $value -}}
    {{- include "dmq.flatten" (dict "into" $.into "prefix" (print $key ".") "map" $value) -}}
  {{- else if not (hasKey $.into $key) -}}
    {{- /* Principals can contain commas, so Kafka separates them with semicolons. */ -}}
    {{- if and (eq $key "super.users") (kindIs "slice" $value) }}{{ $value = join ";" $value }}{{ end -}}
    {{- $_ := set $.into $key (include "dmq.text" $value) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Text as the value on one line of a properties file. The escapes and continued lines of such a file keep their
meaning. Other backslashes and line breaks are escaped, except for the line breaks that end a YAML block.
*/}}
{{- define "dmq.property" -}}
{{- $parts := list -}}
{{- range regexFindAll `(?s)\\\r?\n[ \t]*|\\u[[:xdigit:]]{4}|\\[\\tnrf=:#!"' ]|[^\\]+|.` . -1 -}}
  {{- if not (regexMatch `^\\\r?\n` .) }}{{ $parts = append $parts (ternary `\\` . (eq . `\`)) }}{{ end -}}
{{- end -}}
{{- join "" $parts | trimAll "\r\n" | replace "\n" `\n` | replace "\r" `\r` -}}
{{- end -}}

{{/* A list of variables or tolerations as YAML. Kubernetes accepts only a string as their `value`. */}}
{{- define "dmq.withTextValues" -}}
{{- $items := list -}}
{{- range . | default list | compact -}}
  {{- $item := omit . "value" -}}
  {{- if hasKey . "value" }}{{ $_ := set $item "value" (include "dmq.text" .value) }}{{ end -}}
  {{- $items = append $items $item -}}
{{- end -}}
{{- toYaml $items -}}
{{- end -}}
