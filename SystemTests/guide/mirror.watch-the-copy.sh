# shellcheck shell=bash
# West has copied the records and the group's offset.
until dmq group describe billing -b west:9092 | grep -E '^ *orders-0 +100 +100 '; do sleep 0.2; done
