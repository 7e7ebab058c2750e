#!/bin/bash
# Runs after each installation and upgrade, and makes the cluster match `apply.definitions`. The arguments are
# further options of dmq apply.
set -euo pipefail
exec dmq apply /etc/dmq/definitions/apply.json --timeout 1m --config <(client_properties) "$@"
