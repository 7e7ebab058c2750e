{{/* Leaves room for suffixes within the 63 characters of a DNS label. */}}
{{- define "dmq.name" -}}
{{- ternary .Release.Name (printf "%s-dmq" .Release.Name) (contains "dmq" .Release.Name) | trunc 48 | trimSuffix "-" -}}
{{- end -}}

{{- define "dmq.domain" -}}
{{ include "dmq.name" . }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{- define "dmq.bootstrapHost" -}}
{{ include "dmq.name" . }}-bootstrap.{{ .Release.Namespace }}.svc
{{- end -}}

{{- define "dmq.account" -}}
{{ (.Values.serviceAccount).name | default (include "dmq.name" .) }}
{{- end -}}

{{/* Not empty if the chart makes the service account. Reused values of earlier charts lack the key. */}}
{{- define "dmq.createsAccount" -}}
{{ if dig "create" true (.Values.serviceAccount | default dict) }}true{{ end }}
{{- end -}}

{{- define "dmq.protocol" -}}
{{ if .Values.scram.enabled }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}

{{/* Not empty if `listener` requires client certificates. With SASL, only its own setting counts. */}}
{{- define "dmq.requiresCertificate" -}}
{{- $settings := include "dmq.flat" .root.Values.settings | fromJson -}}
{{- $choice := get $settings (printf "listener.name.%s.ssl.client.auth" .listener) -}}
{{- if not (or $choice .root.Values.scram.enabled) }}{{ $choice = get $settings "ssl.client.auth" }}{{ end -}}
{{- if and .root.Values.tls.secretName (eq (lower (trim $choice)) "required") }}true{{ end -}}
{{- end -}}

{{- define "dmq.usersSecret" -}}
{{ .Values.scram.secretName | default (printf "%s-users" (include "dmq.name" .)) }}
{{- end -}}

{{/* Refuses values with which a cluster would not work, or would be open by mistake. */}}
{{- define "dmq.check" -}}
{{- $external := .Values.external -}}
{{- if or (lt (int .Values.voters) 1) (lt (int .Values.replicas) (int .Values.voters)) -}}
{{- fail "voters must be from 1 to replicas; for one node set voters=1" -}}
{{- end -}}
{{- if not (has $external.type (list "" "LoadBalancer" "NodePort")) -}}
{{- fail "external.type must be LoadBalancer, NodePort or empty" -}}
{{- end -}}
{{- if and $external.type (not .Values.scram.enabled) (not $external.allowAnonymous) -}}
{{- fail "access from outside needs scram.enabled, or external.allowAnonymous" -}}
{{- end -}}
{{- if and (or (eq $external.type "LoadBalancer") $external.hosts) (lt (len $external.hosts) (int .Values.replicas)) -}}
{{- fail "external.hosts needs a name for each node" -}}
{{- end -}}
{{- if not (or (include "dmq.createsAccount" .) .Values.serviceAccount.name) -}}
{{- fail "serviceAccount.create=false needs serviceAccount.name" -}}
{{- end -}}
{{- range .Values.extraVolumes -}}
{{- $isJournal := and ($.Values.journal).enabled (eq .name "journal") -}}
{{- if or $isJournal (has .name (list "data" "run" "chart" "tls" "users" "account" "dmq-maintenance")) -}}
{{- fail (printf "the chart has a volume %s; choose another name in extraVolumes" .name) -}}
{{- end -}}
{{- end -}}
{{- $own := list "node.id" "process.roles" "log.dirs" "listeners" "advertised.listeners" "controller.quorum.voters"
  "listener.security.protocol.map" "inter.broker.listener.name" -}}
{{- range $key, $_ := include "dmq.flat" .Values.settings | fromJson -}}
{{- if has $key $own }}{{ fail (printf "the chart sets %s; remove it from settings" $key) }}{{ end -}}
{{- if eq $key "dmq.journal.dir" }}{{ fail "remove dmq.journal.dir from settings, and set journal.enabled" }}{{ end -}}
{{- end -}}
{{- include "dmq.checkProtections" . -}}
{{- include "dmq.checkClaims" . -}}
{{- end -}}

{{/* The settings that are the same on all nodes. */}}
{{- define "dmq.settings" -}}
{{- $settings := include "dmq.flat" .Values.settings | fromJson -}}
{{- $listeners := dict "NODES" 9093 "CLIENTS" 9092 "EXTERNAL" 9094 -}}
{{- $addresses := list }}{{ $protocols := list }}{{ $voters := list -}}
{{- range concat (list "NODES" "CLIENTS") (ternary (list "EXTERNAL") list (ne .Values.external.type "")) -}}
{{- $addresses = append $addresses (printf "%s://:%d" . (get $listeners .)) -}}
{{- $protocols = append $protocols (printf "%s:%s" . (include "dmq.protocol" $)) -}}
{{- end -}}
{{- range until (int .Values.voters) -}}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" (add1 .) (include "dmq.name" $) . (include "dmq.domain" $)) -}}
{{- end -}}
log.dirs=/var/lib/dmq/data
listeners={{ join "," $addresses }}
listener.security.protocol.map={{ join "," $protocols }}
inter.broker.listener.name=NODES
controller.quorum.voters={{ join "," $voters }}
{{- if .Values.tls.secretName }}
ssl.keystore.type=PEM
ssl.keystore.location={{ with .Values.tls.combinedKey }}/etc/dmq/tls/{{ . }}{{ else }}/run/dmq/keystore.pem{{ end }}
{{- if not (or .Values.tls.combinedKey (hasKey $settings "ssl.keystore.location")) }}
dmq.ssl.certificate.location=/etc/dmq/tls/tls.crt
dmq.ssl.key.location=/etc/dmq/tls/tls.key
{{- end }}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/dmq/tls/ca.crt
{{- end }}
{{- if .Values.scram.enabled }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node;User:admin{{ with get $settings "super.users" }};{{ include "dmq.property" . }}{{ end }}
{{- else if not (or (hasKey $settings "authorizer.class.name") .Values.env .Values.envFrom) }}
{{- /* The empty key would win over a variable that names the authorizer. */}}
{{- $allowed := .Values.allowRemoval | default list }}
{{- if or (has "scram" $allowed) (has "authorizer.class.name" $allowed) }}
authorizer.class.name=
{{- end }}
{{- end }}
{{- range $key, $value := $settings }}
{{- if not (and $.Values.scram.enabled (eq $key "super.users")) }}
{{ $key }}={{ include "dmq.property" $value }}
{{- end }}
{{- end }}
{{- end -}}
