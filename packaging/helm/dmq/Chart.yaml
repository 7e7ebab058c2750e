apiVersion: v2
name: dmq
description: A cluster of dmq, a broker that speaks Kafka's protocol
type: application
# Both are the version of dmq; tools/maintenance/release checks that.
version: 0.8.0
appVersion: "0.8.0"
kubeVersion: ">=1.25.0-0"
