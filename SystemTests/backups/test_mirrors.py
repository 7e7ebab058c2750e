"""Mirrors between real brokers, with librdkafka as the client."""

import contextlib
import json
import shutil
import struct
import time

import pytest
from confluent_kafka import KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import NewPartitions

from harness import AUTHORIZER, BROKER_SECONDS, PLAIN_ADMIN, ROOT
from mirror_sites import QUICK, Site, mirrored
from relays import KAFKA_2_1, OldBroker
from runbook_entries import Address, following
from scripts.frames import request
from scripts.group_offsets import commit_offsets
from scripts.ports import free_port
from scripts.waiting import eventually


@pytest.mark.seconds(10)
def test_promote_reverse_and_promote_again_keep_the_offsets(system):
    east, west = mirrored(system)
    east.write("abc")
    east.transaction("no").abort_transaction()
    unfinished = east.transaction("de")
    east.commit(2)
    eventually(lambda: west.field("endOffset") == [8] and west.committed() == 2)
    assert west.write("x") == [KafkaError.POLICY_VIOLATION]
    west.transaction("x").abort_transaction()
    assert 'dmq_mirror_lag_records{mirror="m",topic="t"} 0' in west.get("/metrics")
    assert "would become writable" in west.dmq("mirror promote m --dry-run")
    assert "promote it first" in west.dmq("mirror delete m", status=1)
    assert "the brokers go on" in west.dmq("mirror promote m --wait 1ms", status=1)
    eventually(lambda: "a transaction is open" in str(west.status()["blockers"]))
    unfinished.commit_transaction()
    west.dmq("mirror promote m")
    assert west.read() == east.read()
    assert west.write("f") == [9]
    assert west.text(group="g") == "cdef"

    east.write(["forgotten"])
    assert "offsets 9 to 9 would be saved" in west.dmq("mirror reverse m --dry-run")
    west.dmq("mirror reverse m")
    west.dmq("mirror reverse m")
    assert b"forgotten" in (system.folder / f"dmq-cut-records/m-1/t-0/{9:020}.log").read_bytes()
    west.commit(9)
    east.dmq("mirror promote m")
    assert east.write("g") == [10]
    assert east.text(group="g") == "fg"
    assert "exists already" in west.dmq("mirror reverse m", status=1)
    east.dmq("mirror reverse m")
    west.dmq("mirror promote m")
    assert west.read() == east.read()
    assert "promoted" in west.dmq("mirror list")
    west.dmq("mirror delete m")
    assert west.write("h") == [11]
    for site in (east, west):
        system.expect_no_damage(site.address)


@pytest.mark.seconds(6)
def test_failover_aborts_transactions_and_keeps_equal_producer_ids_apart(system):
    east, west = Site(system), Site(system)
    # The first producer of each cluster has the ID 0, and its first batch the sequence 0.
    local = west.producer()
    west.create("own")
    west.write("x", "own", local)
    east.create()
    east.write("a")
    unfinished = east.transaction("no")
    east.commit(1000)
    west.dmq(f"mirror create m --source {east.address} --topic t")
    eventually(lambda: west.field("endOffset") == [3] and west.committed() == 3)
    west.dmq("mirror pause m")
    east.write("lost", producer=unfinished)
    eventually(lambda: west.status()["lagRecords"] == 4)
    east.broker.kill()
    assert "would be aborted in 1 partition" in west.dmq("mirror failover m --dry-run")
    assert "at least 4 records" in west.dmq("mirror failover m")
    west.broker.kill()
    west.start()
    assert west.write("b", producer=local) == [4]
    assert west.text() == "ab"
    east.start()
    east.commit(7, group="only-east")
    assert "offsets 3 to 6 are saved" in west.dmq("mirror reverse m")
    assert east.committed("only-east") == 3
    east.dmq("mirror delete m --failover --dry-run")
    eventually(lambda: east.text() == "ab")
    east.dmq("mirror delete m --failover")
    assert "has the newer records" in west.dmq("mirror reverse m", status=1)


