# The image of packaging/Dockerfile, in a registry that the cluster can reach.
image:
  repository: dmq
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes. Pod NAME-0 is node 1. Helm lowers it only after you have drained the last brokers.
replicas: 3
# The first nodes also vote in the controller quorum. An upgrade can raise this from 1 while pod 0 is ready.
# Other changes need `dmq cluster add-controller` afterwards, or `remove-controller` before.
voters: 3
# A deleted pod keeps running while another voter is down. After this time Kubernetes kills it.
terminationGracePeriodSeconds: 86400

# Settings of all nodes, as in server.properties. A change restarts the nodes one after the other.
# Keys can be dotted or nested, and a value can be a list.
#   num.partitions: 6
#   log.retention.hours: 72
settings: {}
# Further variables of the nodes, for settings that come from Secrets:
#   - name: DMQ_DELEGATION_TOKEN_SECRET_KEY
#     valueFrom: {secretKeyRef: {name: tokens, key: secret}}
env: []
# Secrets and ConfigMaps whose keys all become variables:
#   - secretRef: {name: bucket}
envFrom: []

# A Job runs `dmq apply` after each installation and upgrade.
apply:
  # The sections of a file as in docs/reference/apply.md; empty: no Job.
  #   topics:
  #     - {name: orders, partitions: 6, settings: {retention.ms: 30d}}
  #   users:
  #     - {name: billing, password: {env: BILLING_PASSWORD}}
  definitions: {}
  # A Secret whose keys become the Job's variables, for the passwords.
  secretName: ""
  # Things whose names begin with one of these prefixes are deleted unless the definitions have them.
  prune: []
  # Without this the Job fails and changes nothing if its plan destroys records or access, as pruning or a shorter
  # retention does. Set it for one upgrade, after you have read the plan in the Job's log.
  acceptLoss: false

# A change here needs the steps in docs/reference/kubernetes.md#volumes, which a refused upgrade prints too.
storage:
  size: 20Gi
  # Empty: the cluster's default.
  className: ""
  # Of the claims, which get no commonLabels or commonAnnotations.
  labels: {}
  annotations: {}

# A second volume for each node's journal, which makes small batches faster on network volumes. To add or remove it
# later, follow docs/reference/kubernetes.md#a-volume-for-the-journal. The other keys are like those of `storage`.
journal:
  enabled: false
  size: 8Gi
  # Empty: the cluster's default. The volume must outlive its pod and machine, as that of `storage` does.
  className: ""
  labels: {}
  annotations: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it; empty: no TLS. The certificate names
  # *.NAME.NAMESPACE.svc, NAME-bootstrap.NAMESPACE.svc and the external hosts. Nodes reload it when it changes.
  secretName: ""
  # A key of that Secret with certificate and private key together, such as cert-manager's tls-combined.pem.
  # Only an image before 0.7.0 needs it to reload a renewed certificate.
  combinedKey: ""

scram:
  # Logins with SCRAM-SHA-256, and ACLs. A new cluster gets the users node, admin and metrics. Choose this at
  # the installation.
  enabled: false
  # A Secret with node-password, admin-password and metrics-password; empty: the chart draws them. Name one if
  # the chart is rendered without access to the cluster, as by Argo CD.
  secretName: ""

# An upgrade that switches off a protection is refused unless this list names it: tls, scram, or one of the
# settings ssl.client.auth and authorizer.class.name.
allowRemoval: []

racks:
  # Sets broker.rack from a label of the pod's machine, so that replicas are spread over zones. The pods get
  # the permission to read Node objects.
  enabled: false
  label: topology.kubernetes.io/zone

external:
  # LoadBalancer or NodePort: one Service for each node; empty: no access from outside.
  type: ""
  # The name or address of each node for clients outside. For NodePort, empty: the address of the pod's machine.
  hosts: []
  # The port of the load balancers.
  port: 9094
  # For NodePort: the port of the first node. The other nodes have the following ones.
  firstNodePort: 30092
  labels: {}
  annotations: {}
  # Further annotations of single Services, by the number of the pod:
  #   "0": {external-dns.alpha.kubernetes.io/hostname: dmq-0.example.com}
  annotationsOfPod: {}
  # These are the fields of a Service.
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  # Without scram.enabled every client that reaches these Services may do everything.
  allowAnonymous: false

serviceMonitor:
  # Needs the Prometheus operator.
  enabled: false
  interval: 30s
  labels: {}
  annotations: {}

# Of all objects and the pods. The values for one kind of object override them.
commonLabels: {}
commonAnnotations: {}
podLabels: {}
podAnnotations: {}
statefulSet:
  labels: {}
  annotations: {}
# NAME-bootstrap, for clients in the cluster.
service:
  labels: {}
  annotations: {}
# NAME, which gives each pod its DNS name.
headlessService:
  labels: {}
  annotations: {}
serviceAccount:
  # false: use the existing account that `name` names.
  create: true
  # Empty: NAME.
  name: ""
  labels: {}
  annotations: {}

resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 2Gi}

# These are the fields of a pod.
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
schedulerName: ""
hostAliases: []
dnsConfig: {}
# The chart prefers different machines, and with racks.enabled it requires an even spread over racks. An entry
# replaces the chart's for its topologyKey. The defaults are maxSkew 1, DoNotSchedule and the pods of this release.
#   - topologyKey: kubernetes.io/hostname
topologySpreadConstraints: []

# Changes to the defaults, which pass the Pod Security level `restricted`. The value "" removes a field.
# The pod's defaults are runAsNonRoot, 10092 as runAsUser, runAsGroup and fsGroup, fsGroupChangePolicy
# OnRootMismatch, and the seccomp profile RuntimeDefault.
podSecurityContext: {}
# The containers have no privilege escalation, no capabilities and a read-only root.
containerSecurityContext: {}

# Volumes of the pod, and their mounts in the containers prepare and dmq.
extraVolumes: []
extraVolumeMounts: []
# Containers that run before and beside those of the chart. containerSecurityContext applies to them too.
extraInitContainers: []
extraContainers: []
