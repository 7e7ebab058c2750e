{{- $name := include "dmq.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "dmq.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  # One DNS name for each pod.
  clusterIP: None
  # Nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "dmq.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092, targetPort: clients}
    - {name: nodes, port: 9093, targetPort: nodes}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  labels: {{- include "dmq.labels" . | nindent 4 }}
spec:
  # Resolves to the pods that are ready and not being deleted, for the preStop hook.
  clusterIP: None
  selector: {{- include "dmq.selector" . | nindent 4 }}
  ports:
    - {name: nodes, port: 9093, targetPort: nodes}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-bootstrap
  labels: {{- include "dmq.labels" . | nindent 4 }}
spec:
  selector: {{- include "dmq.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092, targetPort: clients}
{{- $external := .Values.external }}
{{- range until (ternary (int .Values.replicas) 0 (ne $external.type "")) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ . }}-external
  labels: {{- include "dmq.labels" $ | nindent 4 }}
  annotations: {{ include "dmq.flat" $external.annotations }}
spec:
  type: {{ $external.type }}
  # A node can lead partitions while it still catches up with others.
  publishNotReadyAddresses: true
  selector: {{- include "dmq.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    - name: external
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort . }}
      {{- end }}
{{- end }}