@pytest.mark.seconds(6)
def test_partitions_settings_retention_and_compaction_follow(system):
    east, west = mirrored(system)
    producer = east.producer()
    east.write("ab", producer=producer)
    east.admin.create_partitions([NewPartitions("t", 2)])["t"].result()
    east.dmq("config set --topic t retention.ms=123456789")
    eventually(lambda: west.field("endOffset") == [2, 0])
    eventually(lambda: "123456789" in west.get("/api/v1/metadata/topics/t"))
    assert "mirrored" in str(west.admin.create_partitions([NewPartitions("t", 3)])["t"].exception())
    assert "cannot be tiered" in west.dmq("config set --topic t remote.storage.enable=true", status=1)
    west.dmq("mirror pause m")
    east.write("cd", producer=producer)
    east.write("efg", producer=producer)
    for deletion in east.admin.delete_records([TopicPartition("t", 0, 5)]).values():
        deletion.result()
    east.create("table", {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0})
    for value in "1234":
        east.write(value, "table", producer, key="k")
        time.sleep(0.01)
    eventually(lambda: east.text(topic="table") == "34")
    west.dmq("mirror resume m")
    eventually(lambda: west.text() == "fg")
    west.dmq("mirror promote m")
    assert [west.read(topic) for topic in ("t", "table")] == [east.read(topic) for topic in ("t", "table")]
    for site in (east, west):
        system.expect_no_damage(site.address)


@pytest.mark.seconds(5)
def test_a_diverged_or_recreated_source_stops_the_partition(system):
    east, west = mirrored(system)
    east.create("t2")
    east.write("a")
    east.commit(1)
    east.broker.stop()
    earlier = shutil.copytree(east.data, system.new_path("data"))
    east.start()
    east.write("b")
    eventually(lambda: west.field("endOffset") == [2] and west.field("endOffset", "t2") == [0])
    eventually(lambda: west.committed() == 1)
    # What an unclean election does: a replica without the last record leads.
    east.broker.kill()
    east.data = earlier
    east.start()
    east.write("XY")
    east.commit(2)
    east.admin.delete_topics(["t2"])["t2"].result()
    east.create("t2")
    east.write("new", "t2")
    eventually(lambda: west.field("state") + west.field("state", "t2") == ["stopped"] * 2)
    health = west.dmq("cluster health", status=1)
    assert "has diverged" in health
    assert "created again" in health
    assert "has diverged" in west.dmq("mirror describe m --partitions")
    assert west.text(group="g") == "b"
    west.admin.delete_topics(["t2"])["t2"].result()
    eventually(lambda: west.field("endOffset", "t2") == [3])
    west.dmq("mirror promote m --topic t2")
    west.dmq("mirror failover m")
    assert "offsets 1 to 2 are saved" in west.dmq("mirror reverse m")
    eventually(lambda: east.text() == "ab")


def test_a_copy_that_may_have_missed_a_tombstone_stops_until_that_is_accepted(system):
    east, west = Site(system), Site(system)
    eager = {"segment.ms": 1, "min.cleanable.dirty.ratio": 0, "delete.retention.ms": 1}
    east.create("t", {"cleanup.policy": "compact", **eager})
    producer = east.producer()
    east.write("a", producer=producer, key="deleted")
    west.dmq(f"mirror create m --source {east.address} --topic t")
    eventually(lambda: west.field("endOffset") == [1])
    west.dmq("config set --broker all dmq.mirror.max.lag.ms=1")
    west.broker.stop()
    east.write([None], producer=producer, key="deleted")
    eventually(lambda: east.write("b", producer=producer, key="k") and east.read()[0][0] > 1)
    west.start()
    eventually(lambda: "has stopped" in west.dmq("mirror promote m --dry-run", status=None))
    assert "may miss deletions" in west.dmq("cluster health", status=1)
    assert west.field("endOffset") == [1]
    with following("mirror-problem", Address(system, west.address)) as step:
        assert "mirror resume" in step("mirror describe", is_advised=True, MIRROR="m")
        west.dmq("mirror resume m")
        west.dmq("mirror promote m")
    assert west.read()[-1] == east.read()[-1]


