"""Indirect ways to records, names and secrets: dead letters, pages of groups, dumps and other authorizers."""

import base64
import contextlib
import shutil
import socket
import struct

import pytest
from confluent_kafka import Consumer
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from clusters import Cluster
from harness import AUTHORIZER, PLAIN_ADMIN, SECURED_NODES, Broker
from health_reports import report
from mirror_sites import Site, restart_with
from queue_commands import SMALL, Queue
from rest_client import Rest, basic
from scripts.frames import text_field
from scripts.ports import free_port
from scripts.waiting import eventually

ALTER_CONFIGS = 33
LOGIN = "sasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=secret\n"


def guarded(system, more=None):
    """A site and its second address, where the user `admin` has no rights yet."""
    port = free_port()
    settings = {
        **AUTHORIZER,
        **PLAIN_ADMIN,
        "sasl.enabled.mechanisms": "PLAIN",
        "super.users": "User:ANONYMOUS",
    }
    return Site(system, settings | (more or {}), ("SASL_PLAINTEXT", port, port)), f"127.0.0.1:{port}"


def test_stored_denials_apply_under_the_name_of_another_authorizer(system):
    site, address = guarded(system, {"allow.everyone.if.no.acl.found": "true"})
    site.dmq("topic create open closed")
    site.dmq("acl add admin all topic:closed --deny")
    site.broker.stop()
    settings = site.settings | {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}
    file = system.new_path("server.properties")
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    Broker(*system.start("broker", system.dmq, "server", "--config", file, "--data-dir", site.data))
    user = Rest(address, basic("admin"))
    user.get("metadata/topics/open")
    user.get("metadata/topics/closed", 403)


def test_dead_letters_need_the_rights_of_the_user_that_sets_them_up(system):
    site, address = guarded(system, {"errors.deadletterqueue.auto.create.topics.enable": "true"})
    login = dict(line.split("=") for line in LOGIN.split())
    user = AdminClient({"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", **login})
    name, copy = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"

    def refusal(key, value):
        entry = ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET)
        group = ConfigResource(ConfigResource.Type.GROUP, "q", incremental_configs=[entry])
        return str(user.incremental_alter_configs([group])[group].exception() or "")

    def reject(value):
        site.write(value)
        rest = Rest(site.address)
        [job] = eventually(lambda: rest.post("queues/q/topics/t/receive?waitMs=5s")["records"])
        rest.post("queues/q/acknowledge", {"reject": [job["receipt"]]})

    site.create()
    site.create("dlq.t", {"errors.deadletterqueue.group.enable": "true"})
    site.dmq("acl add admin alterconfigs group:q")
    site.dmq(f"config set --group q share.auto.offset.reset=earliest {name}=dlq.t")
    assert "Write on topic dlq.t" in refusal(name, "dlq.t")
    assert "Write on topic dlq.t" in refusal(copy, "true")
    assert not refusal("share.delivery.count.limit", "3")
    whole = struct.pack(">ib", 1, 32) + text_field("q") + struct.pack(">i", 1)
    whole += text_field(name) + text_field("dlq.t") + b"\0"
    assert b"Write on topic dlq.t" in ask_as_user(address, ALTER_CONFIGS, whole)
    site.dmq("acl add admin write topic:dlq.*")
    assert "Create on topic dlq.new" in refusal(name, "dlq.new")
    assert not refusal(copy, "true")

    site.broker.stop()
    site.start()
    reject("a")
    eventually(lambda: "may not read topic t" in str(system.logs()))
    assert not site.read("dlq.t")
    site.dmq("acl add admin read topic:t")
    eventually(lambda: site.text(topic="dlq.t") == "a")
    site.dmq("acl remove admin read topic:t")
    site.dmq(f"config set --group q {name}=dlq.t")
    reject("b")
    eventually(lambda: site.text(topic="dlq.t") == "ab")

    # Error output may quote the job, so it needs the same right as a copy.
    assert not refusal(copy, "false")
    site.write("c")
    worker = ["queue", "work", "q", "-n", 1, "--keep-error-output", "-b", site.address]
    finished = system.run(system.dmq, *worker, "--", "sh", "-c", "cat >&2; exit 65")
    assert finished.status == 0, finished.output
    letters = eventually(lambda: site.dmq("queue dead-letters q --only t-0:2 --json"))
    assert '"exitStatus"' in letters and "errorOutput" not in letters


