"""Files that are damaged while their node is stopped: what clients read, and what the operator sees."""

import contextlib
import json
import re
import urllib.request

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

from clusters import Cluster
from damaged_logs import SETTINGS, VALUES, create, damaged_node, flip, flip_within, segments, write
from rest_client import Rest
from runbook_entries import following
from scripts.group_offsets import commit_offsets, fetch_offsets
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, TimedOut, eventually, wait_for
from stored_features import batch_positions

OFFSETS = "__consumer_offsets"
COMMITTED = 1000


def write_aborted(cluster, topic):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": topic})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce(topic, b"aborted")
    assert producer.flush(PATIENCE_SECONDS) == 0
    producer.abort_transaction(PATIENCE_SECONDS)


def consumer(cluster, group="reader"):
    """Like librdkafka by default, it checks no checksums: it delivers whatever the broker sends."""
    settings = {"enable.auto.commit": False, "enable.partition.eof": True, "fetch.wait.max.ms": 10}
    return contextlib.closing(
        Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, **settings})
    )


def read(cluster, topic, offset=OFFSET_BEGINNING):
    """The committed values up to the end, or up to the first error, whose code then ends the list."""
    values = []
    with consumer(cluster) as reader:
        reader.assign([TopicPartition(topic, 0, offset)])
        while True:
            message = reader.poll(PATIENCE_SECONDS)
            assert message is not None, f"{topic} stands still after {len(values)} records"
            if error := message.error():
                return values if error.code() == KafkaError._PARTITION_EOF else [*values, error.code()]
            values.append(message.value())


def stored_batches(folder):
    return b"".join(file.read_bytes()[: batch_positions(file)[-1]] for file in segments(folder))


def remove_segments(folder, *numbers):
    names = [file.stem for file in segments(folder)]
    for number in numbers:
        for file in folder.glob(f"{names[number]}.*"):
            file.unlink()


def flip_log_start(folder):
    """The 2 in the checkpoint becomes a 6."""
    file, line = folder.parent / "log-start-offset-checkpoint", b"log-start 0 2"
    flip(file, file.read_bytes().index(line) + len(line) - 1, 4)


def flip_aborted_producer(folder):
    flip(next(file for file in folder.glob("*.txnindex") if file.stat().st_size), 8)


def flip_epoch(folder):
    file = folder / "leader-epoch-checkpoint"
    flip(file, file.read_bytes().rindex(b" ") - 1, 8)


# Each topic has its own kind of damage.
DAMAGE = {
    "first-segments": lambda folder: remove_segments(folder, 0, 1),
    "log-start": flip_log_start,
    "middle-segment": lambda folder: remove_segments(folder, 2),
    "record": lambda folder: flip_within(folder, VALUES[7]),
    "transaction-index": flip_aborted_producer,
    "epochs": flip_epoch,
}


def metrics(cluster, node):
    with urllib.request.urlopen(f"http://{cluster.addresses[node]}/metrics") as response:
        text = response.read().decode()
    return {name: float(value) for name, value in re.findall(r"^(dmq_\w+) (\S+)$", text, re.M)}


def scrub(cluster, *words, status=0):
    return cluster.dmq("cluster", "scrub", *words, status=status)


def lead(cluster, node, topics):
    """Makes the node the leader, with all replicas in sync. Returns the topics in which that fails."""

    def elect():
        nonlocal topics
        cluster.dmq("topic", "elect-leaders", *topics, status=None)
        states = {topic: cluster.partitions(topic)[0] for topic in topics}
        topics = [
            topic
            for topic, one in states.items()
            if one["leader"] != node or len(one["isr"]) < len(one["replicas"])
        ]
        return not topics

    with contextlib.suppress(TimedOut):
        eventually(elect)
    return topics


def client_faults(cluster):
    """The topics from which clients get something else than what was written."""
    expected = dict.fromkeys(DAMAGE, VALUES) | {"log-start": VALUES[2:], "epochs": VALUES * 2}
    faults = [topic for topic, values in expected.items() if read(cluster, topic) != values]
    with consumer(cluster, "billing") as member:
        if fetch_offsets(member, [TopicPartition("record", 0)])[0].offset != COMMITTED:
            faults.append(OFFSETS)
    return faults


