#!/bin/bash
# The preStop hook: keeps a node running while another voter is down (docs/decisions/0064).
# Arguments: the StatefulSet's name, the number of voters, and the scheme and port of a listener.
name=$1 voters=$2 scheme=$3 port=$4
ordinal=${HOSTNAME##*-}

# Prints the address of a node, and fails unless the node is ready.
probe() {
    curl --fail --silent --insecure --noproxy '*' --max-time 5 --output /dev/null \
        --write-out '%{remote_ip}' "$scheme://$1:$port/health/ready"
}

# Prints the first voter to wait for. Of two deleted pods, the lower one stops first.
missing_voter() {
    local voter address
    for ((voter = 0; voter < voters; voter++)); do
        ((voter != ordinal)) || continue
        if address=$(probe "$name-$voter.$name"); then
            ((voter < ordinal)) || continue
            [[ $'\n'$staying != *$'\n'"$address "* ]] || continue
        fi
        echo "$name-$voter"
        return
    done
}

reported='' failures=0
while [ ! -e /dev/shm/stop-now ]; do
    # The addresses of the pods that are ready and not being deleted.
    staying=$(getent ahosts "$name-ready")
    missing=$(missing_voter)
    [ -n "$missing" ] || break
    # Waiting is useless if all pods stop, or if this node is not ready itself.
    # One failure is not enough to conclude that: a DNS query can be lost.
    if [ -n "$staying" ] && probe localhost >/dev/null; then
        failures=0
    elif ((++failures == 5)); then
        break
    fi
    # Kubernetes discards the output of a hook, so write to the node's log.
    [ "$missing" = "$reported" ] ||
        echo "preStop: waiting for the voter $missing; to stop anyway," \
            "run: kubectl exec $HOSTNAME -- touch /dev/shm/stop-now" >>/proc/1/fd/2
    reported=$missing
    sleep 1
done
rm -f /dev/shm/stop-now