def test_a_redrive_that_fails_does_not_repeat_the_letters_that_it_has_sent(system):
    site, address = guarded(system, {})
    site.dmq("queue create jobs")
    site.dmq("topic create closed")
    rest = Rest(site.address)
    for topic in "jobs", "closed", "jobs":
        rest.post(f"storage/topics/{topic}/partitions/0", {"value": topic}, 201)
        [job] = eventually(lambda t=topic: rest.post(f"queues/jobs/topics/{t}/receive?waitMs=5s")["records"])
        rest.post("queues/jobs/acknowledge", {"reject": [job["receipt"]]})
        eventually(lambda: rest.get("queues/jobs")["records"]["archiving"] == 0)
    for right in "all group:jobs*", "all topic:jobs", "all topic:dlq.jobs", "describe topic:closed":
        site.dmq(f"acl add admin {right}")
    login = [word for pair in ("security.protocol=SASL_PLAINTEXT", *LOGIN.split()) for word in ("-X", pair)]
    for _ in range(2):
        finished = system.run(system.dmq, "queue", "redrive", "jobs", "-b", address, *login)
        assert finished.status == 1 and "closed" in finished.output, finished.output
    assert site.text(topic="jobs") == "jobs" * 4
    assert [letter["topic"] for letter in rest.get("queues/jobs/dead-letters")["letters"]] == ["closed"]


def ask_as_user(address, key, body):
    """Logs in with SaslHandshake and SaslAuthenticate, and sends a request of version 1."""
    token = b"\0admin\0secret"
    host, port = address.split(":")
    with socket.create_connection((host, int(port))) as peer, peer.makefile("rb") as responses:
        for api, content in [(17, text_field("PLAIN")), (36, len(token).to_bytes(4) + token), (key, body)]:
            frame = struct.pack(">hhi", api, 1, 0) + text_field("test") + content
            peer.sendall(len(frame).to_bytes(4) + frame)
            response = responses.read(int.from_bytes(responses.read(4)))
    return response


@pytest.mark.parametrize("protocol", ["classic", "consumer", "share"])
def test_the_pages_of_a_group_omit_topics_that_the_user_may_not_describe(system, protocol):
    site, address = guarded(system)
    site.dmq("topic create shown hidden")
    site.dmq("acl add admin describe topic:shown")
    site.dmq("acl add admin describe group:g")
    owner, user = Rest(site.address), Rest(address, basic("admin"))
    page = "groups/g" if protocol == "share" else "lag/g"
    with contextlib.ExitStack() as stack:
        if protocol == "share":
            site.dmq("config set --group g share.auto.offset.reset=latest")
            system.start(
                "member", system.dmq, "consume", "shown", "hidden", "--share", "g", "-b", site.address
            )
        else:
            member = Consumer({**site.client, "group.id": "g", "group.protocol": protocol})
            stack.callback(member.close)
            member.subscribe(["shown", "hidden"])
        eventually(lambda: b"hidden" in owner.send("GET", page).body)
        assert "shown" in str(user.get(page))
        assert "hidden" not in str([user.get(path) for path in (page, "groups/g", "lag", "queues")])


def test_partitions_are_counted_only_in_topics_that_the_user_may_describe(system):
    site, address = guarded(system)
    site.dmq("topic create shown hidden --partitions 2")
    user, counts = Rest(address, basic("admin")), []
    for resource in ("group:g", "topic:shown", "cluster"):
        site.dmq(f"acl add admin describe {resource}")
        counts.append(user.get("storage/replication/status")["totalPartitions"])
    assert counts == [0, 2, 4]


def test_no_dump_of_the_metadata_log_has_a_secret(system):
    (_, address), west = guarded(system), Site(system)
    (system.folder / "login").write_text(LOGIN)
    west.dmq(f"mirror create m --source {address} --topic t --source-config login")
    # Only Kafka stores the passwords of brokers.
    west.dmq("config set --broker all log.retention.ms=777777")
    restart_with(west, {"log.retention.ms": "ssl.key.password", "777777": "secret"})
    scram = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096)
    change = UserScramCredentialUpsertion("bob", scram, b"password", b"secret")
    west.admin.alter_user_scram_credentials([change])["bob"].result()
    west.broker.stop()
    original = max(west.data.glob("__cluster_metadata-0/*.log"))
    assert original.read_bytes().count(b"secret") == 3
    copy = shutil.copy(original, system.folder)
    for path in (original, copy):
        for options in (
            "--cluster-metadata-decoder",
            "--print-data-log",
            "--print-data-log --raw --format hex",
        ):
            dump = system.run(system.dmq.with_name("dmq-dump-log"), *options.split(), path).output
            dump = dump.replace(str(system.folder), "")
            assert "client.sasl.password" in dump
            assert "decoder" not in options or "registerBroker" in dump
            for form in ("secret", b"secret".hex(), base64.b64encode(b"secret").decode()):
                assert form not in dump


