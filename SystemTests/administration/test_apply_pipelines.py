"""`dmq apply` without a person: damaged repositories, revoked access, limits, and the exit status."""

import json
import re
import shutil
import subprocess

import pytest

from clusters import Cluster
from commands import dmq
from harness import AUTHORIZER, PLAIN_ADMIN
from relays import Relay
from scripts.waiting import PATIENCE_SECONDS, eventually

OPEN = {
    **AUTHORIZER,
    "super.users": "User:ANONYMOUS;User:shop-node",
    "offsets.topic.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
}
REPOSITORY = {
    "orders.yaml": """\
topics:
  - name: shop-orders
    settings:
      cleanup.policy:
        - delete
      retention.ms: -1
  - name: shop-payments
queues:
  - name: shop-jobs
  - name: shop-mails
""",
    "access.yaml": """\
users:
  - name: shop-ann
  - name: shop-bob
acls:
  - user: shop-ann
    resource: topic:shop-*
    operations:
      - read
      - write
quotas:
  - user: shop-ann
    producer_byte_rate: 1MB
    consumer_byte_rate: 1MB
""",
    "web.yaml": """\
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: shop-web}
spec:
  authentication: {type: tls-external}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: shop-clicks}, operations: [Read]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata: {name: shop-clicks}
spec:
  config:
    retention.ms: -1
""",
}


@pytest.fixture(autouse=True)
def passwords(monkeypatch):
    for name in ("ANN", "BOB", "WEB", "NODE"):
        monkeypatch.setenv(f"PASSWORD_SHOP_{name}", "secret")


def apply(system, address, text, options="", status=0):
    return dmq(system, f"apply - -b {address} {options}", text.encode(), status)


def export(system, address):
    return dmq(system, f"apply --export -b {address}")


def resource(kind, name, spec=None, cluster="shop"):
    metadata = {"name": name, "labels": {"strimzi.io/cluster": cluster}}
    return {"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": metadata, "spec": spec or {}}


def user(name, login, *topics):
    acls = [{"resource": {"type": "topic", "name": topic}, "operations": ["Read"]} for topic in topics]
    spec = {"authentication": {"type": login}, "authorization": {"type": "simple", "acls": acls}}
    return resource("KafkaUser", name, spec)


def documents(*objects):
    return "\n---\n".join(map(json.dumps, objects))


def topics(prefix, count, partitions):
    return json.dumps({"topics": [{"name": f"{prefix}{n}", "partitions": partitions} for n in range(count)]})


@pytest.mark.seconds(10)
def test_no_cut_moved_or_removed_file_destroys_anything_without_consent(system):
    address = system.broker(OPEN).address
    folder = system.new_path("repository")
    folder.mkdir()
    for name, text in REPOSITORY.items():
        (folder / name).write_text(text)
    dmq(system, f"apply {folder} -b {address}")
    filled = ("shop-orders", "shop-payments", "shop-clicks", "shop-mails")
    for topic in filled:
        dmq(system, f"produce {topic} -b {address}", b"kept\n")
    whole = export(system, address)

    def run(path):
        command = [system.dmq, "apply", path, "--prune", "shop-", "--prune", "*", "-b", address]
        return subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, timeout=PATIENCE_SECONDS, check=False
        ).returncode

    def statuses_of_cuts(file, text, path):
        # The longest comes first, so that no run creates again what an earlier one has deleted.
        lines, statuses = text.splitlines(keepends=True), set()
        for count in reversed(range(len(lines))):
            file.write_text("".join(lines[:count]))
            statuses.add(run(path))
        assert export(system, address) == whole
        file.write_text(text)
        assert run(path) == 0
        return statuses

    saved = system.new_path("export.yaml")
    assert statuses_of_cuts(saved, whole, saved) == {2}
    for name, text in REPOSITORY.items():
        assert 1 in statuses_of_cuts(folder / name, text, folder)
        for place, status in (("team/kafka", 0), (".hidden", 1), ("../removed", 1)):
            (folder / place).mkdir(parents=True, exist_ok=True)
            (folder / name).rename(folder / place / name)
            assert run(folder) == status and export(system, address) == whole
            (folder / place / name).rename(folder / name)
    for topic in filled:
        assert "kept" in dmq(system, f"consume {topic} --exit -b {address}")


def test_an_export_may_be_edited_but_not_cut(system):
    address = system.broker().address
    assert "nothing to change" in apply(system, address, export(system, address))
    dmq(system, f"topic create orders -c retention.ms=604800001 -b {address}")
    dmq(system, f"produce orders -b {address}", b"a\n")
    whole = export(system, address)
    assert "is cut off" in apply(system, address, whole[: whole.index("604800001") + 4], "--yes", status=2)
    shorter = whole.replace("604800001", "0").replace("\n", "\r\n") + "x-note: edited\n"
    assert "--yes" in apply(system, address, shorter, status=1) and export(system, address) == whole
    assert "1 change made" in apply(system, address, shorter, "--yes")


