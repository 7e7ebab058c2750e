"""`dmq apply`: plans, exports, deletions, wrong files, interrupted runs, and the run at a node's start."""

import json
import re
import subprocess

import pytest

from clusters import Cluster
from commands import SAVED_FORMS, dmq
from harness import AUTHORIZER, PLAIN_ADMIN, ROOT, Broker
from kafka_installation import KafkaInstallation
from relays import Relay
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually

OPEN = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin;User:app-node"}
SMALL = {"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"}
PASSWORDS = {"PASSWORD_ANN": "one", "PASSWORD_A_B": "two", "PASSWORD_A_B_2": "3", "PASSWORD_____X": "4"}
NOTHING = "nothing to change\n"
COMMON = r"""
settings:
  log.retention.ms: 3d
  log.cleaner.io.max.bytes.per.second: 102400000
  log.cleanup.policy: delete, compact
topics:
  - name: orders
    partitions: 3
    replicas: 1
    settings: &usual
      retention.ms: 7d
      segment.bytes: 64MiB
      cleanup.policy: [delete, compact]
      min.cleanable.dirty.ratio: .250
      preallocate: False
      max.compaction.lag.ms: 9223372036854775807
  - {name: "007", settings: {<<: *usual, retention.ms: -1}}
  - name: "null"
users:
  - {name: ann, iterations: 8192}
  - {name: a-b, mechanisms: SCRAM-SHA-512}
  - {name: a.b, password: {env: PASSWORD_A_B_2}}
  - name: "#: \"x"
acls:
  - {user: ann, resource: topic:ord*, operations: [read, describe-configs]}
  - {user: "*", resource: "group:*", operations: all, deny: true, host: 192.0.2.1}
  - {user: "User:CN=a, O=b: c", resource: cluster, operations: [alter]}
  - {user: "\e[31m\n- user: \u00e9\u2028", resource: "group:a*", literal: true, operations: read}
quotas:
  - {user: ann, client: "no", producer_byte_rate: 1MB, request_percentage: 12.5}
  - {client-defaults: true, consumer_byte_rate: 2000}
  - {ip: 192.0.2.1, connection_creation_rate: 5}
"""
QUEUES = """
queues:
  - {name: jobs, lock: 2m, ordered: true, partitions: 2, settings: {dmq.share.retry.backoff.max.ms: 1m}}
  - {name: mailers, topic: "null", attempts: 3}
"""
STRIMZI = """
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata: {name: resource, labels: {strimzi.io/cluster: shop}}
spec: {topicName: app_Events, partitions: 2, config: {retention.ms: 7200000}}
---
apiVersion: v1
kind: List
items:
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaTopic
    metadata: {name: app-foreign, annotations: {strimzi.io/managed: "false"}}
    spec: {partitions: 9}
  - {apiVersion: kafka.strimzi.io/v1, kind: KafkaConnect, metadata: {name: connect}}
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {name: reader}
    spec:
      authentication: {type: tls}
      authorization:
        type: simple
        acls:
          - {resource: {type: transactionalId, name: t, patternType: prefix}, operations: [Write]}
          - {resource: {type: cluster}, operation: IdempotentWrite, type: deny}
      quotas: {consumerByteRate: 1024}
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {name: writer}
    spec:
      authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: s, key: k}}}}
"""


def apply(system, address, text, options="", status=0, **variables):
    data = text if isinstance(text, bytes) else text.encode()
    return dmq(system, f"apply - -b {address} {options}", data, status, **(PASSWORDS | variables))


def export(system, address):
    return dmq(system, f"apply --export -b {address}")


