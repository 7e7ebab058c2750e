{{- $name := include "dmq.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $shrinks := gt (dig "spec" "replicas" 0 $set | int) (int .Values.replicas) }}
{{- if and .Release.IsUpgrade (not $set) }}
  {{- /* The new StatefulSet would adopt the pods of one that was deleted, and remove the last. */}}
  {{- $shrinks = lookup "v1" "Pod" .Release.Namespace (printf "%s-%d" $name (int .Values.replicas)) }}
{{- end }}
{{- if $shrinks }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-output-log-policy" "hook-failed"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- /* With the labels of the nodes, their Services and their disruption budget would select this pod. */}}
{{- $pod := dict "root" . "own" (dict "labels" .Values.podLabels "annotations" .Values.podAnnotations)
  "selected" (dict "app.kubernetes.io/name" "dmq-drain-check") }}
apiVersion: batch/v1
kind: Job
metadata:
  # Helm before 3.18 shows only this name when the check fails.
  name: {{ $name }}-drain-first
  {{- include "dmq.metadata" (dict "root" . "needed" $hook) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata: {{- include "dmq.metadata" $pod | nindent 6 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ dig "spec" "template" "spec" "serviceAccountName" (include "dmq.account" .) $set }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ include "dmq.flat" .Values.nodeSelector }}
      tolerations: {{- include "dmq.withTextValues" .Values.tolerations | nindent 8 }}
      securityContext: {{ include "dmq.podSecurityContext" . }}
      containers:
        - name: check
          image: {{ include "dmq.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
          securityContext: {{ include "dmq.containerSecurityContext" . }}
          command:
            - /bin/bash
            - -c
            - | {{- include "dmq.script" (dict "root" . "name" "check-drained.sh") | trim | nindent 14 }}
            - check-drained
            - {{ .Values.replicas | quote }}
            - kubectl exec --namespace {{ .Release.Namespace }} {{ $name }}-0 --container dmq -- dmq
          env: {{- include "dmq.clientVariables" . | nindent 12 }}
            - name: DMQ_BOOTSTRAP
              value: {{ $name }}-0.{{ include "dmq.domain" . }}:9092,{{ include "dmq.bootstrapHost" . }}:9092
          volumeMounts:
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/dmq/tls, readOnly: true}
            {{- end }}
            {{- if .Values.scram.enabled }}
            - {name: users, mountPath: /etc/dmq/users, readOnly: true}
            {{- end }}
      volumes: {{- include "dmq.secretVolumes" . | trim | nindent 8 }}
{{- end }}
