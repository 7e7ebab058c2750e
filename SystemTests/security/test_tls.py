"""Real clients and curl over TLS."""

import contextlib
import json
import socket
import ssl
from functools import partial

import pytest

from harness import AUTHORIZER, PLAIN_ADMIN, listener, make_certificates, stores
from scripts.waiting import wait_for

CLIENTS = ["kcat", "confluent-kafka", "kafka-python", "aiokafka"]


@pytest.fixture
def certificates(system):
    """A folder with certificates for a broker at 127.0.0.1. Its subfolder `foreign` has another CA."""
    folder = system.new_path("certificates")
    make_certificates(system, folder)
    make_certificates(system, folder / "foreign")
    return folder


@pytest.fixture
def curl(system, certificates):
    command = ["curl", "--silent", "--show-error", "--max-time", 30, "--cacert", certificates / "ca.pem"]
    return lambda *arguments: system.run(*command, *arguments).output


def test_all_clients_of_the_script_are_run(system):
    assert system.script("tls.py", "--list").split() == CLIENTS


@pytest.mark.parametrize("protocol", ["SSL", "SASL_SSL"])
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.seconds(10)
def test_a_client_is_served_and_reports_an_invalid_certificate(system, certificates, client, protocol):
    mechanisms = {
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "listener.name.clients.oauthbearer.sasl.jaas.config": (
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
            'unsecuredValidatorAllowableClockSkewMs="3000";'
        ),
    }
    broker = system.broker({**listener(protocol), **mechanisms, **PLAIN_ADMIN, **stores(certificates)})
    system.script("tls.py", client, protocol, "--bootstrap", broker.address, "--ca", certificates / "ca.pem")
    assert broker.stop() == 0


@pytest.mark.seconds(20)
def test_all_clients_report_an_expired_certificate(system, certificates):
    system.script("tls.py", "--expired", system.dmq, certificates)


def test_rest_health_and_metrics_are_served_on_the_same_listener(system, certificates, curl):
    broker = system.broker({"listeners": "SSL://127.0.0.1:0", **stores(certificates)})
    base = f"https://{broker.address}"
    # Two requests on one connection.
    assert curl(f"{base}/health/live", f"{base}/health/live").count('"status"') == 2
    assert len(curl(f"{base}/metrics")) > 5_000
    assert '"numPartitions":1' in curl("--data", '{"topicName":"long"}', f"{base}/api/v1/metadata/topics")
    # A request and a response of many TLS records.
    value, body = "x" * 300_000, system.new_path("body.json")
    body.write_text(json.dumps({"value": value}))
    partition = f"{base}/api/v1/storage/topics/long/partitions/0"
    assert "offset" in curl(
        "--header", "Content-Type: application/json", "--data-binary", f"@{body}", partition
    )
    assert value in curl(partition)
    assert broker.stop() == 0


def test_connections_that_stay_open_after_their_http_response_are_limited(system, certificates):
    limits = {"max.connections": "5", "dmq.http.max.connections": "3"}
    broker = system.broker({"listeners": "SSL://127.0.0.1:0", **limits, **stores(certificates)})
    host, port = broker.address.split(":")
    context = ssl.create_default_context(cafile=certificates / "ca.pem")
    with contextlib.ExitStack() as kept:
        # Spare connections serve those beyond the limit, so only the log shows that it is reached.
        for _ in range(15):
            plain = kept.enter_context(socket.create_connection((host, int(port)), timeout=30))
            client = kept.enter_context(context.wrap_socket(plain, server_hostname=host))
            client.sendall(b"GET /health/live HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            assert b"".join(iter(partial(client.recv, 1000), b"")).startswith(b"HTTP/1.1 200")
        wait_for("a refusal", lambda: "limit=5 setting=max.connections" in broker.log.read_text())
    assert broker.stop() == 0


def test_the_certificate_of_a_client_is_its_identity_also_over_rest(system, certificates, curl):
    identities = {
        "listeners": "SSL://127.0.0.1:0",
        "ssl.client.auth": "required",
        "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/L",
        "super.users": "User:client;User:127.0.0.1",
    }
    broker = system.broker({**identities, **AUTHORIZER, **stores(certificates)})

    def create(topic):
        options = ["-b", broker.address, "--command-config", certificates / "client.properties"]
        return system.run(system.dmq, "topic", "create", topic, *options).output

    def topics():
        return curl("--cert", certificates / "client.pem", f"https://{broker.address}/api/v1/metadata/topics")

    assert create("first") == "topic first made with 1 partition\n"
    assert "first" in topics()
    # The same CA issues a certificate for another user, without permissions.
    make_certificates(system, certificates, "--user", "Bob")
    assert "AUTHORIZATION_FAILED" in create("second")
    assert "first" not in topics()
    assert broker.stop() == 0


def test_a_certificate_without_a_principal_is_refused_and_is_no_client(system, certificates):
    rules = {"ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=(ann|127.*)$/$1/"}
    broker = system.broker({"listeners": "SSL://127.0.0.1:0", **rules, **stores(certificates)})
    options = ["-b", broker.address, "--command-config", certificates / "client.properties"]

    def is_refused():
        assert system.run(system.dmq, "topic", "list", "--timeout", "500ms", *options).status == 1
        return "no principal for a certificate" in broker.log.read_text()

    wait_for("the refusal", is_refused)
    make_certificates(system, certificates, "--user", "ann")
    listed = system.run(system.dmq, "client", "list", "--since-start", "--by", "user", *options).output
    assert "ann" in listed and "ANONYMOUS" not in listed
    assert broker.stop() == 0


@pytest.mark.seconds(10)
def test_certificates_are_replaced_under_load_without_a_failed_request(system):
    system.scenario("rotation.py")


def test_kernel_tls_is_not_used_where_the_kernel_offers_it(system):
    system.scenario("host.py", "kernel-tls")
