apiVersion: v2
name: dmq
description: A cluster of dmq, a broker that speaks Kafka's protocol
type: application
version: 0.1.0
kubeVersion: ">=1.25.0-0"
