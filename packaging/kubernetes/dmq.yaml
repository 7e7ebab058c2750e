# A cluster of three nodes, each with a volume of its own:
#
#   kubectl apply --filename packaging/kubernetes/dmq.yaml
#   kubectl rollout status statefulset/dmq
#
# Clients in the cluster use dmq-bootstrap.NAMESPACE.svc:9092. Both containers run the image of packaging/Dockerfile.
apiVersion: v1
kind: Service
metadata:
  name: dmq
  labels: {app: dmq}
spec:
  # One DNS name for each pod, such as dmq-0.dmq.
  clusterIP: None
  # Nodes must find each other before they can serve clients.
  publishNotReadyAddresses: true
  selector: {app: dmq}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
---
apiVersion: v1
kind: Service
metadata:
  name: dmq-ready
  labels: {app: dmq}
spec:
  # Resolves to the pods that are ready and not being deleted, for the preStop hook.
  clusterIP: None
  selector: {app: dmq}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
---
apiVersion: v1
kind: Service
metadata:
  name: dmq-bootstrap
  labels: {app: dmq}
spec:
  selector: {app: dmq}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dmq
  labels: {app: dmq}
spec:
  # Two of three nodes are a majority, and have every acknowledged record.
  maxUnavailable: 1
  selector:
    matchLabels: {app: dmq}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dmq
  labels: {app: dmq}
