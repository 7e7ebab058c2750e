{{- if and .Values.scram.enabled (not .Values.scram.secretName) }}
{{- $existing := (lookup "v1" "Secret" .Release.Namespace (include "dmq.usersSecret" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "dmq.usersSecret" . }}
  labels: {{- include "dmq.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and have these users.
    helm.sh/resource-policy: keep
data:
  {{- range list "node-password" "admin-password" "metrics-password" }}
  {{ . }}: {{ get $existing . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
