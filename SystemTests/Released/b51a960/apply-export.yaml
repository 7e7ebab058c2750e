version: 1
settings:
  log.cleanup.policy: "delete,compact"
  log.retention.ms: 259200000
  min.insync.replicas: 2
topics:
  - name: "007"
    partitions: 1
    replicas: 1
    settings:
      retention.ms: -1
  - name: dlq.jobs
    partitions: 1
    replicas: 1
    settings:
      cleanup.policy: delete
      dmq.queue.owner: jobs
      errors.deadletterqueue.group.enable: true
      max.message.bytes: 33554432
      retention.bytes: -1
      retention.ms: 1209600000
  - name: dlq.mailers
    partitions: 1
    replicas: 1
    settings:
      cleanup.policy: delete
      dmq.queue.owner: mailers
      errors.deadletterqueue.group.enable: true
      max.message.bytes: 33554432
      retention.bytes: -1
      retention.ms: 1209600000
  - name: jobs
    partitions: 2
    replicas: 1
    settings:
      cleanup.policy: delete
      dmq.queue.owner: jobs
      retention.bytes: -1
      retention.ms: 1209600000
  - name: mails
    partitions: 1
    replicas: 1
  - name: orders
    partitions: 3
    replicas: 1
    settings:
      cleanup.policy: delete
      dmq.protected: true
      min.cleanable.dirty.ratio: "0.25"
      retention.ms: 2592000000
      segment.bytes: 67108864
users:
  - name: ann
    password: {env: PASSWORD_ANN}
    mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]
    iterations: 8192
  - name: billing-eu
    password: {env: PASSWORD_BILLING_EU}
    mechanisms: [SCRAM-SHA-512]
acls:
  - user: "*"
    resource: group:*
    host: "192.0.2.1"
    deny: true
    operations: [all]
  - user: "CN=billing, O=shop"
    resource: cluster
    operations: [alter]
  - user: ann
    resource: group:a*
    literal: true
    operations: [read]
  - user: ann
    resource: topic:ord*
    operations: [describeconfigs, read]
quotas:
  - ip: "192.0.2.1"
    connection_creation_rate: 5
  - user-defaults: true
    consumer_byte_rate: 20000000
  - user: ann
    client: importer
    producer_byte_rate: 1000000
    request_percentage: 12.5
queues:
  - name: jobs
    topic: jobs
    lock: 2m
    attempts: 5
    backoff: 5s
    batch: 1
    delay: 0ms
    ordered: true
    dead-letters: dlq.jobs
    settings:
      dmq.share.retry.backoff.max.ms: 60000
  - name: mailers
    topic: mails
    lock: 5m
    attempts: 3
    backoff: 5s
    batch: 1
    delay: 0ms
    ordered: false
    dead-letters: dlq.mailers