@pytest.mark.seconds(15)
def test_one_damaged_replica_of_three_harms_no_client_and_no_other_replica(system):
    cluster = Cluster(system, SETTINGS)
    cluster.catch_up()
    with consumer(cluster, "billing") as member:
        fetch_offsets(member, [TopicPartition("record", 0)])
        cluster.catch_up()
        replicas = cluster.partitions(OFFSETS)[0]["replicas"]
        create(cluster, dict.fromkeys(DAMAGE, replicas) | {"record": replicas[:2]})
        commit_offsets(member, [TopicPartition("record", 0, COMMITTED)])
    # A start checks the batches after the last index entry in any case, so more commits must follow.
    with consumer(cluster, "other") as member:
        for offset in range(4):
            commit_offsets(member, [TopicPartition("record", 0, offset, "x" * 3000)])
    write_aborted(cluster, "transaction-index")
    write(cluster, DAMAGE)
    cluster.dmq("topic", "trim", "log-start", "--before-offset", 2)

    victim = replicas[0]
    cluster.stop(victim)
    write(cluster, ["epochs"])
    for topic, damage in DAMAGE.items():
        damage(cluster.data(victim) / f"{topic}-0")
    flip_within(cluster.data(victim) / f"{OFFSETS}-0", COMMITTED.to_bytes(8))
    assert f"not scrubbed: node {victim}: it is offline" in scrub(cluster, status=1)
    cluster.start(victim, waits=False)
    stuck = lead(cluster, victim, [*DAMAGE, OFFSETS])
    # The new replica is the first to read the leader's damaged record.
    cluster.dmq("topic", "alter", "record", "--replicas", 3)
    cluster.catch_up()
    stuck += lead(cluster, victim, ["record"])
    faults = client_faults(cluster)
    assert not stuck and not faults, f"not in sync: {stuck}, read wrongly: {faults}"

    report = scrub(cluster)
    for topic in ("first-segments", "middle-segment", "record", "transaction-index", OFFSETS):
        assert re.search(rf"^repaired: node {victim}, .*/{topic}-0", report, re.M), topic
    for topic in DAMAGE:
        assert len({stored_batches(cluster.data(node) / f"{topic}-0") for node in replicas}) == 1, topic
    nodes = Rest(cluster.addresses[replicas[1]]).get("scrub")["nodes"]
    assert [node["nodeId"] for node in nodes if node["foundCount"]] == [victim]
    counts = metrics(cluster, victim)
    assert counts["dmq_damage_found_total"] == counts["dmq_damage_repaired_total"] >= 5
    # Three segments were missing, and two had a damaged batch.
    assert 15 * 3000 < counts["dmq_damage_copied_bytes_total"] < 5 * 16384
    health = wait_for("health", lambda: "all is well" in (text := cluster.health()) and text)
    assert f"note: node {victim} has repaired" in health and "note: the last scrub ended" in health


@pytest.mark.seconds(8)
def test_records_without_an_intact_copy_are_an_error_until_they_are_given_up(system):
    cluster = damaged_node(system)
    assert read(cluster, "events") == [*VALUES[:7], KafkaError.INVALID_MSG]
    assert read(cluster, "events", 8) == VALUES[8:]
    assert "damaged: node 1, events-0, offset 7: " in scrub(cluster, status=1)
    health = cluster.dmq("cluster", "health", status=1)
    assert "broken: node 1 cannot repair" in health and "dmq cluster scrub --give-up events:0" in health
    rest = Rest(cluster.addresses[1])
    assert "damaged records of events-0" in rest.get("overview")["problems"][0]["message"]
    for status in (json.loads(scrub(cluster, "--status", "--json", status=1)), rest.get("scrub")):
        assert [(one["startOffset"], one["endOffset"]) for one in status["nodes"][0]["damage"]] == [(7, 8)]

    with following("records-damaged", cluster, TOPIC="events", PARTITION=0) as step:
        assert "events-0, offset 7" in step("--status", status=1)
        preview = step("TOPIC:PARTITION", is_advised=True)
        assert "offset 7 would be lost" in preview and "add --execute" in preview
        assert "has no partition 1" in scrub(cluster, "--give-up", "events:1", "--execute", status=1)
        assert "--give-up" in scrub(cluster, "--execute", status=2)
        assert metrics(cluster, 1)["dmq_damaged_ranges_unrepairable"] == 1
        assert "offset 7 given up" in step("--execute")
    counts = metrics(cluster, 1)
    assert (counts["dmq_damaged_ranges"], counts["dmq_damage_given_up_offsets_total"]) == (0, 1)
    assert counts["dmq_scrub_finished_time_seconds"] >= counts["dmq_start_time_seconds"]

    cluster.stop(1, kills=True)
    cluster.start(1)
    assert read(cluster, "events") == VALUES[:7] + VALUES[8:]
    system.expect_no_damage(cluster.bootstrap)
    assert "all is well" in cluster.health()
    assert "no damaged records" in scrub(cluster, "--give-up", "events:0", "--execute")


