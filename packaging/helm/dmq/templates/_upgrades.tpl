{{/*
Checks of an upgrade against the objects in the cluster (docs/decisions/0064). They fail before Helm changes
anything. Without a cluster `lookup` finds nothing; files/prepare.sh and secret.yaml have the guards for that case.
*/}}

{{/* What protects a node with the given server.properties, as a JSON list of the names in allowRemoval. */}}
{{- define "dmq.protections" -}}
{{- $found := list -}}
{{- $map := regexFind `(?m)^listener\.security\.protocol\.map=.*` . -}}
{{- if contains "SSL" $map }}{{ $found = append $found "tls" }}{{ end -}}
{{- if contains "SASL" $map }}{{ $found = append $found "scram" }}{{ end -}}
{{- range regexFindAll `(?mi)^((listener\.name\.[^.=]+\.)?ssl\.client\.auth=required|authorizer\.class\.name=.)` . -1 -}}
  {{- $found = append $found (splitList "=" . | first) -}}
{{- end -}}
{{- uniq $found | toJson -}}
{{- end -}}

{{- define "dmq.runningProtections" -}}
{{- $running := lookup "v1" "ConfigMap" .Release.Namespace (include "dmq.name" .) -}}
{{- include "dmq.protections" (dig "data" "server.properties" "" $running) -}}
{{- end -}}

{{- define "dmq.checkProtections" -}}
{{- $wanted := include "dmq.protections" (include "dmq.settings" .) | fromJsonArray -}}
{{- $allowed := .Values.allowRemoval | default list -}}
{{- range $allowed -}}
  {{- /* --reuse-values would keep the permission until it lets a later mistake through. */ -}}
  {{- if has . $wanted -}}
    {{- fail (print . " is switched on; take it out of allowRemoval, or add --set 'allowRemoval={}'") -}}
  {{- end -}}
{{- end -}}
{{- $running := include "dmq.runningProtections" . | fromJsonArray -}}
{{- /* The authorizer comes and goes with scram. */ -}}
{{- if has "scram" $running }}{{ $running = without $running "authorizer.class.name" }}{{ end -}}
{{- $lost := list -}}
{{- range $running }}{{ if not (has . (concat $wanted $allowed)) }}{{ $lost = append $lost . }}{{ end }}{{ end -}}
{{- with $lost -}}
  {{- fail (print "this upgrade would switch off " (join " and " .) ". Pass the earlier values too, or"
    " --reuse-values. If you mean it, add --set 'allowRemoval={" (join "," .) "}'") -}}
{{- end -}}
{{- end -}}

{{/* A quantity of Kubernetes in bytes. The API server changes the spelling: 0.5Ti becomes 512Gi. */}}
{{- define "dmq.bytes" -}}
{{- $unit := regexFind `([KMGTPE]i|[mkMGTPE])$` (toString .) -}}
{{- $bytes := toString . | trimSuffix $unit | float64 -}}
{{- if eq $unit "m" -}}
  {{- $bytes = divf $bytes 1000 -}}
{{- else if $unit -}}
  {{- range until (get (dict "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (substr 0 1 $unit | upper)) -}}
    {{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) -}}
  {{- end -}}
{{- end -}}
{{- ceil $bytes | int64 -}}
{{- end -}}

{{/* Kubernetes would refuse other templates of claims too, but only after Helm has changed other objects. */}}
{{- define "dmq.checkClaims" -}}
{{- $name := include "dmq.name" . -}}
{{- $kubectl := print "kubectl --namespace " .Release.Namespace -}}
{{- $release := print "\n  " $kubectl " delete statefulset " $name " --cascade=orphan\n" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $running := dict }}{{ $wanted := dict -}}
{{- range dig "spec" "volumeClaimTemplates" list $set }}{{ $_ := set $running .metadata.name . }}{{ end -}}
{{- range include "dmq.claims" . | fromYamlArray }}{{ $_ := set $wanted .metadata.name . }}{{ end -}}

{{- /* The commands of one refusal must cover all changes: without a StatefulSet, nothing is checked again. */ -}}
{{- $changes := list }}{{ $growths := "" }}{{ $restarts := "" -}}
{{- range $claim, $key := dict "data" "storage" "journal" "journal" -}}
  {{- $before := get $running $claim }}{{ $after := get $wanted $claim -}}
  {{- if and $before $after -}}
    {{- $size := $before.spec.resources.requests.storage -}}
    {{- $growth := sub (include "dmq.bytes" $after.spec.resources.requests.storage) (include "dmq.bytes" $size) -}}
    {{- if lt $growth 0 -}}
      {{- fail (print "volumes cannot shrink: " $key ".size was " $size ". Pass the earlier values too, or --reuse-values") -}}
    {{- else if gt $growth 0 -}}
      {{- $changes = append $changes (print $key ".size was " $size ", so its volumes would grow.") -}}
      {{- $selector := print "app.kubernetes.io/name=dmq,app.kubernetes.io/instance=" $.Release.Name -}}
      {{- $patch := dict "spec" (pick $after.spec "resources") | toJson -}}
      {{- $growths = print $growths "\n  " $kubectl " get pvc --selector " $selector " --output name | grep /" $claim
        "- | xargs " $kubectl " patch --patch '" $patch "'" -}}
    {{- end -}}
    {{- if ne (toJson (list $before.spec.storageClassName $before.metadata.labels $before.metadata.annotations))
      (toJson (list $after.spec.storageClassName $after.metadata.labels $after.metadata.annotations)) -}}
      {{- $changes = append $changes (print $key ".className, labels or annotations have changed, which affects only"
        " new claims.") -}}
    {{- end -}}
  {{- else if $before -}}
    {{- $changes = append $changes (print $key ".enabled was true, so the pods would restart without those volumes."
      " Keep their claims until all pods have restarted and are ready.") -}}
  {{- else if and $after $set -}}
    {{- $changes = append $changes (print $key ".enabled was false, so each pod would get a second volume.") -}}
    {{- /* The controller tries to add the volume to each running pod, fails, and gets no further than that pod. */ -}}
    {{- $restarts = print "Kubernetes does not restart the pods for a new volume. After the upgrade, restart them in"
      " this order:\n  for pod in " $name "-{0.." (sub (min $set.spec.replicas $.Values.replicas) 1) "}; do " $kubectl
      " delete pod $pod; until " $kubectl " wait --for=condition=Ready pod/$pod; do sleep 5; done; done\n" -}}
  {{- end -}}
{{- end -}}
{{- with $changes -}}
  {{- fail (print (join " " .) " If you do not mean it, pass the earlier values too, or --reuse-values. Otherwise run"
    " the following, which keeps the pods running, and repeat the upgrade:" $growths $release $restarts) -}}
{{- end -}}
{{- end -}}
