{{- include "dmq.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "dmq.name" . }}
  {{- include "dmq.metadata" (dict "root" .) | nindent 2 }}
data:
  server.properties: | {{- include "dmq.settings" . | nindent 4 }}
  prepare.sh: | {{- include "dmq.script" (dict "root" . "name" "prepare.sh") | nindent 4 }}