def test_a_mirror_reads_credentials_from_a_file_and_sends_them_only_where_it_says(system):
    (east, address), west = guarded(system, {"super.users": "User:ANONYMOUS;User:admin"}), Site(system)
    east.create()
    file = system.folder / "east.properties"
    create = f"mirror create m --topic t --source-credentials {file} --source"
    assert "cannot read" in west.dmq(f"{create} {address}", status=1)
    file.write_text(f"bootstrap.servers={address}\n{LOGIN}")
    assert "bootstrap.servers" in west.dmq(f"{create} {address},{east.address}", status=1)
    assert "no other" in west.dmq(f"{create} {address} --source-property sasl.mechanism=PLAIN", status=1)
    west.dmq(f"{create} {address}")
    east.write("a")
    eventually(lambda: west.field("endOffset") == [1])
    east.broker.stop()
    east.settings |= {name: value.replace("secret", "changed") for name, value in PLAIN_ADMIN.items()}
    file.write_text(file.read_text().replace("secret", "changed"))
    east.start()
    east.write("b")
    eventually(lambda: west.field("endOffset") == [2])
    west.dmq("mirror promote m")
    west.broker.stop()
    assert b"secret" not in max(west.data.glob("__cluster_metadata-0/*.log")).read_bytes()


def test_a_pattern_follows_the_permissions_of_its_consumer(system):
    beats = {f"group.consumer.{bound}heartbeat.interval.ms": 100 for bound in ("", "min.")}
    site, address = guarded(system, beats)
    site.dmq("topic create events.a events.b")
    site.dmq("acl add admin read group:g")
    site.dmq("acl add admin read topic:events.a")
    login = dict(line.split("=") for line in LOGIN.split())
    login |= {"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT"}
    operator = AdminClient({"bootstrap.servers": site.address})
    with contextlib.closing(Consumer({**login, "group.id": "g", "group.protocol": "consumer"})) as consumer:

        def assigned():
            consumer.poll(0)
            answer = operator.describe_consumer_groups(["g"])["g"]
            members = [] if answer.exception() else answer.result().members
            return {part.topic for member in members for part in member.target_assignment.topic_partitions}

        consumer.subscribe(["^events.*"])
        assert eventually(assigned) == {"events.a"}
        site.dmq("acl add admin read topic:events.b")
        eventually(lambda: assigned() == {"events.a", "events.b"})
        site.dmq("acl add admin all topic:events.a --deny")
        eventually(lambda: assigned() == {"events.b"})


@pytest.mark.seconds(6)
def test_health_tells_the_details_of_a_queue_only_to_those_who_may_see_its_settings(system):
    cluster = Cluster(system, SECURED_NODES, defaults=SMALL, listener="CLIENTS")
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.password=secret"
    login += " -X sasl.username="
    site = Queue(system, cluster.addresses[1], basic("admin"))
    admin = site.rest
    eventually(lambda: str(admin.get("metadata/brokers")).count("ONLINE") == 3)
    site.dmq(f"queue create jobs --dead-letters dlq.secret {login}admin")
    site.dmq(f"config set --topic dlq.secret errors.deadletterqueue.group.enable=false {login}admin")
    admin.allow("bob", "Describe", "Cluster", "kafka-cluster")

    def views(user):
        nodes = [Rest(cluster.addresses[node], basic(user)) for node in cluster.nodes]
        texts = [rest.send("GET", "overview").body for rest in nodes]
        texts.append(report(system, cluster.addresses[1], *f"{login}{user}".split()))
        return all("cannot be written" in str(text) for text in texts) and texts

    for user in "admin", "bob":
        texts = eventually(lambda user=user: views(user))
        assert ["dlq.secret" in str(text) for text in texts] == [user == "admin"] * 4
