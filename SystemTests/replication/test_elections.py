"""Elections after replicas have returned with empty, older or renamed volumes."""

import base64
import re
import shutil
import struct
import uuid

import pytest
from confluent_kafka import Producer

from clusters import Cluster
from damaged_logs import SETTINGS, VALUES, create, write
from harness import suspend
from scripts.frames import request
from scripts.waiting import PATIENCE_SECONDS, eventually, wait_for
from single_requests import ask
from volume_copies import copy_volume

pytestmark = pytest.mark.seconds(10)
BATCH = len(VALUES)
IMPATIENT = {"dmq.replica.comparison.timeout.ms": 300, "min.insync.replicas": 2}


def begin(system, replicas, settings=None, idle=()):
    """Node 1 is the only voter. The topic "events" has one batch of records."""
    cluster = Cluster(system, {**SETTINGS, **(settings or {})}, voters=1)
    cluster.start(*replicas)
    create(cluster, dict.fromkeys(["events", *idle], replicas))
    write(cluster, ["events"])
    return cluster


def state(cluster):
    return cluster.partitions("events")[0]


def eligible(cluster):
    answer = ask(cluster.addresses[1], "describe_topic_partitions", 0, topics=[{"name": "events"}])
    return answer.topics[0].partitions[0].eligible_leader_replicas


def count(cluster):
    wait_for("a leader", lambda: state(cluster)["leader"] in cluster.nodes)
    return cluster.dmq("consume", "events", "--exit").count("record ")


def stop_in_turn(cluster, *nodes, kills=False):
    for node in nodes:
        cluster.stop(node, kills=kills)
        cluster.wait_offline(node)


def keep(cluster, node):
    """Copies the volume, as a snapshot does."""
    copy_volume(cluster, node, cluster.data(f"kept-{node}"))


def detach(cluster, *nodes):
    for node in nodes:
        cluster.data(node).rename(cluster.data(f"kept-{node}"))


def attach(cluster, *nodes):
    for node in nodes:
        shutil.rmtree(cluster.data(node))
        cluster.data(f"kept-{node}").rename(cluster.data(node))


def told(cluster, pattern):
    return wait_for(f"health to say {pattern}", lambda: re.search(pattern, cluster.health()))


def follow(cluster, command):
    cluster.dmq(*told(cluster, f"dmq ({command})")[1].split())


@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"dmq.new.cluster.features": "kafka-3.9"},
        pytest.param({"dmq.ack.durability": "page-cache"}, marks=pytest.mark.release),
    ],
)
def test_a_snapshot_yields_to_a_running_replica_that_is_not_eligible(system, settings):
    cluster = begin(system, [2, 3], {"min.insync.replicas": 1, **settings})
    keep(cluster, 3)
    # The later records get another leader epoch.
    cluster.stop(2)
    cluster.start(2)
    eventually(lambda: len(state(cluster)["isr"]) == 2)
    write(cluster, ["events"])
    stop_in_turn(cluster, 2, 3, kills=True)
    attach(cluster, 3)
    cluster.start(2)
    cluster.start(3)
    assert count(cluster) == 2 * BATCH
    told(cluster, "all is well")


@pytest.mark.parametrize("is_automatic", [False, True])
def test_an_unclean_election_takes_the_longest_log_and_its_loss_is_reported(system, is_automatic):
    cluster = begin(system, [2, 3, 4], {"min.insync.replicas": 1})
    for node in (2, 3):
        cluster.stop(node)
        write(cluster, ["events"])
    stop_in_turn(cluster, 4, kills=True)
    cluster.start(2, 3)
    if is_automatic:
        cluster.dmq("config", "set", "--topic", "events", "unclean.leader.election.enable=true")
    else:
        command = told(cluster, "dmq (topic elect-leaders .*? --unclean)")[1].split()
        assert f"broker 2 has the records before offset {BATCH}, broker 3" in cluster.dmq(
            *command, "--dry-run"
        )
        assert f"broker 3 leads with the records before offset {2 * BATCH}" in cluster.dmq(*command)
    assert count(cluster) == 2 * BATCH
    # Broker 4 may never return.
    told(cluster, "the last records of events-0 may be missing")
    eventually(lambda: len(state(cluster)["isr"]) == 2)
    cluster.start(4)
    told(cluster, "node 4 had to go on without acknowledged records of events-0")


