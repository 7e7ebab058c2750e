{{- $name := include "dmq.name" . }}
{{- $external := .Values.external }}
{{- $checksum := print (include "dmq.settings" .) (include "dmq.script" (dict "root" . "name" "prepare.sh")) | sha256sum }}
{{- $pod := dict "root" . "own" (dict "labels" .Values.podLabels "annotations" .Values.podAnnotations)
  "selected" (include "dmq.selector" . | fromYaml) "needed" (dict "checksum/settings" $checksum) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "dmq.metadata" (dict "root" . "own" .Values.statefulSet) | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # A new cluster needs all its voters: the first node cannot become ready before the others start.
  podManagementPolicy: Parallel
  # Replaces one pod at a time, and the next only when the readiness probe has passed.
  # Without the partition, a broken pod that is deleted during an update would get the old revision again.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  # Time for clients to find the restarted node before another one stops.
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "dmq.selector" . | nindent 6 }}
  template:
    metadata: {{- include "dmq.metadata" $pod | nindent 6 }}
    spec:
      serviceAccountName: {{ include "dmq.account" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Time to wait for other nodes, to move leaders to other nodes, and to close the logs.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 86400 | int }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ include "dmq.flat" .Values.nodeSelector }}
      tolerations: {{- include "dmq.withTextValues" .Values.tolerations | nindent 8 }}
      {{- range $field := list "affinity" "priorityClassName" "schedulerName" "hostAliases" "dnsConfig" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints: {{- include "dmq.spread" . | trim | nindent 8 }}
      securityContext: {{ include "dmq.podSecurityContext" . }}
      initContainers:
        {{- with .Values.extraInitContainers }}
        {{- include "dmq.extraContainers" (dict "root" $ "containers" .) | trim | nindent 8 }}
        {{- end }}
        - name: prepare
          {{- include "dmq.container" . | nindent 10 }}
          command: [/bin/bash, /etc/dmq/chart/prepare.sh]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: MACHINE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: MACHINE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: DOMAIN
              value: {{ include "dmq.domain" . }}
            - name: VOTERS
              value: {{ .Values.voters | quote }}
            {{- include "dmq.clientVariables" . | nindent 12 }}
            {{- with .Values.allowRemoval | default list | compact }}
            - name: ALLOW_REMOVAL
              value: {{ join " " . | quote }}
            {{- end }}
            {{- if (.Values.journal).enabled }}
            # This is not in the ConfigMap, which also reaches pods of an earlier revision without the volume.
            - name: JOURNAL_DIR
              value: /var/lib/dmq-journal
            {{- end }}
            {{- if .Values.racks.enabled }}
            - name: RACK_LABEL
              value: {{ .Values.racks.label }}
            {{- end }}
            {{- if $external.type }}
            - name: EXTERNAL_HOSTS
              value: {{ join " " $external.hosts | quote }}
            - name: EXTERNAL_TYPE
              value: {{ $external.type }}
            - name: EXTERNAL_PORT
              value: {{ ternary $external.firstNodePort $external.port (eq $external.type "NodePort") | quote }}
            {{- end }}
            {{- with .Values.env }}{{ include "dmq.withTextValues" . | nindent 12 }}{{ end }}
          volumeMounts: {{- include "dmq.mounts" . | nindent 12 }}
            - {name: chart, mountPath: /etc/dmq/chart, readOnly: true}
            - {name: dmq-maintenance, mountPath: /etc/dmq/maintenance, readOnly: true}
            {{- if .Values.scram.enabled }}
            - {name: users, mountPath: /etc/dmq/users, readOnly: true}
            {{- end }}
            {{- if .Values.racks.enabled }}
            - {name: account, mountPath: /var/run/secrets/dmq, readOnly: true}
            {{- end }}
      containers:
        - name: dmq
          {{- include "dmq.container" . | nindent 10 }}
          command: [dmq, server, --config, /run/dmq/server.properties]
          env:
            # For `kubectl exec POD -- dmq ...`.
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: DMQ_BOOTSTRAP
              value: $(POD_NAME).{{ include "dmq.domain" . }}:9092
            - name: DMQ_CONFIG
              value: /run/dmq/client.properties
            {{- with .Values.env }}{{ include "dmq.withTextValues" . | nindent 12 }}{{ end }}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: nodes, containerPort: 9093}
            {{- if $external.type }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # After a crash, a node responds only when it has recovered its logs. That may take a day.
          startupProbe: {{- include "dmq.probe" (dict "root" . "path" "/health/live") | nindent 12 }}
            periodSeconds: 2
            failureThreshold: 43200
            terminationGracePeriodSeconds: 60
          livenessProbe: {{- include "dmq.probe" (dict "root" . "path" "/health/live") | nindent 12 }}
            periodSeconds: 10
            failureThreshold: 6
            # A node that hangs is killed without the long wait for other nodes.
            terminationGracePeriodSeconds: 60
          # Passes once the node has found the quorum and its replicas are in sync.
          readinessProbe: {{- include "dmq.probe" (dict "root" . "path" "/health/ready") | nindent 12 }}
            periodSeconds: 5
          # An update can delete this pod while a pod with a lower number is down.
          lifecycle:
            preStop:
              exec:
                command:
                  - /bin/bash
                  - -c
                  - | {{- .Files.Get "files/wait-for-voters.sh" | trim | nindent 20 }}
                  - wait-for-voters
                  - {{ $name }}
                  - {{ .Values.voters | quote }}
                  - {{ if .Values.tls.secretName }}https{{ else }}http{{ end }}
                  - "9093"
          volumeMounts: {{- include "dmq.mounts" . | nindent 12 }}
        {{- with .Values.extraContainers }}
        {{- include "dmq.extraContainers" (dict "root" $ "containers" .) | trim | nindent 8 }}
        {{- end }}
      volumes:
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 4Mi}
        - name: chart
          configMap:
            name: {{ $name }}
        # An operator makes this ConfigMap. Its keys are the pods whose nodes must not start.
        - name: dmq-maintenance
          configMap: {name: {{ $name }}-maintenance, optional: true}
        {{- include "dmq.secretVolumes" . | trim | nindent 8 }}
        {{- if .Values.racks.enabled }}
        # Only the container prepare can reach the API of Kubernetes.
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap:
                  name: kube-root-ca.crt
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates: {{- include "dmq.claims" . | nindent 4 }}