spec:
  serviceName: dmq
  replicas: 3
  # A new cluster needs all its voters: the first node cannot become ready before the others start.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: dmq}
  template:
    metadata:
      labels: {app: dmq}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9092"
        prometheus.io/path: /metrics
    spec:
      # Time to wait for other nodes, to move leaders to other nodes, and to close the logs.
      terminationGracePeriodSeconds: 86400
      securityContext:
        runAsNonRoot: true
        runAsUser: 10092
        runAsGroup: 10092
        fsGroup: 10092
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: dmq}
      initContainers:
        # Holds the node back during maintenance, and has its settings for commands on the stopped node.
        - name: prepare
          image: dmq:latest
          imagePullPolicy: IfNotPresent
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          command:
            - /bin/sh
            - -c
            - |
              trap 'exit 1' TERM
              printf '%s\n' log.dirs=/var/lib/dmq/data "node.id=$((${HOSTNAME##*-} + 1))" \
                "advertised.listeners=PLAINTEXT://$HOSTNAME.dmq.$NAMESPACE.svc:9092" \
                controller.quorum.voters=1@dmq-0.dmq:9092,2@dmq-1.dmq:9092,3@dmq-2.dmq:9092 \
                >/run/dmq/server.properties
              held=/etc/dmq/maintenance/$HOSTNAME
              [ ! -e "$held" ] || echo "the node waits until $HOSTNAME is gone from the ConfigMap dmq-maintenance"
              while [ -e "$held" ]; do sleep 2; done
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/dmq}
            - {name: run, mountPath: /run/dmq}
            - {name: maintenance, mountPath: /etc/dmq/maintenance, readOnly: true}
      containers:
        - name: dmq
          image: dmq:latest
          imagePullPolicy: IfNotPresent
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          # Pod dmq-0 is node 1. With more replicas than voters the others join as brokers.
          # The settings are options, because `--config` would hide a file that users mount as for Kafka's images.
          command:
            - /bin/sh
            - -c
            - |
              exec dmq server --data-dir /var/lib/dmq/data \
                --set "node.id=$((${HOSTNAME##*-} + 1))" \
                --set "advertised.listeners=PLAINTEXT://$HOSTNAME.dmq.$NAMESPACE.svc:9092" \
                --set "controller.quorum.voters=1@dmq-0.dmq:9092,2@dmq-1.dmq:9092,3@dmq-2.dmq:9092"
          ports:
            - {name: kafka, containerPort: 9092}
          # After a crash, a node responds only when it has recovered its logs. That may take a day.
          startupProbe:
            httpGet: {path: /health/live, port: kafka}
            periodSeconds: 2
            failureThreshold: 43200
            terminationGracePeriodSeconds: 60
          livenessProbe:
            httpGet: {path: /health/live, port: kafka}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A node that hangs is killed without the long wait for other nodes.
            terminationGracePeriodSeconds: 60
          # Succeeds once the node has found the quorum and its replicas are in sync, so a rolling restart
          # takes the next pod only then. It keeps succeeding when other pods fail. The log says what it waits for.
          readinessProbe:
            httpGet: {path: /health/ready, port: kafka}
            periodSeconds: 5
            timeoutSeconds: 5
          # An update can delete this pod while a pod with a lower number is down.
          lifecycle:
            preStop:
              exec:
                command:
                  - /bin/bash
                  - -c
                  - |
                    #!/bin/bash
                    # The preStop hook: keeps a node running while the cluster cannot do without it (docs/decisions/0064).
                    # Arguments: the StatefulSet's name, the number of voters, and the scheme and port of a listener.
                    name=$1 voters=$2 scheme=$3 port=$4
                    ordinal=${HOSTNAME##*-}

                    ask_readiness() {
                        curl --fail --silent --insecure --noproxy '*' --max-time 5 --output /dev/null \
                            --write-out '%{remote_ip}' "$scheme://$1:$port/health/ready" "${@:2}"
                    }

                    # Prints the address of a node, and fails unless the node is ready. During an update, another node may require
                    # a certificate although this one does not. So the probe offers one, and does without only if that fails.
                    probe() {
                        local address
                        if [[ $scheme == https && -r /etc/dmq/tls/tls.key ]]; then
                            address=$(ask_readiness "$1" --cert /etc/dmq/tls/tls.crt --key /etc/dmq/tls/tls.key)
                            case $? in
                            0) echo "$address" && return ;;
                            # These are curl's statuses for an unknown name, a closed port, an HTTP error and a time-out.
                            6 | 7 | 22 | 28) return 1 ;;
                            esac
                        fi
                        ask_readiness "$1"
                    }

                    # Prints the ordinals of the pods to count as stopped: voters that are not ready, and lower pods that
                    # are being deleted. So of two deleted pods, the lower one stops first.
                    absent_pods() {
                        local pod address
                        for ((pod = 0; pod < voters || pod < ordinal; pod++)); do
                            ((pod != ordinal)) || continue
                            if address=$(probe "$name-$pod.$name"); then
                                [[ $pod -lt $ordinal && $'\n'$staying != *$'\n'"$address "* ]] || continue
                            else
                                ((pod < voters)) || continue
                            fi
                            echo "$pod"
                        done
                    }

                    addresses() { getent ahosts "$1" | cut -d ' ' -f 1; }

                    # After `kubectl delete --force` the pod's name leads to its successor, which needs the volume. In a new pod it
                    # may still lead to the predecessor, for as long as DNS caches it.
                    has_had_name=''
                    is_replaced() {
                        local named
                        named=$(addresses "$HOSTNAME.$name")
                        if [ -n "$named" ] && grep --quiet --line-regexp --fixed-strings "$named" < <(addresses "$HOSTNAME"); then
                            has_had_name=true
                            return 1
                        fi
                        # A successor that waits for the volume has no address yet.
                        [[ $has_had_name || ($named && $SECONDS -gt 60) ]]
                    }

                    reported='' failures=0
                    while [ ! -e /dev/shm/stop-now ]; do
                        # The addresses of the pods that are ready and not being deleted.
                        staying=$(getent ahosts "$name-ready")
                        nodes=($((ordinal + 1))) voter='' answer='' status=''
                        for pod in $(absent_pods); do
                            nodes+=($((pod + 1)))
                            ((pod >= voters)) || voter=${voter:-$name-$pod}
                        done
                        if probe localhost >/dev/null; then
                            answer=$(dmq broker can-stop --allow-unavoidable --timeout 10s "${nodes[@]}" 2>&1)
                            status=$?
                        fi
                        [ "$status" != 0 ] || break
                        # Waiting is useless if all pods stop, or if this node is replaced or not ready itself. Without
                        # an answer, as with an earlier image or a changed password, only the voters count.
                        # One round is not enough to conclude any of that: a DNS query or a request can be lost.
                        if ! is_replaced && [[ $staying && $status && ($status == 1 || $voter) ]]; then
                            failures=0
                        elif ((++failures == 5)); then
                            break
                        fi
                        # Kubernetes discards the output of a hook, so write to the node's log.
                        report="waiting${voter:+ for the voter $voter}${answer:+: ${answer//$'\n'/;}}"
                        [ "$report" = "$reported" ] ||
                            echo "preStop: $report; to stop anyway," \
                                "run: kubectl exec $HOSTNAME -- touch /dev/shm/stop-now" >>/proc/1/fd/2
                        reported=$report
                        sleep 1
                    done
                    rm -f /dev/shm/stop-now
                  - wait-for-voters
                  - dmq
                  - "3"
                  - http
                  - "9092"
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/dmq}
      volumes:
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 4Mi}
        - name: maintenance
          configMap: {name: dmq-maintenance, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
