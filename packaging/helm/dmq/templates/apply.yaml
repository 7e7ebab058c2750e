{{- with (.Values.apply).definitions }}
{{- /* Helm cannot tell a forgotten value from null, which would restore a default without a question. */}}
{{- if regexMatch "(?m): null,?$" (toPrettyJson .) }}
{{- fail "apply.definitions has a key without a value; give it one, or remove the key" }}
{{- end }}
{{- $name := include "dmq.name" $ }}
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-output-log-policy" "hook-failed"
  "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- /* With the labels of the nodes, their Services and their disruption budget would select this pod. */}}
{{- $pod := dict "root" $ "own" (dict "labels" $.Values.podLabels "annotations" $.Values.podAnnotations)
  "selected" (dict "app.kubernetes.io/name" "dmq-apply") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  {{- include "dmq.metadata" (dict "root" $) | nindent 2 }}
data:
  {{- /* toYaml would write large numbers with exponents. Helm has rounded the usual value for "no limit". */}}
  apply.json: | {{- toPrettyJson . | replace ": 9223372036854776000" ": 9223372036854775807" | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply
  {{- include "dmq.metadata" (dict "root" $ "needed" $hook) | nindent 2 }}
spec:
  # A topic with three replicas is refused until three brokers run.
  backoffLimit: 6
  template:
    metadata: {{- include "dmq.metadata" $pod | nindent 6 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ include "dmq.account" $ }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets: {{ toJson $.Values.image.pullSecrets }}
      nodeSelector: {{ include "dmq.flat" $.Values.nodeSelector }}
      tolerations: {{- include "dmq.withTextValues" $.Values.tolerations | nindent 8 }}
      securityContext: {{ include "dmq.podSecurityContext" $ }}
      containers:
        - name: apply
          image: {{ include "dmq.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
          securityContext: {{ include "dmq.containerSecurityContext" $ }}
          command:
            - /bin/bash
            - -c
            - | {{- include "dmq.script" (dict "root" $ "name" "apply.sh") | trim | nindent 14 }}
            - apply
            {{- range $.Values.apply.prune }}
            - {{ print "--prune=" . | toJson }}
            {{- end }}
            {{- if $.Values.apply.acceptLoss }}
            - --yes
            {{- end }}
          env: {{- include "dmq.clientVariables" $ | nindent 12 }}
            - name: DMQ_BOOTSTRAP
              value: {{ $name }}-0.{{ include "dmq.domain" $ }}:9092,{{ include "dmq.bootstrapHost" $ }}:9092
          {{- with $.Values.apply.secretName }}
          envFrom: [{secretRef: {name: {{ toJson . }}}}]
          {{- end }}
          volumeMounts:
            - {name: definitions, mountPath: /etc/dmq/definitions, readOnly: true}
            {{- if $.Values.tls.secretName }}
            - {name: tls, mountPath: /etc/dmq/tls, readOnly: true}
            {{- end }}
            {{- if $.Values.scram.enabled }}
            - {name: users, mountPath: /etc/dmq/users, readOnly: true}
            {{- end }}
      volumes:
        - name: definitions
          configMap: {name: {{ $name }}-apply}
        {{- include "dmq.secretVolumes" $ | trim | nindent 8 }}
{{- end }}