def with_logins(system):
    """A broker whose second listener needs a login, and the administrator's options."""
    settings = {
        "listeners": "OPEN://127.0.0.1:0,CLIENTS://127.0.0.1:0",
        "listener.security.protocol.map": "OPEN:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    }
    return system.broker(OPEN | SMALL | PLAIN_ADMIN | settings), login("admin", "secret", "PLAIN")


def login(user, password, mechanism="SCRAM-SHA-256"):
    return (
        f"-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism={mechanism} -X user={user} -X pass={password}"
    )


def check_round_trip(system, first, second, text):
    empty = export(system, first)
    assert "create topic orders: 3 partitions" in apply(system, first, text, "--dry-run", status=3)
    assert export(system, first) == empty
    assert "\x1b" not in apply(system, first, text)
    assert NOTHING in apply(system, first, text, "--dry-run")
    exported = export(system, first)
    for part in ("retention.ms: 604800000", 'name: "007"', "iterations: 8192", "literal: true", "12.5"):
        assert part in exported
    assert NOTHING in apply(system, first, exported, "--dry-run", **dict.fromkeys(PASSWORDS, ""))
    apply(system, second, exported)
    assert export(system, second) == exported
    changed = text.replace("partitions: 3", "partitions: 4").replace("7d", "null").replace("1MB", "2MB")
    assert "partitions 3 -> 4, retention.ms 604800000 -> (default)" in apply(
        system, second, changed, "--yes"
    )
    assert NOTHING in apply(system, second, changed)
    assert "delete topic orders" in apply(system, second, "topics: [{name: other}]", "--prune o --yes")
    assert "name: orders" not in export(system, second)
    return exported


def test_an_export_makes_an_equal_cluster(system):
    first, second = (system.broker(OPEN | SMALL).address for _ in range(2))
    exported = check_round_trip(system, first, second, COMMON + QUEUES)
    assert "lock: 2m" in exported and "dmq.share.retry.backoff.max.ms: 60000" in exported
    dmq(system, f"queue create jobs --lock 2m --ordered -p 2 -b {(third := system.broker(SMALL).address)}")
    assert NOTHING in apply(system, third, "queues: [{name: jobs, lock: 120s, ordered: yes, retention: 2w}]")
    changed = apply(system, third, "queues: [{name: jobs, ordered: false, retention: 20d}]")
    assert "retention.ms 1209600000 -> 1728000000" in changed and "order.enable true -> false\n" in changed
    manual = re.search("```yaml\n(.*?)```", (ROOT / "docs/reference/apply.md").read_text(), re.DOTALL)
    assert "create queue shop-mails" in apply(system, first, manual[1], BILLING_PASSWORD="x")


@pytest.mark.release
@pytest.mark.kafka
@pytest.mark.seconds(60)
def test_an_export_of_kafka_makes_an_equal_kafka(request, system):
    if not request.config.option.kafka:
        pytest.skip("needs --kafka")

    def start():
        address, controller = (f"127.0.0.1:{free_port()}" for _ in range(2))
        settings = {
            "node.id": 1,
            "process.roles": "broker,controller",
            "listeners": f"PLAINTEXT://{address},CONTROLLER://{controller}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{controller}",
            "log.dirs": system.new_path("kafka"),
        }
        KafkaInstallation(system, request.config.option.kafka).start_node(OPEN | settings)
        return address

    first = start()
    check_round_trip(system, first, start(), COMMON)
    apply(system, first, "settings: {plug.in.key: {env: KEY}}", KEY="hidden")
    exported = export(system, first)
    assert "plug.in.key: {env: SETTING_PLUG_IN_KEY}" in exported
    assert "plug.in.key cannot be compared" in apply(
        system, first, exported, "--dry-run", SETTING_PLUG_IN_KEY="x"
    )
    assert "line 3: queues need dmq" in apply(system, first, QUEUES, status=1)
    assert "line 1: topic a: " in apply(system, first, "topics: [{name: a, replicas: 2}]", status=1)


def test_saved_forms_give_the_same_plan_and_wrong_files_change_nothing(system):
    address = system.broker(OPEN | SMALL).address
    settings = "-c dmq.protected=true -c retention.ms=1d -c cleanup.policy=delete"
    dmq(system, f"topic create wide kept -p 2 {settings} -b {address}")
    before = export(system, address)
    plan = apply(system, address, COMMON, "--dry-run", status=3)
    # The last form has lines with only a tab, which YAML forbids.
    for save in SAVED_FORMS[:-1]:
        assert apply(system, address, save(COMMON), "--dry-run", status=3) == plan
    good = "settings: {log.retention.ms: 1d}\ntopics:\n  - name: fine\n"
    bomb = "x-0: &a0 [a, a]\n" + "".join(f"x-{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(29))
    topic = "---" + STRIMZI.partition("---")[0]
    for rest, status, message in [
        (
            "  - {name: a, partition: 2}",
            2,
            'line 4: the key "partition" is not known; did you mean partitions?',
        ),
        ("  - {name: a, partitions: two}", 2, "line 4: partitions cannot be"),
        ("  - name: fine", 2, "line 4: topic fine is already defined in the standard input, line 3"),
        ("  - name: a.b\n  - name: a_b", 2, "line 5: a topic like a_b"),
        ("\t- name: a", 2, "indent with spaces"),
        ("topics: []", 2, 'line 4: "topics" is already set in line 2'),
        ("    settings:\n      retention.ms:", 2, "line 5: retention.ms has no value"),
        ("users: [{name: a, password: hunter2}]", 2, "line 4: password must not be in the file"),
        ("users: [{name: a, password: {file: missing}}]", 2, "line 4: the file with the password cannot"),
        ("users: [{name: a-b}, {name: a.b}]", 2, "PASSWORD_A_B is already defined"),
        ("acls: [{user: a, resource: cluster, operations: reed}]", 2, "line 4: the operation cannot be"),
        ("acls: [{user: a, resource: cluster, operations: all, host: }]", 2, "line 4: host has no value"),
        ("queues: [{name: q, lock: soon}]", 2, "line 4: lock cannot be"),
        ("version: 2", 2, "line 4: this dmq reads only files of version 1"),
        ("x-a: " + "[" * 100_000, 2, "line 4: values are nested more than 32 levels"),
        (bomb, 2, "with their aliases, the values take more than 64 MiB"),
        ("#" * (16 << 20), 2, "has more than 16"),
        (topic.replace("KafkaTopic", "KafakTopic"), 2, 'Strimzi has no kind "KafakTopic"'),
        (topic.replace("app_Events", ""), 2, "topicName has no value"),
        ("---" + STRIMZI.replace("type: deny", "type: "), 2, "type has no value"),
        ("acls: [{user: a, resource: cluster, operations: all, host: 10.0.0.0/8}]", 1, "is a network"),
        ("users: [{name: bob}]", 1, "line 4: user bob has no password: the variable PASSWORD_BOB"),
        ("  - {name: wide, partitions: 1}", 1, "line 4: topic wide has 2 partitions"),
        ("  - {name: wide, replicas: 2}", 1, "line 4: topic wide: "),
        ("  - {name: a, replicas: 2}", 1, "line 4: topic a: "),
        ("  - name: a b", 1, "line 4: topic a b: "),
        ("    settings:\n      retention.ms: 1d\n      segment.byte: 1", 1, "line 6: topic fine: "),
        ("  - {name: kept, settings: {retention.ms: 1h}}", 1, "topic kept is protected"),
        ("quotas: [{user: a, producer_rate: 1}]", 1, "line 4: "),
        ("queues: [{name: q, retention: 1s}]", 1, "would delete a job before its last attempt"),
        ("queues: [{name: q, dead-letters: wide}]", 1, "line 4: topic wide takes no dead letters"),
    ]:
        output = apply(system, address, good + rest, status=status)
        assert message in output and "hunter2" not in output, output
    assert "is empty" in apply(system, address, "# nothing\n---\n", "--prune w", status=2)
    assert "empty prefix" in apply(system, address, good, "--prune=", status=2)
    assert "topic kept is protected" in apply(system, address, good, "--prune k", status=1)
    assert export(system, address) == before


def test_only_things_with_the_prefix_are_deleted(system):
    broker, _ = with_logins(system)
    address, secured = broker.addresses
    users = ["app-kept", "app-old", "app-me", "app-node", "other"]

    def definitions(names, settings):
        return json.dumps(
            {
                "topics": [{"name": name, "settings": settings} for name in names],
                "users": [{"name": name, "password": {"env": "PASSWORD_ANN"}} for name in names],
                "acls": [
                    {"user": name, "resource": resource, "operations": "all"}
                    for name in names
                    for resource in ("cluster", "topic:*", "group:*")
                ],
                "quotas": [{"user": name, "producer_byte_rate": 10**9} for name in names],
                "queues": [{"name": f"{name}-jobs"} for name in names],
            }
        )

    apply(system, address, definitions(users, {"retention.ms": -1}))
    dmq(system, f"produce app-old -b {address}", b"a\nb\n")
    before, less = export(system, address), definitions(users[:1], {})
    assert "app-kept keeps settings that the file does not have" in apply(system, address, less)
    lost = "topics: []\nusers:\nsettings: {log.retention.ms: null}"
    assert NOTHING in apply(system, address, lost, "--prune app- --prune _ --yes")
    options = f"--prune app- --prune _ {login('app-me', 'one')}"
    plan = apply(system, secured, less, f"{options} --dry-run", status=3)
    assert "delete topic app-old with 2 records" in plan and "dlq.app-old-jobs would be deleted" in plan
    assert '"records":2' in apply(system, secured, less, f"{options} --dry-run --json", status=3)
    assert "--yes" in apply(system, secured, less, options, status=1)
    assert export(system, address) == before
    apply(system, secured, less, f"{options} --yes")
    assert NOTHING in apply(system, secured, less, options)
    after = export(system, address)
    assert "app-old" not in after and after.count("other") == before.count("other")
    assert after.count("user: app-me") == 4 and "PASSWORD_APP_ME" in after and "PASSWORD_APP_NODE" in after
    assert after.count("retention.ms: -1") == 1 and "name: dlq.app-kept-jobs" in after
    assert "__consumer_offsets" in dmq(system, f"topic list --internal -b {address}")


def test_what_stays_beside_the_file_is_named_and_kept(system):
    address = system.broker(OPEN | SMALL).address
    access = "acls: [{{user: ann, resource: 'topic:{}', operations: read}}]"
    apply(system, address, access.format("*") + "\nqueues: [{name: shop-q, topic: app-foreign}]")
    assert "user ann keeps an ACL" in apply(system, address, access.format("one"), status=3)
    defaults = "settings: {log.retention.ms: 1s, message.max.bytes: 2MB}"
    assert "log.retention.ms differs from the file, and stays" in apply(
        system, address, defaults, "--only-create"
    )
    assert "message.max.bytes" in export(system, address) and "log.retention" not in export(system, address)
    others = STRIMZI + "---\nqueues: [{name: other}]\nquotas: [{user: a, x-why: b, producer_byte_rate: 1MB}]"
    refused = apply(system, address, others, "--prune shop-", status=1, PASSWORD_WRITER="x")
    assert "topic app-foreign would be deleted with queue shop-q" in refused


def test_passwords_are_compared_by_a_login_and_secrets_are_not_shown(system):
    broker, admin = with_logins(system)
    address, secured = broker.addresses
    folder = system.new_path("definitions")
    folder.mkdir()
    (folder / "ann.txt").write_text("first\r\n")
    (folder / "users.yml").write_text("users: [{name: ann, password: {file: ann.txt}}]")
    assert "create user ann" in dmq(system, f"apply {folder} -b {secured} {admin}")
    assert dmq(system, f"apply {folder} -b {secured} {admin}") == NOTHING
    (folder / "ann.txt").write_text("second")
    assert "cannot be compared" in dmq(system, f"apply {folder} -b {address}")
    assert "change user ann: password" in dmq(system, f"apply {folder} -b {secured} {admin}")
    dmq(system, f"topic list -b {secured} {login('ann', 'second')}")
    (folder / "ann.txt").write_text("third")
    dmq(system, f"apply {folder} -b {address} --reset-passwords")
    dmq(system, f"topic list -b {secured} {login('ann', 'third')}")
    (folder / "value").write_text("123456789\n")
    text = f"settings: {{log.retention.ms: {{file: {folder}/value}}}}"
    assert "log.retention.ms=(secret)\n" in apply(system, address, text)
    assert NOTHING in apply(system, address, text) and "123456789" in export(system, address)
    refused = apply(system, address, "settings: {ssl.key.password: hunter2}", status=2)
    assert "must not be in the file" in refused and "hunter2" not in refused


def test_resources_of_strimzi_are_read(system):
    address = system.broker(OPEN).address
    dmq(system, f"topic create app-foreign -p 1 -b {address}")
    assert "PASSWORD_WRITER is not set" in apply(system, address, STRIMZI, status=1)
    (system.folder / "s").mkdir()
    (system.folder / "s/k").write_text("secret")
    assert 'skipped: 1 "KafkaConnect"' in apply(system, address, STRIMZI, "--secrets . --prune app")
    same = """
        topics:
          - {name: app_Events, partitions: 2, settings: {retention.ms: 2h}}
          - {name: app-foreign, partitions: 1}
        users: [{name: writer, mechanisms: SCRAM-SHA-512}]
        acls:
          - {user: CN=reader, resource: transactional-id:t*, operations: write}
          - {user: CN=reader, resource: cluster, operations: idempotentwrite, deny: true}
        quotas: [{user: CN=reader, consumer_byte_rate: 1KiB}]
    """
    assert NOTHING in apply(system, address, same, "--prune app --prune CN --prune w")


class KillingRelay(Relay):
    """Kills the command when the broker has made one change, before the response."""

    # CreateTopics, DeleteTopics, CreateAcls, DeleteAcls, CreatePartitions, DeleteGroups,
    # IncrementalAlterConfigs, AlterClientQuotas, AlterUserScramCredentials and AlterShareGroupOffsets.
    CHANGES = frozenset({19, 20, 30, 31, 37, 42, 44, 49, 51, 91})
    VALIDATING = frozenset({19, 37, 44, 49})

    def __init__(self):
        super().__init__()
        self.victim = None
        self.cuts = []

    def respond(self, request, pass_on):
        key, victim = int.from_bytes(request[:2]), self.victim
        response = pass_on(request)

        if (
            victim
            and key in self.CHANGES
            and not (key in self.VALIDATING and self.only_validates(key, request))
        ):
            self.cuts.append(key)
            victim.kill()
        return response

    @staticmethod
    def only_validates(key, request):
        # The flag precedes the tagged fields, which take twelve bytes in CreateTopics and one otherwise.
        return request[-13 if key == 19 else -2] == 1


@pytest.mark.seconds(8)
def test_a_run_that_is_killed_after_each_change_gets_as_far_as_a_whole_one(system):
    old = """
        topics: [{name: orders, partitions: 1}, {name: old}]
        users: [{name: old, password: {env: PASSWORD_ANN}}]
        acls: [{user: old, resource: cluster, operations: [describe, alter]}]
        quotas: [{user: old, producer_byte_rate: 1MB}]
        queues: [{name: old-jobs}]
    """
    whole = system.broker(OPEN | SMALL).address
    apply(system, whole, old)
    apply(system, whole, COMMON + QUEUES, "--prune old --yes")
    with KillingRelay() as relay:
        listeners = {
            "listeners": f"PLAINTEXT://127.0.0.1:{relay.broker_port}",
            "advertised.listeners": f"PLAINTEXT://{relay.address}",
        }
        system.broker(OPEN | SMALL | listeners)
        apply(system, relay.address, old)
        variables = [f"{name}={value}" for name, value in PASSWORDS.items()]
        command = ["env", *variables, system.dmq, "apply", "-", "--prune=old", "--yes", "-b", relay.address]
        for _ in range(60):
            with subprocess.Popen(command, stdin=subprocess.PIPE) as run:
                relay.victim = run
                run.communicate((COMMON + QUEUES).encode(), PATIENCE_SECONDS)
            if run.returncode >= 0:
                break
        assert run.returncode == 0 and set(relay.cuts) == relay.CHANGES, str(relay.cuts)
        assert export(system, relay.address) == export(system, whole)
        assert dmq(system, f"queue list -b {relay.address}") == dmq(system, f"queue list -b {whole}")
        assert "GROUP_CONFIG" not in dmq(system, f"config list --group old-jobs --json -b {relay.address}")


@pytest.mark.seconds(8)
def test_three_nodes_start_with_the_same_list_and_replicas_are_changed(system, monkeypatch):
    monkeypatch.setenv("KAFKA_CREATE_TOPICS", "wide:2:3,other:1:1")
    cluster = Cluster(system)
    for node in cluster.nodes:
        eventually(lambda node=node: "definitions applied" in cluster.log(node))
    cluster.catch_up()
    apply(system, cluster.bootstrap, "topics: [{name: narrow, partitions: 2, replicas: 1}]")
    cluster.catch_up()
    text = """
        topics:
          - {name: wide, partitions: 2, replicas: 3}
          - {name: other, partitions: 1}
          - {name: narrow, partitions: 3, replicas: 2}
    """
    output = apply(system, cluster.bootstrap, text)
    assert "narrow: partitions 2 -> 3, replicas 1 -> 2\n1 change made" in output
    eventually(lambda: [len(one["replicas"]) for one in cluster.partitions("narrow")] == [2, 2, 2])
    cluster.catch_up()
    assert NOTHING in apply(system, cluster.bootstrap, text)


def test_a_start_creates_what_is_new_and_undoes_nothing(system):
    data, file, port = system.new_path("data"), system.new_path("apply.yaml"), free_port()
    address = f"127.0.0.1:{port}"
    # As in a container whose port is published under another number.
    listeners = [
        f"KAFKA_LISTENERS=PLAINTEXT://{address}",
        f"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:{free_port()}",
    ]

    def start(topics, awaited, *variables):
        command = ["env", f"DMQ_APPLY={file}", f"KAFKA_CREATE_TOPICS={topics}", *variables]
        broker = Broker(*system.start("broker", *command, system.dmq, "server", "--data-dir", data))
        eventually(lambda: awaited in broker.log.read_text())
        return broker

    queue = "queues: [{name: q, topic: filed}]"
    file.write_text("topics: [{name: filed, settings: {retention.ms: 1h}}, {name: dropped}]\n" + queue)
    topics = '"a:2:1:compact,delete, b:1:1:compact --config=segment.ms=1d,\nc"'
    broker = start(topics, "definitions applied", *listeners)
    exported = dmq(system, f"apply --export -b {address} --direct 1={address}")
    assert (
        '"compact,delete"' in exported
        and "segment.ms: 86400000" in exported
        and "is ignored" not in broker.log.read_text()
    )
    assert re.findall("name: (.*)", exported) == ["a", "b", "c", "dlq.q", "dropped", "filed", "q"]
    broker.stop()
    broker = start(topics, "applied at an earlier start", listeners[0])
    dmq(system, f"topic delete c dropped -b {address}")
    dmq(system, f"config set --topic filed retention.ms= -b {address}")
    broker.stop()
    broker = start(
        "c;many:1:3;a:5:1;x:y;d:1:1", "create topic d", listeners[0], "KAFKA_CREATE_TOPICS_SEPARATOR=;"
    )
    eventually(lambda: dmq(system, f"topic list -b {address}").split() == ["a", "b", "d", "dlq.q", "filed"])
    assert "is not NAME:PARTITIONS" in broker.log.read_text() and broker.stop() == 0
    file.write_text("topics: [{name: filed, partitions: 4, settings: {retention.ms: 1h}}]")
    broker = start("", "definitions applied", listeners[0])
    assert "filed differs from the file, and stays" in broker.log.read_text()
    assert "retention.ms: 3600000" not in export(system, address) and broker.stop() == 0
    file.write_text("topics: [")
    assert start("", "definitions not applied", listeners[0]).stop() == 0


def test_topics_are_checked_against_the_rules_of_their_own_file(system):
    address = system.broker().address

    def file(limit, partitions):
        rules = f'settings: {{dmq.topic.rules: "*:partitions=..{limit}", log.retention.ms: {limit}d}}\n'
        return rules + f"topics: [{{name: t{limit}, partitions: {partitions}}}]"

    apply(system, address, file(2, 2))
    before = export(system, address)
    for limit in (1, 3):
        assert f"line 2: topic t{limit}: " in apply(system, address, file(limit, limit + 1), status=1)
        assert export(system, address) == before
    assert "create topic t5" in apply(system, address, file(5, 5))
    assert apply(system, address, file(5, 5)) == NOTHING
