"""What commands say about wrong protocols, missing permissions and wrong options, and their dry runs."""

import json
import socketserver
import threading

import confluent_kafka
import pytest

from clusters import http
from harness import AUTHORIZER, listener, make_certificates, stores
from scripts.waiting import wait_for

USERS = {
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.clients.plain.sasl.jaas.config": (
        "org.apache.kafka.common.security.plain.PlainLoginModule required"
        ' user_admin="secret" user_bob="secret";'
    ),
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}


def properties(protocol="SASL_PLAINTEXT", user="admin"):
    return {
        "security.protocol": protocol,
        "sasl.mechanism": "PLAIN",
        "sasl.username": user,
        "sasl.password": "secret",
    }


def options(address, values):
    return ["-b", address, *(word for pair in values.items() for word in ("-X", "=".join(pair)))]


def wait_for_first_line(system, text, address, values):
    """The command retries until its time-out, so that is short, and a slow machine gets further attempts."""
    command = [system.dmq, "cluster", "health", "--timeout", "1500ms", *options(address, values)]
    said = wait_for(text, lambda: text in (found := system.run(*command)).output.splitlines()[0] and found)
    assert said.status == 1


@pytest.mark.parametrize(
    ("served", "spoken", "hint"),
    [
        ("SSL", "PLAINTEXT", "may require TLS: set security.protocol=SSL or SASL_SSL"),
        ("SASL_SSL", "SASL_PLAINTEXT", "may require TLS"),
        ("PLAINTEXT", "SSL", "may not use TLS: set security.protocol=PLAINTEXT"),
        ("SASL_PLAINTEXT", "PLAINTEXT", "may require a login: set security.protocol=SASL_PLAINTEXT"),
        ("SASL_SSL", "SSL", "may require a login: set security.protocol=SASL_SSL"),
        ("SSL", "SASL_SSL", "does not use SASL; set security.protocol=SSL"),
        ("PLAINTEXT", "SASL_PLAINTEXT", "does not use SASL; set security.protocol=PLAINTEXT"),
    ],
)
def test_a_wrong_protocol_is_named_with_the_setting(system, served, spoken, hint):
    folder = system.new_path("certificates")
    make_certificates(system, folder)
    broker = system.broker({**listener(served), **USERS, **stores(folder)})
    values = {**properties(spoken), "ssl.truststore.location": f"{folder}/ca.pem"}
    wait_for_first_line(system, hint, broker.address, values)
    status, page = http(broker.address, "/api/v1/overview")
    if served.endswith("SSL"):
        assert (status, page["message"]) == (400, "This listener requires TLS.")
        assert "https://" in page["hint"]
    elif served == "SASL_PLAINTEXT":
        assert status == 401
        assert "user" in page["hint"]


@pytest.mark.parametrize(
    ("reply", "hint"),
    [(b"HTTP/1.1 400 Bad Request\r\n\r\n", "a web server"), (b"\x15\x03\x03\x00\x02\x02\x50", "require TLS")],
    ids=["http", "tls-alert"],
)
def test_other_servers_are_recognized_by_their_replies(system, reply, hint):
    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            self.request.recv(4096)
            self.request.sendall(reply)

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        wait_for_first_line(system, hint, f"127.0.0.1:{server.server_address[1]}", {})
        server.shutdown()


class Secured:
    def __init__(self, system):
        self.system = system
        secrets = {"super.users": "User:admin", "delegation.token.secret.key": "secret"}
        self.address = system.broker({**listener("SASL_PLAINTEXT"), **USERS, **AUTHORIZER, **secrets}).address
        self.dmq("topic create events -p 1")

    def dmq(self, words, user="admin", status=0):
        command = [self.system.dmq, *words.split(), *options(self.address, properties(user=user))]
        finished = self.system.run("sh", "-c", 'echo secret | "$@"', "sh", *command)
        assert finished.status == status
        return finished.output


@pytest.mark.seconds(4)
def test_denials_name_user_operation_and_resource(system):
    broker = Secured(system)
    status, page = http(broker.address, "/api/v1/overview", user="bob")
    assert (status, page["message"]) == (403, "User:bob lacks the permission Describe on the cluster.")
    assert "dmq acl add" in page["hint"]
    health = broker.dmq("cluster health", "bob", 1)
    verdict = f"unknown: {page['message'][:-1]}; {page['hint'][:-1]}".lower()
    assert health.lower().splitlines() == [verdict, "next steps: dmq runbook not-authorized"]
    assert json.loads(broker.dmq("cluster health --json", "bob", 1))["healthy"] is False
    broker.dmq("cluster info", "bob")

    broker.dmq("produce events")
    broker.dmq("acl add bob describe topic:events")
    for words, permission in {
        "topic create other": "Create on topic other",
        "topic describe other": "Describe on topic other",
        "topic delete events": "Delete on topic events",
        "topic alter events -p 2": "Alter on topic events",
        "config set --topic events retention.ms=1": "AlterConfigs on topic events",
        "produce events": "Write on any topic",
        "produce events --no-idempotence": "Write on the topic of records to events-0",
        "consume events --exit": "Read on the topic of events-0",
        "group describe readers": "Describe on group readers",
        "transactions describe writer": "Describe on transactional ID writer",
        "log-dirs": "Describe on the cluster",
        "quota list": "DescribeConfigs on the cluster",
        "broker unregister 5": "Alter on the cluster",
    }.items():
        assert f"User:bob lacks the permission {permission}" in broker.dmq(words, "bob", 1)


@pytest.mark.seconds(5)
def test_dry_runs_show_the_change_and_do_not_make_it(system):
    broker = Secured(system)
    broker.dmq("group reset-offsets readers -t events --to-earliest --execute")
    broker.dmq("user add carol --password-file /dev/stdin")
    token = json.loads(broker.dmq("token create --json"))["id"]
    producer = confluent_kafka.Producer(
        {
            "bootstrap.servers": broker.address,
            "transactional.id": "writer",
            "transaction.timeout.ms": 600_000,
            **properties(),
        }
    )
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("events", b"open")
    assert producer.flush(120) == 0

    def state():
        views = (
            "topic describe events --offsets",
            "user list",
            "token list",
            "cluster features",
            "cluster info",
        )
        offsets = json.loads(broker.dmq("group describe readers --json"))["offsets"]
        return [broker.dmq(view) for view in views], [one["lag"] for one in offsets]

    before = state()
    for words in (
        "topic delete events",
        "group delete readers",
        "group delete-offsets readers -t events",
        "user remove carol",
        f"token expire {token}",
        "broker unregister 1",
        "transactions abort -t events:0 --start-offset 0",
    ):
        assert " would be " in broker.dmq(words + " --dry-run")
    broker.dmq("group reset-offsets readers --to-latest --execute --dry-run")
    assert json.loads(broker.dmq("topic delete events --dry-run --json"))["deleted"] is False
    lines = broker.dmq("cluster features --set transaction.version=0 --downgrade --dry-run --json")
    changed = [one for one in map(json.loads, lines.splitlines()) if one["level"] != one["newLevel"]]
    assert [(one["name"], one["newLevel"]) for one in changed] == [("transaction.version", 0)]
    for words in ("topic delete no", "group delete no", "broker unregister 7", "cluster remove-controller 1"):
        broker.dmq(words + " --dry-run", status=1)
    assert state() == before


def test_a_file_after_config_gets_a_hint_in_topic_commands(system):
    broker = Secured(system)
    for words in ("topic list", "topic create other"):
        assert "--command-config FILE" in broker.dmq(words + " --config client.properties", status=2)