@pytest.mark.release
@pytest.mark.parametrize("is_automatic", [False, True])
def test_a_silent_broker_does_not_hold_up_an_unclean_election(system, is_automatic):
    settings = {
        "min.insync.replicas": 1,
        "unclean.leader.election.enable": str(is_automatic).lower(),
        "dmq.replica.comparison.timeout.ms": 300,
        "dmq.broker.silence.timeout.ms": 1500,
        "broker.session.timeout.ms": 600_000,
    }
    cluster = begin(system, [4, 2, 3], settings)
    cluster.stop(2, 3)
    cluster.throttle(1)
    # The first fetch passes any throttle, so the records take several segments.
    write(cluster, ["events"] * 2)
    cluster.start(2, 3, waits=False)
    eventually(lambda: all(cluster.log(node).count("unfenced by the") == 2 for node in (2, 3)))
    assert state(cluster)["isr"] == [4]
    suspend(cluster.running[3])
    cluster.stop(4, kills=True)
    eventually(lambda: state(cluster)["leader"] != 4)
    if not is_automatic:
        cluster.http(1, "/api/v1/metadata/elections", {"topic": "events", "partition": 0, "type": "UNCLEAN"})
    eventually(lambda: state(cluster)["leader"] == 2)
    cluster.stop(3, kills=True)


def test_records_are_a_loss_if_a_snapshot_has_won_by_waiting(system):
    cluster = begin(system, [2, 3], {**IMPATIENT, "replica.high.watermark.checkpoint.interval.ms": 200})
    keep(cluster, 3)
    write(cluster, ["events"])
    checkpoint = cluster.data(2) / "replication-offset-checkpoint"
    eventually(lambda: checkpoint.exists() and f"events 0 {2 * BATCH}" in checkpoint.read_text())
    stop_in_turn(cluster, 2, 3, kills=True)
    attach(cluster, 3)
    cluster.start(3)
    eventually(lambda: state(cluster)["leader"] == 3)
    cluster.start(2)
    told(cluster, f"events-0, shorter-leader: {BATCH} records are set aside")


def test_uncommitted_records_of_a_late_replica_are_no_loss(system):
    cluster = begin(system, [2, 3], IMPATIENT)
    stop_in_turn(cluster, 3, kills=True)
    producer = Producer({**cluster.client_settings, "acks": 1})
    producer.produce("events", "in flight")
    assert producer.flush(PATIENCE_SECONDS) == 0
    stop_in_turn(cluster, 2, kills=True)
    cluster.start(3)
    eventually(lambda: state(cluster)["leader"] == 3)
    cluster.start(2)
    eventually(lambda: len(state(cluster)["isr"]) == 2)
    assert "uncommitted records truncated" in cluster.log(2)
    told(cluster, "all is well")


@pytest.mark.parametrize("place", ["file", "topic"])
def test_a_stronger_durability_does_not_hold_for_the_run_that_has_lost_power(system, place):
    cluster = begin(system, [2, 3], IMPATIENT)
    if place == "file":
        cluster.stop(3)
        cluster.launch(3, {"dmq.ack.durability": "page-cache"})
        eventually(lambda: cluster.is_ready(3) and len(state(cluster)["isr"]) == 2)
    else:
        cluster.dmq("config", "set", "--topic", "events", "dmq.ack.durability=page-cache")
    # The copy stands for what a loss of power leaves.
    keep(cluster, 3)
    write(cluster, ["events"])
    stop_in_turn(cluster, 3, kills=True)
    stop_in_turn(cluster, 2)
    attach(cluster, 3)
    cluster.dmq("config", "set", "--topic", "events", "dmq.ack.durability=synced")
    cluster.start(3)
    eventually(lambda: state(cluster)["leader"] == 3 or eligible(cluster) == (2,))
    cluster.start(2)
    assert count(cluster) == 2 * BATCH
    told(cluster, "all is well")


@pytest.mark.parametrize("replicas", [[2], pytest.param([2, 3], marks=pytest.mark.release)])
def test_snapshots_of_a_run_that_was_stopped_in_order_are_reported(system, replicas):
    cluster = begin(system, replicas)
    for node in replicas:
        keep(cluster, node)
    write(cluster, ["events"])
    stop_in_turn(cluster, *replicas)
    attach(cluster, *replicas)
    cluster.start(*replicas)
    told(cluster, "whatever was written to events-0 in between is missing")
    follow(cluster, "set-aside discard .*? --execute")
    told(cluster, "all is well")