def test_the_layouts_of_repositories_are_read_or_refused(system):
    address = system.broker().address
    folder = system.new_path("repository")
    (folder / "base/topics").mkdir(parents=True)
    (folder / "base/kustomization.yaml").write_text("resources: [topics/all.json]")
    template = {"apiVersion": "v1", "kind": "Template", "objects": [resource("KafkaTopic", "mails")]}
    (folder / "base/topics/all.json").write_text(json.dumps(template))
    assert "create topic mails" in dmq(system, f"apply {folder} -b {address}")
    (folder / "test").mkdir()
    (folder / "test/kustomization.yml").write_text("resources: [../base]")
    assert "kustomize build" in dmq(system, f"apply {folder} -b {address}", status=2)
    (folder / "base/loop").symlink_to(folder)
    assert "folders deep" in dmq(system, f"apply {folder} -b {address}", status=2)
    for text, message in [
        (documents(template | {"parameters": [{"name": "PREFIX"}]}), "oc process"),
        (documents({"apiVersion": "v1", "kind": "ConfigMap"}), "define nothing; objects of other kinds"),
        ("version: 1\ntopics: []\nusers:\n", "define nothing"),
        (
            documents(resource("KafkaTopic", "a"), resource("KafkaUser", "b", cluster="test")),
            'strimzi.io/cluster is "test", but "shop"',
        ),
    ]:
        assert message in apply(system, address, text, status=2)


def test_access_that_the_files_take_away_goes(system):
    address = system.broker(OPEN).address
    kept, web = user("shop-mail", "tls", "mails"), user("shop-web", "scram-sha-512", "cards")
    web["spec"]["quotas"] = {"producerByteRate": 1234}
    for before, after, gone in [
        (documents(web), documents(user("shop-web", "scram-sha-512")), ["topic:cards", "1234"]),
        (documents(web), documents(user("shop-web", "tls", "cards")), [": shop-web"]),
        (documents(kept, user("shop-old", "tls", "orders")), documents(kept), ["CN=shop-old", "shop-web"]),
        ("users: [{name: shop-ann}]", "users: []\nacls: []", ["shop-"]),
    ]:
        apply(system, address, before)
        whole = export(system, address)
        apply(system, address, after, "--prune shop- --dry-run", status=3)
        assert "--yes" in apply(system, address, after, "--prune shop-", status=1)
        assert export(system, address) == whole and all(part in whole for part in gone)
        apply(system, address, after, "--prune shop- --yes")
        assert not [part for part in gone if part in export(system, address)]


def test_changes_by_hand_give_status_3_among_many_notes(system):
    address = system.broker(OPEN).address
    others = [{"apiVersion": "v1", "kind": f"Kind{number}"} for number in range(25)]
    users = [user(f"user{number}", "tls") for number in range(25)]
    text = documents(*others, *users, user("viewer", "tls", "orders"), resource("KafkaTopic", "orders"))
    apply(system, address, text)
    for change, message in [
        ("acl add CN=viewer write topic:*", "user CN=viewer keeps an ACL"),
        ("quota set --user CN=viewer producer_byte_rate=1MB", "keeps quotas"),
        ("config set --topic orders segment.ms=1d", "topic orders keeps settings"),
    ]:
        dmq(system, f"{change} -b {address}")
        for options in ("--dry-run", ""):
            output = apply(system, address, text, options, status=3)
            assert message in output and "1 difference left" in output
        apply(system, address, text, "--prune * --yes")
    assert "nothing to change" in apply(system, address, text, "--dry-run")


def test_a_star_prunes_the_whole_cluster(system):
    address = system.broker(OPEN).address
    kept = "topics: [{name: kept}]\nusers: []\nquotas: []\nacls: []"
    old = """
        topics: [{name: kept}, {name: old}, {name: team-old}]
        users: [{name: shop-ann}, {name: shop-node}]
        acls: [{user: old, resource: cluster, operations: all}]
        quotas: [{user-defaults: true, producer_byte_rate: 1GB}]
    """
    apply(system, address, old)
    output = apply(system, address, kept, "--prune team-* --yes")
    assert "delete topic team-old" in output and "1 change made" in output
    assert "4 changes made" in apply(system, address, kept, "--prune * --yes")
    assert re.findall("(?:name|user.*): (.*)", export(system, address)) == ["kept", "shop-node"]


def test_a_dry_run_needs_no_passwords(system):
    address = system.broker().address
    text = "users: [{name: a}, {name: b, password: {file: none}}]\n---\n"
    text += documents(user("c", "scram-sha-512"))
    output = apply(system, address, text, "--dry-run --secrets nowhere", status=3)
    assert all(f"create user {name}" in output for name in "abc")
    assert "no password" in apply(system, address, "users: [{name: a}]", status=1)