def test_a_group_with_members_at_the_target_keeps_its_offsets(system):
    intervals = {name: value for name, value in QUICK.items() if name.startswith("dmq.mirror.")}
    east, west = Site(system), Site(system, dict.fromkeys(intervals, 3_600_000))
    west.dmq(f"mirror create m --source {east.address} --topic t")
    eventually(lambda: "no topic of the source matches" in west.status()["notes"])
    east.create()
    east.write("abc")
    east.commit(1)
    for name, value in intervals.items():
        west.dmq(f"config set --broker all {name}={value}")
    eventually(lambda: west.field("endOffset") == [3] and west.committed() == 1)
    with contextlib.closing(west.consumer("g")) as member:
        member.subscribe(["t"])
        assert member.poll(BROKER_SECONDS).value() == b"b"
        east.commit(3)
        eventually(lambda: "keep their own offsets: g" in str(west.status()["notes"]))
        west.dmq("mirror promote m --wait 1ms", status=1)
        eventually(lambda: "--exclude-group: g" in str(west.status()["blockers"]))
        west.dmq("mirror alter m --exclude-group g")
        west.dmq("mirror promote m")
        assert west.committed() == 1


def test_a_rehearsal_at_the_target_leaves_no_wrong_offsets_and_takes_no_name(system):
    east, west = mirrored(system)
    east.write("abc")
    for group in ("tried", "deleted"):
        east.commit(1, group)
        eventually(lambda group=group: west.committed(group) == 1)
    with contextlib.closing(west.consumer("tried")) as consumer:
        commit_offsets(consumer, [TopicPartition("t", 0, 3, leader_epoch=0)])
    west.admin.delete_consumer_groups(["deleted"])["deleted"].result()
    east.commit(2, "tried")
    assert west.producer().list_topics("t2").topics["t2"].error
    east.create("t2")
    west.dmq("mirror promote m")
    assert [west.committed(group) for group in ("tried", "deleted")] == [2, 1]


def test_a_reversal_restores_deleted_records_sets_queues_back_and_aborts_transactions(system):
    east, west = mirrored(system)
    east.write("ab")
    west.dmq("mirror promote m")
    east.write("X")
    east.dmq("config set --group q share.auto.offset.reset=earliest")
    assert "X" in east.dmq("consume t --share q --exit")
    unfinished = east.transaction("Y")
    east.dmq("topic trim t --before-offset 1")
    west.write("cd")
    west.dmq("mirror reverse m")
    with pytest.raises(KafkaException, match="(?i)fenced"):
        unfinished.commit_transaction()
    east.dmq("mirror promote m")
    assert east.text() == "abcd"
    assert east.dmq("consume t --share q --exit").split() == ["c", "d"]


@pytest.mark.parametrize(("limit", "kept"), [(1 << 30, "ab"), (1, "b")])
def test_a_reversal_restores_what_retention_by_size_cannot_have_deleted(system, limit, kept):
    east, west = mirrored(system)
    east.write("ab")
    west.dmq("mirror promote m")
    east.dmq(f"config set --topic t retention.bytes={limit} --yes")
    east.dmq("topic trim t --before-offset 1")
    west.dmq("mirror reverse m")
    east.dmq("mirror promote m")
    assert east.text() == kept


def test_a_reversal_continues_after_its_command_and_the_broker_have_failed(system):
    east, west = mirrored(system)
    east.write("a")
    west.dmq("mirror promote m")
    east.write("X")
    west.write("b")
    with contextlib.closing(east.consumer("forgotten")) as member:
        member.subscribe(["t"])
        assert [member.poll(BROKER_SECONDS).value() for _ in range(2)] == [b"a", b"X"]
        member.commit(asynchronous=False)
        assert "stop its members" in west.dmq("mirror reverse m", status=1)
    east.broker.kill()
    east.start()
    assert east.write("Y") == [KafkaError.POLICY_VIOLATION]
    assert "offsets 1 to 1 are saved" in west.dmq("mirror reverse m")
    eventually(lambda: east.text(group="forgotten") == "b")


def stored_batches(site, topic):
    """The batches of a stopped broker, without their leader epochs."""
    data = b"".join(file.read_bytes() for file in sorted(site.data.glob(f"{topic}-0/*.log")))
    batches = []
    while length := int.from_bytes(data[8:12]):
        batches.append(data[:12] + bytes(4) + data[16 : 12 + length])
        data = data[12 + length :]
    return batches