def test_a_kill_during_an_orderly_stop_is_no_snapshot(system):
    cluster = begin(system, [2])
    stop_in_turn(cluster, 2)
    (cluster.data(2) / ".kafka_cleanshutdown").unlink()
    cluster.start(2)
    assert count(cluster) == BATCH
    assert not list(cluster.data(2).glob("*-stray"))


def test_a_crash_of_kafka_is_no_snapshot(system):
    cluster = begin(system, [2])
    stop_in_turn(cluster, 2)
    # Kafka 3 takes the marker, registers, and is unfenced.
    (cluster.data(2) / ".kafka_cleanshutdown").unlink()
    stored = dict(re.findall(r"(.+)=(.+)", (cluster.data(2) / "meta.properties").read_text()))
    features = [
        {"name": name, "min_supported_version": 0, "max_supported_version": 99}
        for name in ("metadata.version", "eligible.leader.replicas.version")
    ]
    host, port = cluster.addresses[2].split(":")
    epoch = ask(
        cluster.addresses[1],
        "broker_registration",
        3,
        broker_id=2,
        cluster_id=stored["cluster.id"],
        incarnation_id=uuid.uuid4(),
        listeners=[{"name": "PLAINTEXT", "host": host, "port": int(port), "security_protocol": 0}],
        features=features,
        rack=None,
        log_dirs=[uuid.UUID(bytes=base64.urlsafe_b64decode(stored["directory.id"] + "=="))],
    ).broker_epoch
    # A heartbeat. kio cannot read dmq's tagged fields in the response.
    request(cluster.addresses[1], 63, 0, struct.pack(">xiqq??x", 2, epoch, epoch + 1, False, False))
    cluster.start(2)
    assert count(cluster) == BATCH
    assert not list(cluster.data(2).glob("*-stray"))


@pytest.mark.release
def test_a_replica_that_was_out_of_sync_is_reported_if_it_wins_against_a_snapshot(system):
    cluster = begin(system, [2, 3], {"min.insync.replicas": 1})
    keep(cluster, 3)
    for node in (2, 3):
        write(cluster, ["events"])
        stop_in_turn(cluster, node)
    attach(cluster, 3)
    cluster.start(2)
    cluster.start(3)
    assert count(cluster) == 2 * BATCH
    told(cluster, "the last records of events-0 may be missing")


def test_an_only_replica_on_an_empty_volume_is_reported_and_comes_back(system):
    cluster = begin(system, [2], {"dmq.set.aside.ms": 1})
    cluster.stop(2)
    detach(cluster, 2)
    for _ in range(2):
        cluster.start(2)
        told(cluster, "node 2 has started without the volume that had the records of events-0")
        assert count(cluster) == 0
        cluster.stop(2)
    attach(cluster, 2)
    cluster.start(2)
    assert count(cluster) == BATCH
    told(cluster, "whatever was written to events-0 in between is missing")
    follow(cluster, "set-aside discard .*? --execute")
    told(cluster, "all is well")


@pytest.mark.release
def test_the_loss_of_an_only_replica_can_be_accepted(system):
    cluster = begin(system, [2])
    cluster.stop(2)
    detach(cluster, 2)
    cluster.start(2)
    told(cluster, "has started without the volume")
    follow(cluster, "set-aside discard .*? --execute")
    told(cluster, "all is well")


def test_all_replicas_on_empty_volumes_wait_for_the_real_ones(system):
    cluster = begin(system, [2, 3], idle=["idle"])
    stop_in_turn(cluster, 2, 3)
    detach(cluster, 2, 3)
    for _ in range(2):
        cluster.start(2, 3)
        told(cluster, "no leader for events-0, idle-0: .* has lost its log")
        cluster.stop(2, 3)
    attach(cluster, 2, 3)
    cluster.start(2, 3)
    assert count(cluster) == BATCH
    told(cluster, "all is well")


