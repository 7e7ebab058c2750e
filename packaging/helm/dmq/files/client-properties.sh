#!/bin/bash
# The chart puts this before the scripts that need it.

# Prints the properties with which a command in a pod reaches the nodes, as the administrator.
client_properties() {
    echo "security.protocol=$PROTOCOL"
    [ ! -d /etc/dmq/tls ] || echo "ssl.truststore.location=/etc/dmq/tls/ca.crt"
    if [ -n "${CLIENT_CERTIFICATE:-}" ]; then
        echo "ssl.certificate.location=/etc/dmq/tls/tls.crt"
        echo "ssl.key.location=/etc/dmq/tls/tls.key"
    fi
    if [ -d /etc/dmq/users ]; then
        echo "sasl.mechanism=SCRAM-SHA-256"
        echo "sasl.username=admin"
        sed -n '1{s/\\/\\\\/g;s/^/sasl.password=/;p}' /etc/dmq/users/admin-password
    fi
}