def test_the_batches_of_kafka_stay_the_same_and_a_retry_after_the_cut_over_is_recognized(system):
    data = shutil.copytree(ROOT / "Tests/FormatTests/Golden/kafka-3.9", system.new_path("data"))
    (data / "expected.json").unlink()
    kept = {"log.retention.ms": -1, "log.cleaner.enable": "false"}
    east, west = Site(system, kept, data=data), Site(system, kept)
    east.create()
    assert east.write("a") == [0]
    west.dmq(f"mirror create m --source {east.address} --topic *")
    eventually(lambda: west.field("endOffset") == [1] and west.status()["lagRecords"] == 0)
    west.dmq("mirror failover m")
    east.broker.stop()
    [batch] = stored_batches(east, "t")
    body = struct.pack(">hhiih1siii", -1, -1, 60_000, 1, 1, b"t", 1, 0, len(batch)) + batch
    assert struct.unpack_from(">hq", request(west.address, 0, 3, body), 15) == (0, 0)
    west.broker.stop()
    topics = [folder.name.removesuffix("-0") for folder in data.glob("golden-*")]
    assert len(topics) == 9
    for topic in topics:
        original = stored_batches(east, topic)
        assert stored_batches(west, topic)[: len(original)] == original


def test_the_benchmark_runs(system):
    program = system.dmq.with_name("dmq-bench")
    finished = system.run(program, "broker", "mirror", "--smoke", "--directory", system.folder)
    assert finished.status == 0
    assert "mirror/follower" in finished.output


def test_tls_sasl_acls_and_the_throttle(system):
    stores, port = ROOT / "SystemTests/keystores", free_port()
    guarded = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin"}
    keys = {
        "ssl.keystore.location": stores / "node.p12",
        "ssl.keystore.password": "store-secret",
        "ssl.key.password": "key-secret",
        "sasl.enabled.mechanisms": "PLAIN",
    }
    east, west = Site(system, guarded | keys | PLAIN_ADMIN, ("SASL_SSL", port, port)), Site(system, guarded)
    east.create()
    west.create("own")
    east.dmq("acl add alice read topic:*")
    east.dmq("acl add bob read topic:other")
    east.write(["x" * 10_000] * 5, producer=east.producer({"batch.num.messages": 1}))
    (system.folder / "east").write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={stores}/root.pem\n"
        "sasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=secret\n"
    )
    create = f"mirror create m --source 127.0.0.1:{port} --source-config east --topic t --throttle 10"
    assert "refuses to authenticate" in west.dmq(f"{create} --source-property sasl.password=no", status=1)
    assert "this cluster itself" in west.dmq(f"mirror create m --source {west.address} --topic t", status=1)
    west.dmq(create)
    eventually(lambda: "alice" in west.dmq("acl list"))
    assert json.loads(west.dmq("acl list --json"))["resource"] == "topic:t"
    east.dmq("acl remove alice read topic:*")
    eventually(lambda: "alice" not in west.dmq("acl list"))
    eventually(lambda: west.status()["lagRecords"] == 4 and west.status()["lagMs"] > 1000)
    west.dmq("mirror alter m --throttle 0")
    eventually(lambda: west.field("endOffset") == [5])
    assert "secret" not in west.dmq("mirror describe m --json") + str(system.logs())


def test_a_source_with_the_request_versions_and_quotas_of_kafka_2_1(system):
    with OldBroker() as old:
        east, west = Site(system, None, old.listener), Site(system)
        east.create()
        east.transaction("abc").commit_transaction()
        east.commit(1)
        west.dmq(f"mirror create m --source {old.address} --topic t")
        eventually(lambda: west.field("endOffset") == [4])
        # A session that the source has evicted is no reason to compare the logs again.
        for error in KafkaError.FETCH_SESSION_ID_NOT_FOUND, KafkaError.INVALID_FETCH_SESSION_EPOCH:
            old.fetch_errors.append(error)
            eventually(lambda: not old.fetch_errors)
            end = east.write("d")[0] + 1
            eventually(lambda end=end: west.field("endOffset") == [end])
        old.is_over_quota = True
        eventually(lambda: "a quota of the source" in str(west.status()["problems"]))
        assert west.status()["lagMs"] >= 3000
        old.is_over_quota = False
        west.dmq("mirror promote m")
    assert west.text(group="g") == "bcdd"
    assert "FETCH_SESSION" not in str(system.logs())
    assert old.seen == {(key, KAFKA_2_1[key]) for key in (1, 2, 3, 9, 16, 29, 32)}