def test_empty_volumes_with_the_old_directory_ids_are_reported(system):
    cluster = begin(system, [2, 3])
    stop_in_turn(cluster, 2, 3)
    detach(cluster, 2, 3)
    for node in (2, 3):
        cluster.data(node).mkdir()
        shutil.copy(cluster.data(f"kept-{node}") / "meta.properties", cluster.data(node))
    cluster.start(2, 3)
    told(cluster, "has started without the volume that had the records of events-0")
    stop_in_turn(cluster, 2, 3)
    attach(cluster, 2, 3)
    cluster.start(2, 3)
    assert count(cluster) == BATCH


def test_all_replicas_turn_up_under_new_directory_ids(system):
    cluster = begin(system, [2, 3], {"min.insync.replicas": 1})
    cluster.stop(2)
    write(cluster, ["events"])
    cluster.stop(3)
    for node in (2, 3):
        file = cluster.data(node) / "meta.properties"
        file.write_text(re.sub("directory.id=.*", f"directory.id={str(node) * 21}A", file.read_text()))
    cluster.start(2, 3)
    assert count(cluster) == 2 * BATCH
    told(cluster, "all is well")


def test_all_replicas_from_an_earlier_run_are_reported(system):
    cluster = begin(system, [2, 3])
    for node in (2, 3):
        keep(cluster, node)
        cluster.stop(node)
        cluster.start(node)
    write(cluster, ["events"])
    stop_in_turn(cluster, 2, 3)
    attach(cluster, 2, 3)
    cluster.start(2, 3)
    told(cluster, "whatever was written to events-0 in between is missing")


@pytest.mark.parametrize("replicas", [[2, 3], pytest.param([2], marks=pytest.mark.release)])
def test_health_has_a_remedy_when_all_brokers_of_a_partition_are_gone(system, replicas):
    cluster = begin(system, replicas, {"min.insync.replicas": 1})
    stop_in_turn(cluster, *replicas, kills=True)
    detach(cluster, *replicas)
    node, command = told(cluster, r"node.id=(\d) and an empty disk; then dmq (.*? --unclean)").groups()
    cluster.start(int(node))
    cluster.dmq(*command.split())
    write(cluster, ["events"])
    assert count(cluster) == BATCH


def test_the_survivor_of_a_quorum_leads_although_it_was_not_in_sync(system):
    cluster = Cluster(system, SETTINGS)
    create(cluster, {"events": [2, 3, 1]})
    write(cluster, ["events"])
    # An orderly stop takes it out of the in-sync replicas.
    cluster.stop(1)
    cluster.stop(2, 3, kills=True)
    detach(cluster, 2, 3)
    settings = {**cluster.settings_of(1), "log.dirs": cluster.data(1)}
    options = [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
    output = system.run(system.dmq, "cluster", "recover-quorum", *options, "--timeout", "1s").output
    assert "node 1 is the only voter now" in output
    cluster.start(1)
    cluster.start(2, 3)
    assert count(cluster) == BATCH
    told(cluster, "the last records of events-0 may be missing")
    for _ in ("the partition", "the quorum"):
        follow(cluster, "set-aside discard .*? --execute")
    eventually(lambda: "may be missing" not in cluster.health())


def test_records_that_a_recovered_survivor_has_missed_are_a_loss(system):
    cluster = Cluster(system, {**SETTINGS, **IMPATIENT})
    create(cluster, {"events": [1, 2, 3]})
    write(cluster, ["events"])
    # By its own metadata, node 3 stays in sync.
    cluster.stop(3, kills=True)
    write(cluster, ["events"])
    cluster.stop(1, 2, kills=True)
    settings = {**cluster.settings_of(3), "log.dirs": cluster.data(3)}
    options = [f"--set={key}={value}" for key, value in settings.items()]
    assert system.run(system.dmq, "cluster", "recover-quorum", *options, "--timeout", "1s").status == 0
    for is_restart in (False, True):
        if is_restart:
            cluster.stop(3, kills=True)
        cluster.start(3, waits=False)
        eventually(lambda: [one["leader"] for one in cluster.partitions("events")] == [3])
        told(cluster, "the quorum was recovered from one node")
    # Had they returned before the election, the longer log would have won.
    cluster.start(1, 2)
    told(cluster, f"events-0, shorter-leader: {BATCH} records are set aside")
    eventually(lambda: len(state(cluster)["isr"]) == 3)
    cluster.dmq("set-aside", "restore", "events", "--to", "events")
    assert count(cluster) == 2 * BATCH
