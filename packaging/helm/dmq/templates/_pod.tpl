{{/*
The defaults are here and not in values.yaml, because `helm upgrade --reuse-values` ignores the values.yaml of
the new chart.
*/}}

{{/* `defaults` with the fields of `given`, as JSON. Maps are merged. A field that is "" or null is removed. */}}
{{- define "dmq.overridden" -}}
{{- $result := deepCopy .defaults -}}
{{- range $key, $value := .given | default dict -}}
  {{- if or (kindIs "invalid" $value) (eq (toString $value) "") -}}
    {{- $_ := unset $result $key -}}
  {{- else if and (kindIs "map" $value) (kindIs "map" (get $result $key)) -}}
    {{- $merged := include "dmq.overridden" (dict "defaults" (get $result $key) "given" $value) -}}
    {{- $_ := set $result $key (fromJson $merged) -}}
  {{- else -}}
    {{- $_ := set $result $key $value -}}
  {{- end -}}
{{- end -}}
{{- toJson $result -}}
{{- end -}}

{{- define "dmq.podSecurityContext" -}}
{{- $defaults := dict "runAsNonRoot" true "runAsUser" 10092 "runAsGroup" 10092 "fsGroup" 10092
  "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- include "dmq.overridden" (dict "defaults" $defaults "given" .Values.podSecurityContext) -}}
{{- end -}}

{{- define "dmq.containerSecurityContext" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true
  "capabilities" (dict "drop" (list "ALL")) -}}
{{- include "dmq.overridden" (dict "defaults" $defaults "given" .Values.containerSecurityContext) -}}
{{- end -}}

{{/* The given constraints, and the chart's for the topology keys that they do not have. */}}
{{- define "dmq.spread" -}}
{{- $given := .Values.topologySpreadConstraints | default list -}}
{{- $defaults := list (dict "topologyKey" "kubernetes.io/hostname" "whenUnsatisfiable" "ScheduleAnyway") -}}
{{- if .Values.racks.enabled -}}
  {{- $defaults = append $defaults (dict "topologyKey" .Values.racks.label) -}}
{{- end -}}
{{- $keys := list }}{{ range $given }}{{ $keys = append $keys .topologyKey }}{{ end -}}
{{- $all := list -}}
{{- range $defaults }}{{ if not (has .topologyKey $keys) }}{{ $all = append $all . }}{{ end }}{{ end -}}
{{- $selector := dict "matchLabels" (include "dmq.selector" . | fromYaml) -}}
{{- range concat $all $given -}}
  {{- $fields := dict "maxSkew" 1 "whenUnsatisfiable" "DoNotSchedule" "labelSelector" $selector -}}
  {{- range $key, $value := . }}{{ $_ := set $fields $key $value }}{{ end }}
- {{ toJson $fields }}
{{- end -}}
{{- end -}}

{{- define "dmq.image" -}}
"{{ .Values.image.repository }}:{{ include "dmq.text" .Values.image.tag }}"
{{- end -}}

{{/* The script `name` of the folder files, with the function that it calls. */}}
{{- define "dmq.script" -}}
{{ .root.Files.Get "files/client-properties.sh" }}
{{ .root.Files.Get (print "files/" .name) }}
{{- end -}}

{{/* The variables of files/client-properties.sh. */}}
{{- define "dmq.clientVariables" -}}
- name: PROTOCOL
  value: {{ include "dmq.protocol" . }}
{{- if include "dmq.requiresCertificate" (dict "root" . "listener" "clients") }}
- name: CLIENT_CERTIFICATE
  value: "true"
{{- end }}
{{- end -}}

{{- define "dmq.secretVolumes" -}}
{{- with .Values.tls.secretName }}
- name: tls
  secret:
    secretName: {{ . }}
    defaultMode: 288
{{- end }}
{{- if .Values.scram.enabled }}
- name: users
  secret:
    secretName: {{ include "dmq.usersSecret" . }}
    defaultMode: 288
{{- end }}
{{- end -}}

{{/* The fields that the containers `prepare` and `dmq` share. */}}
{{- define "dmq.container" -}}
image: {{ include "dmq.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{ toJson .Values.resources }}
securityContext: {{ include "dmq.containerSecurityContext" . }}
{{- with .Values.envFrom }}
envFrom: {{ toJson . }}
{{- end }}
{{- end -}}

{{/* The user's `containers`. Their own security contexts override that of the chart's containers. */}}
{{- define "dmq.extraContainers" -}}
{{- $defaults := include "dmq.containerSecurityContext" .root | fromJson -}}
{{- range .containers -}}
  {{- $context := include "dmq.overridden" (dict "defaults" $defaults "given" .securityContext) | fromJson }}
- {{ set (deepCopy .) "securityContext" $context | toJson }}
{{- end -}}
{{- end -}}

{{- define "dmq.mounts" -}}
- {name: data, mountPath: /var/lib/dmq}
{{- if (.Values.journal).enabled }}
- {name: journal, mountPath: /var/lib/dmq-journal}
{{- end }}
- {name: run, mountPath: /run/dmq}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/dmq/tls, readOnly: true}
{{- end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end -}}

{{/* The kubelet has no certificate. If both listeners require one, curl presents that of the node. */}}
{{- define "dmq.probe" -}}
{{- $open := list -}}
{{- range list "clients" "nodes" -}}
  {{- if not (include "dmq.requiresCertificate" (dict "root" $.root "listener" .)) }}{{ $open = append $open . }}{{ end -}}
{{- end -}}
{{- if $open -}}
httpGet:
  path: {{ .path }}
  port: {{ first $open }}
  scheme: {{ if .root.Values.tls.secretName }}HTTPS{{ else }}HTTP{{ end }}
{{- else -}}
exec:
  command: [curl, --fail, --silent, --show-error, --insecure, --noproxy, "*", --max-time, "5",
    --cert, /etc/dmq/tls/tls.crt, --key, /etc/dmq/tls/tls.key, "https://127.0.0.1:9092{{ .path }}"]
{{- end }}
timeoutSeconds: 5
{{- end -}}

{{/*
The template of the claims `name`, from `values`. It has no common labels or annotations, because Kubernetes
cannot update it.
*/}}
{{- define "dmq.claim" -}}
metadata:
  name: {{ .name }}
  {{- range $field := list "labels" "annotations" }}
  {{- with include "dmq.flat" (get $.values $field) | fromJson }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .values.className }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .values.size }}
{{- end -}}

{{/* The templates of all claims of a pod, as a YAML list. */}}
{{- define "dmq.claims" -}}
- {{ include "dmq.claim" (dict "name" "data" "values" .Values.storage) | indent 2 | trim }}
{{- if (.Values.journal).enabled }}
{{- $values := merge (dict) .Values.journal (dict "size" "8Gi") }}
- {{ include "dmq.claim" (dict "name" "journal" "values" $values) | indent 2 | trim }}
{{- end }}
{{- end -}}
