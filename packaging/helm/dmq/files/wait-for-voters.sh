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
