# shellcheck shell=bash
# The page begins when node3 is stopped, and the others have noticed it.
ssh node3 systemctl stop dmq
until [[ $(dmq cluster health) == *'does not run'*'not in sync'*'dmq runbook node-stopped'* ]]; do sleep 1; done
