# One node:
#
#   docker compose --file packaging/compose/one-node.yaml up --wait
#
# Clients on this machine use 127.0.0.1:9092, other containers dmq:19092. The console is at http://localhost:9092.
name: dmq
services:
  dmq:
    image: dmq
    build: {context: ../.., dockerfile: packaging/Dockerfile}
    restart: unless-stopped
    stop_grace_period: 1m
    # There are no passwords, so other machines get no access. The name localhost would also lead to IPv6.
    ports: ["127.0.0.1:9092:9092"]
    environment:
      DMQ_LISTENERS: CONTAINERS://:19092,HOST://:9092
      DMQ_ADVERTISED_LISTENERS: CONTAINERS://dmq:19092,HOST://127.0.0.1:9092
      DMQ_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,HOST:PLAINTEXT
    volumes: ["data:/var/lib/dmq"]
volumes:
  data:
