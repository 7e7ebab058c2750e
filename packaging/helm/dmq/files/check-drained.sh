#!/bin/bash
# Runs before an upgrade that removes pods, and fails if one of their brokers is not drained.
# Arguments: the new number of pods, and the command that reaches dmq in the first one.
set -euo pipefail
count=$1 command=$2

give_up() {
    echo "the cluster does not say whether its last brokers are drained. To remove them anyway, add --no-hooks."
    exit 1
}

for _ in 1 2 3; do
    brokers=$(dmq broker list --json --timeout 60s --config <(client_properties) |
        sed -n 's/^{"id":\([0-9]*\),.*"replicaCount":\([0-9]*\),"state":"\([^"]*\).*/\1 \2 \3/p') || give_up
    [ -n "$brokers" ] || give_up
    undrained=()
    while read -r id replicas state; do
        # The count leaves out the topics that the user may not describe, but a drain also cordons its broker.
        [[ $id -le $count || ($replicas -eq 0 && $state =~ cordoned|offline) ]] || undrained+=("$id")
    done <<<"$brokers"
    # A broker that answers too late is listed without its cordon, so one round decides nothing.
    ((${#undrained[@]})) || exit 0
done
for id in "${undrained[@]}"; do
    echo "broker $id is not drained. First run: $command broker drain $id --timeout 2h"
done
exit 1