@pytest.mark.seconds(8)
def test_records_are_not_given_up_while_a_replica_that_may_have_them_is_down(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    cluster.start(2)
    create(cluster, {"once": [1, 2], "twice": [1, 2]})
    write(cluster, ["once", "twice"])
    cluster.stop(2)
    cluster.stop(1)
    for node, topic in ((1, "once"), (1, "twice"), (2, "twice")):
        flip_within(cluster.data(node) / f"{topic}-0", VALUES[7])
    cluster.start(1)
    Rest(cluster.addresses[1]).post("scrub/start")
    wait_for("failed repairs", lambda: metrics(cluster, 1)["dmq_damaged_ranges_unrepairable"] == 2)
    refusal = scrub(cluster, "--give-up", "once:0", "--execute", status=1)
    assert "broker 2 may have an intact copy of once-0, but it is offline" in refusal and "--force" in refusal

    cluster.start(2)
    cluster.catch_up()
    assert re.findall(r"^damaged: node (\d), (\w+)", scrub(cluster, status=1), re.M) == [
        ("1", "twice"),
        ("2", "twice"),
    ]
    lost = json.loads(scrub(cluster, "--give-up", "twice", "--execute", "--json").splitlines()[0])
    assert (lost["startOffset"], lost["endOffset"], lost["isGivenUp"]) == (7, 8, True)
    scrub(cluster)
    assert (read(cluster, "once"), read(cluster, "twice")) == (VALUES, VALUES[:7] + VALUES[8:])


@pytest.mark.seconds(8)
def test_an_incomplete_replica_is_shown_and_keeps_the_other_from_being_removed(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    cluster.start(2)
    create(cluster, {"events": [1, 2]})
    write(cluster, ["events"])
    cluster.stop(2)
    cluster.stop(1)
    remove_segments(cluster.data(1) / "events-0", 1)
    cluster.start(1)
    assert "damage not repaired" in cluster.log(1), "the node is ready only when the repair has failed"
    cluster.dmq("topic", "alter", "events", "--replicas", 1)
    partition = cluster.partitions("events")[0]
    assert (partition["replicas"], partition["incompleteReplicas"]) == ([1, 2], [1])
    status = Rest(cluster.addresses[1]).get("storage/replication/status")
    assert status["partitions"][0]["incompleteReplicas"] == [1]
    assert "incomplete on broker 1" in cluster.dmq("topic", "describe", "events")
    assert "events-0 is incomplete on broker 1" in cluster.health()

    cluster.start(2)
    wait_for("the end of the move", lambda: cluster.partitions("events")[0]["replicas"] == [1])
    assert read(cluster, "events") == VALUES


def test_a_voter_without_a_broker_is_scrubbed_too(system):
    address = f"127.0.0.1:{free_port()}"
    shared = {"controller.quorum.voters": f"1@{address}", "controller.listener.names": "CONTROLLER"}
    system.broker(
        {**shared, "node.id": 1, "process.roles": "controller", "listeners": f"CONTROLLER://{address}"}
    )
    broker = system.broker({**shared, "node.id": 2, "process.roles": "broker"})
    system.expect_no_damage(broker.address)
    nodes = Rest(broker.address).get("scrub")["nodes"]
    assert [node["nodeId"] for node in nodes] == [1, 2]
