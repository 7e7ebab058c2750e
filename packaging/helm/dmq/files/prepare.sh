#!/bin/bash
# Runs before each start of a node. Writes /run/dmq/server.properties, in memory, from the settings of all nodes,
# those of this pod and the Secrets, and gives a new voter its first users.
# Fails if the node would lose TLS, logins, or the journal of a run that has crashed. Waits during maintenance.
set -euo pipefail
umask 077
settings=/run/dmq/server.properties
ordinal=${POD_NAME##*-}

fail() {
    echo "prepare.sh: $*" >&2
    exit 1
}

# The downward API has no labels of the pod's machine.
rack() {
    local account=/var/run/secrets/dmq host=$KUBERNETES_SERVICE_HOST
    [[ $host != *:* ]] || host="[$host]"
    curl --fail --silent --show-error --max-time 30 --noproxy '*' --cacert $account/ca.crt \
        --header @<(echo "Authorization: Bearer $(<$account/token)") \
        "https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$MACHINE_NAME" |
        sed -n "s|.*\"$RACK_LABEL\": *\"\([^\"]*\)\".*|\1|p" | sed -n 1p
}

# The node's password, escaped for a quoted JAAS value and then for a properties file.
password() { sed -n '1{s/\r$//;s/[\\"]/\\&/g;s/\\/\\\\/g;p}' /etc/dmq/users/node-password; }

setting() { sed -n "s/^$1=//p" /etc/dmq/chart/server.properties; }

# Prints the security protocol with which a node last joined the cluster, or nothing for a new volume.
last_protocol() {
    local folder snapshots offset=0 number protocols=(PLAINTEXT SSL SASL_PLAINTEXT SASL_SSL)
    folder=$(setting metadata.log.dir)
    folder=${folder:-/var/lib/dmq/data}/__cluster_metadata-0
    [ -d "$folder" ] || return 0
    snapshots=("$folder"/*.checkpoint)
    # A snapshot's name begins with the offset at which the log continues it.
    [[ ! ${snapshots[-1]} =~ /0*([0-9]+)-[0-9]+\.checkpoint$ ]] || offset=${BASH_REMATCH[1]}
    # The node itself deals with damaged files, and with a log that has no snapshot yet.
    number=$({
        dmq-dump-log --print-data-log --json "${snapshots[-1]}" || true
        dmq-dump-log --print-data-log --json --offset "$offset" "$folder"/*.log || true
    } 2>/dev/null | sed -n '/"type":"registerBroker"/s/.*"name":"NODES",[^}]*"securityProtocol":\([0-3]\).*/\1/p' |
        tail -n 1)
    # The snapshot may be damaged, and before 0.6.0 dmq-dump-log decodes no metadata. In the bytes of a
    # RegisterBrokerRecord, the protocol of NODES follows the port 9093 and precedes the name CLIENTS.
    [ -n "$number" ] || number=$(LC_ALL=C grep --text --no-filename --no-messages --only-matching --perl-regexp \
        '\x23\x85\x00\K[\x00-\x03](?=\x00\x08CLIENTS)' "${snapshots[@]}" "$folder"/*.log |
        tail -n 1 | od -A n -N 1 -t u1) || true
    [ -z "$number" ] || echo "${protocols[number]}"
}

# This uses the settings instead of $PROTOCOL: a pod of the earlier revision gets the new ConfigMap too.
before=$(last_protocol)
for protection in tls:SSL scram:SASL; do
    name=${protection%:*} word=${protection#*:}
    if [[ $before == *$word* && $(setting listener.security.protocol.map) != *$word* ]]; then
        [[ " ${ALLOW_REMOVAL:-} " == *" $name "* ]] ||
            fail "the cluster used $before, and these values switch off $name." \
                "Restore the earlier values. If you mean it, add $name to allowRemoval."
    fi
done

# The marker says that the node's last run had a journal volume. After a crash, that volume has acknowledged
# records. The node would refuse to start too, but cannot say that the claim probably still exists.
marker=/var/lib/dmq/uses-journal-volume
if [ -n "${JOURNAL_DIR:-}" ]; then
    [ -e $marker ] || { touch $marker && sync $marker /var/lib/dmq; }
elif [ -e $marker ]; then
    [ -e /var/lib/dmq/data/.kafka_cleanshutdown ] || [ ! -e /var/lib/dmq/data/.dmq_inventory ] ||
        fail "the node did not stop in order, so the claim journal-$POD_NAME may have acknowledged records." \
            "Keep that claim, set journal.enabled again, and delete this pod. Remove the volume once the pod is ready."
    rm $marker && sync /var/lib/dmq
fi

own=$POD_NAME.$DOMAIN
advertised=NODES://$own:9093,CLIENTS://$own:9092
if [ -n "${EXTERNAL_TYPE:-}" ]; then
    read -ra hosts <<<"$EXTERNAL_HOSTS"
    port=$EXTERNAL_PORT
    [ "$EXTERNAL_TYPE" != NodePort ] || port=$((port + ordinal))
    host=${hosts[ordinal]:-$MACHINE_ADDRESS}
    [[ $host != *:* ]] || host="[$host]"
    advertised+=,EXTERNAL://$host:$port
fi

{
    cat /etc/dmq/chart/server.properties
    echo
    echo "node.id=$((ordinal + 1))"
    echo "advertised.listeners=$advertised"
    [ -z "${JOURNAL_DIR:-}" ] || echo "dmq.journal.dir=$JOURNAL_DIR"
    [ "$ordinal" -lt "$VOTERS" ] || echo "process.roles=broker"
    if [ -n "${RACK_LABEL:-}" ]; then
        zone=$(rack)
        [ -n "$zone" ] || fail "the machine $MACHINE_NAME has no label $RACK_LABEL"
        echo "broker.rack=$zone"
    fi
    if [ -d /etc/dmq/users ]; then
        echo "listener.name.nodes.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule" \
            "required username=\"node\" password=\"$(password)\";"
    fi
} >$settings

# Only images before 0.7.0 use this copy, which a renewal does not reach.
if [ -f /etc/dmq/tls/tls.key ]; then
    { cat /etc/dmq/tls/tls.crt && echo && cat /etc/dmq/tls/tls.key; } >/run/dmq/keystore.pem
fi

# For commands in the pod, which read it through DMQ_CONFIG.
client_properties >/run/dmq/client.properties

# As process 1, bash would ignore the signal.
trap 'exit 1' TERM
if [ -e "/etc/dmq/maintenance/$POD_NAME" ]; then
    echo "prepare.sh: the node waits until $POD_NAME is gone from the ConfigMap ${POD_NAME%-*}-maintenance"
    while [ -e "/etc/dmq/maintenance/$POD_NAME" ]; do sleep 2; done
fi

if [ -d /etc/dmq/users ] && [ "$ordinal" -lt "$VOTERS" ] && [ ! -d /var/lib/dmq/data/__cluster_metadata-0 ]; then
    users=()
    for user in node admin metrics; do
        users+=(--add-scram "SCRAM-SHA-256=[name=$user,passwordfile=/etc/dmq/users/$user-password]")
    done
    dmq cluster format --ignore-formatted --config $settings "${users[@]}"
fi
