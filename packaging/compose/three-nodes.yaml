# Three nodes, of which one may fail:
#
#   docker compose --file packaging/compose/three-nodes.yaml up --wait
#
# Clients on this machine use 127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292, and other containers
# dmq1:19092,dmq2:19092,dmq3:19092. The console is at http://localhost:9092.
name: dmq-cluster

x-node: &node
  image: dmq
  # Only the first service builds the image.
  pull_policy: never
  restart: unless-stopped
  # Time to move leaders to other nodes and to close the logs.
  stop_grace_period: 1m

x-settings: &settings
  DMQ_CONTROLLER_QUORUM_VOTERS: 1@dmq1:19092,2@dmq2:19092,3@dmq3:19092
  DMQ_LISTENERS: CONTAINERS://:19092,HOST://:9092
  DMQ_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT
  # For commands such as `docker compose exec dmq1 dmq cluster health`.
  DMQ_BOOTSTRAP: dmq1:19092,dmq2:19092,dmq3:19092

services:
  dmq1:
    <<: *node
    build: {context: ../.., dockerfile: packaging/Dockerfile}
    # There are no passwords, so other machines get no access. The name localhost would also lead to IPv6.
    ports: ["127.0.0.1:9092:9092"]
    environment:
      <<: *settings
      DMQ_NODE_ID: 1
      DMQ_ADVERTISED_LISTENERS: CONTAINERS://dmq1:19092,HOST://127.0.0.1:9092
    volumes: ["data1:/var/lib/dmq"]
  dmq2:
    <<: *node
    ports: ["127.0.0.1:9192:9092"]
    environment:
      <<: *settings
      DMQ_NODE_ID: 2
      DMQ_ADVERTISED_LISTENERS: CONTAINERS://dmq2:19092,HOST://127.0.0.1:9192
    volumes: ["data2:/var/lib/dmq"]
  dmq3:
    <<: *node
    ports: ["127.0.0.1:9292:9092"]
    environment:
      <<: *settings
      DMQ_NODE_ID: 3
      DMQ_ADVERTISED_LISTENERS: CONTAINERS://dmq3:19092,HOST://127.0.0.1:9292
    volumes: ["data3:/var/lib/dmq"]

volumes:
  data1:
  data2:
  data3:
