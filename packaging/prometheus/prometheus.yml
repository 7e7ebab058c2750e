# Scrapes a dmq cluster. Each node is a target; the job has the name that the alerts expect.
global:
  scrape_interval: 15s
rule_files:
  - dmq-alerts.yml
scrape_configs:
  - job_name: dmq
    static_configs:
      - targets: ["127.0.0.1:9092"]
    # For a secured cluster. The user needs a permission: dmq acl add prometheus describe cluster
    #
    # A listener with SCRAM or PLAIN:
    # basic_auth:
    #   username: prometheus
    #   password_file: /etc/prometheus/dmq-password
    #
    # A listener with OAUTHBEARER, in place of basic_auth:
    # oauth2:
    #   client_id: prometheus
    #   client_secret_file: /etc/prometheus/dmq-secret
    #   token_url: https://issuer.example/token
    #
    # A listener with TLS; the last two lines only if it asks for client certificates:
    # scheme: https
    # tls_config:
    #   ca_file: /etc/prometheus/dmq-ca.pem
    #   cert_file: /etc/prometheus/dmq-client.pem
    #   key_file: /etc/prometheus/dmq-client.pem