class HidingRelay(Relay):
    """Describes `super.users` as Kafka does: as a sensitive setting without a value."""

    def respond(self, request, pass_on):
        value = OPEN["super.users"].encode()
        # The value, isReadOnly, the source and isSensitive follow the name.
        entry = b"(\x0csuper\\.users)" + re.escape(bytes([len(value) + 1]) + value) + b"(..)\x00"
        return re.sub(entry, lambda found: found[1] + b"\x00" + found[2] + b"\x01", pass_on(request))


def test_no_user_is_pruned_while_the_brokers_hide_their_super_users(system):
    with HidingRelay() as relay:
        listeners = {
            "listeners": f"PLAINTEXT://127.0.0.1:{relay.broker_port}",
            "advertised.listeners": f"PLAINTEXT://{relay.address}",
        }
        system.broker(OPEN | listeners)
        apply(system, relay.address, "users: [{name: shop-ann}, {name: shop-node}]")
        output = apply(system, relay.address, "users: [{name: shop-ann}]", "--prune shop- --yes", status=3)
        assert "user shop-node stays, because the brokers hide super.users" in output
        assert "shop-node" in export(system, relay.address)


def test_a_topic_that_cannot_be_described_does_not_count_as_created(system):
    settings = {
        "listeners": "OPEN://127.0.0.1:0,CLIENTS://127.0.0.1:0",
        "listener.security.protocol.map": "OPEN:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
    }
    address, secured = system.broker(OPEN | PLAIN_ADMIN | settings).addresses
    access = "acls: [{user: admin, resource: cluster, operations: create}]"
    apply(system, address, "topics: [{name: a}]\n" + access)
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X user=admin -X pass=secret"
    refused = apply(system, secured, "topics: [{name: a, partitions: 5}, {name: b}]", login, status=1)
    assert "topic a: it exists, and cannot be compared without the permission to describe it" in refused
    assert "name: b" not in export(system, address)


@pytest.mark.seconds(5)
def test_a_run_waits_for_its_quota_of_mutations(system):
    address = system.broker({"controller.quota.window.num": "2"}).address
    dmq(system, f"quota set --client pipeline controller_mutation_rate=10 -b {address}")
    options = "--client-id pipeline --prune t --yes"
    assert "7 changes made" in apply(system, address, topics("t", 7, 4), options)
    assert "7 changes made" in apply(system, address, topics("t", 3, 6), options)
    assert re.findall("partitions: (.*)", export(system, address)) == ["6"] * 3


def test_the_limit_of_partitions_holds_for_the_whole_plan(system):
    address = system.broker({"dmq.broker.partitions.max": "1500"}).address
    dmq(system, f"topic create old -p 2 -b {address}")
    before = export(system, address)
    growing = "topics: [{name: old, partitions: 900}, {name: new, partitions: 601}]"
    for text, needed in ((topics("t", 2, 900), 1800), (growing, 1499)):
        for options in ("--dry-run", ""):
            refused = apply(system, address, text, options, status=1)
            assert f"adds {needed} replicas of partitions, and the brokers have room for 1498" in refused
    assert export(system, address) == before
    apply(system, address, growing.replace("601", "600"), "--dry-run", status=3)
    raised = "settings: {dmq.broker.partitions.max: 2000}\n---\n" + topics("t", 1, 1800)
    apply(system, address, raised, "--dry-run", status=3)


@pytest.mark.seconds(8)
def test_neither_a_new_volume_nor_an_edited_file_undoes_a_removal(system, monkeypatch):
    file = system.new_path("apply.yaml")
    text = """
        users: [{name: shop-ann}]
        acls: [{user: shop-ann, resource: "topic:orders", operations: read}]
        topics: [{name: orders}, {name: retired}]
    """
    file.write_text(text)
    monkeypatch.setenv("DMQ_APPLY", str(file))
    monkeypatch.setenv("KAFKA_CREATE_TOPICS", "listed:1:1")
    cluster = Cluster(system, OPEN)
    for node in cluster.nodes:
        eventually(lambda node=node: "definitions applied" in cluster.log(node))
    cluster.catch_up()
    apply(system, cluster.bootstrap, "topics: [{name: orders}]\nusers: []\nacls: []", "--prune * --yes")

    def names_after_a_start():
        count = cluster.log(3).count("definitions applied")
        cluster.stop(3)
        shutil.rmtree(cluster.data(3))
        cluster.start(3)
        eventually(lambda: cluster.log(3).count("definitions applied") > count)
        cluster.catch_up()
        return re.findall("(?:name|user): (.*)", export(system, cluster.bootstrap))

    assert names_after_a_start() == ["orders"]
    file.write_text(text.replace("{name: orders}", "{name: added}"))
    assert names_after_a_start() == ["added", "orders"]
