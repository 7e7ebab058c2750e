"""No node's clock, settings file or log start offset deletes what the other nodes would keep."""

import json
import os
import shutil
import struct
import subprocess
import time
from unittest import mock

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from clusters import NODES, Cluster
from damaged_logs import SETTINGS, VALUES, create, segments, write
from harness import SCRIPTS
from health_reports import gone
from runbook_entries import following
from scripts.group_offsets import commit_offsets, fetch_offsets
from scripts.waiting import PATIENCE_SECONDS, eventually
from single_requests import ask

YEAR = 365 * 86_400
ALL = len(VALUES)
EAGER = {
    **SETTINGS,
    "log.retention.check.interval.ms": 100,
    "offsets.retention.check.interval.ms": 100,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 100,
    "transaction.state.log.num.partitions": 1,
    "log.cleaner.backoff.ms": 100,
    "broker.heartbeat.interval.ms": 300,
    "auto.leader.rebalance.enable": "false",
}


class Nodes(Cluster):
    """Nodes whose clocks the test sets, with the topic `events` on all of them."""

    def __init__(self, system, count=3, settings=None):
        self.library = system.new_path("clock.so")
        source = SCRIPTS / "clock_stand_in.c"
        subprocess.run(["clang", "-shared", "-fPIC", "-o", self.library, source], check=True)
        self.clocks = {node: system.new_path("clock") for node in NODES}
        for file in self.clocks.values():
            file.write_bytes(bytes(8))
        super().__init__(system, EAGER | (settings or {}), voters=count)
        self.catch_up()
        create(self, {"events": self.nodes})
        write(self, ["events"])
        eventually(lambda: self.stored() == [ALL] * count)

    def launch(self, node, settings=None, name=None):
        with mock.patch.dict(os.environ, LD_PRELOAD=str(self.library), STAND_IN_CLOCK=str(self.clocks[node])):
            super().launch(node, settings, name)

    def set_clocks(self, seconds, *nodes):
        for node in nodes:
            with self.clocks[node].open("r+b") as file:
                file.write(struct.pack("q", seconds))

    def stored(self, topic="events", files="*.log"):
        """How many of the values each node has in its files."""
        contents = [self.content(node, f"{topic}-0*/{files}") for node in self.founders]
        return [sum(value in content for value in VALUES) for content in contents]

    def content(self, node, pattern):
        try:
            return b"".join(file.read_bytes() for file in self.data(node).glob(pattern))
        except FileNotFoundError:
            return self.content(node, pattern)

    def served(self, topic="events"):
        return self.dmq("consume", topic, "-e").count("record ")

    def finding(self, code):
        found = []
        json.JSONDecoder(object_hook=found.append).raw_decode(
            self.dmq("cluster", "health", "--json", status=None)
        )
        return next((one for one in found if one.get("code") == code), None)

    def carry_out(self, code, value=""):
        remedy = eventually(lambda: self.finding(code))["command"]
        self.dmq(*remedy.replace("VALUE", value).split()[1:])

    def wait_until_healthy(self):
        eventually(lambda: "all is well" in self.health())

    def wait_until_in_sync(self, topic):
        self.catch_up()
        eventually(lambda: all(len(one["isr"]) == len(one["replicas"]) for one in self.partitions(topic)))

    def position(self, commits=None):
        consumer = Consumer(self.client_settings | {"group.id": "readers"})
        if commits:
            commit_offsets(consumer, [TopicPartition("events", 0, commits)])
        (found,) = fetch_offsets(consumer, [TopicPartition("events", 0)])
        consumer.close()
        return found.offset

    def send(self, topic, value, key=None):
        """Returns the producer's error, if any."""
        errors = []
        producer = Producer(self.client_settings)
        producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(PATIENCE_SECONDS) == 0
        return errors[0]


def pass_some_checks():
    """That nothing is deleted is no event to wait for."""
    time.sleep(1.5)


@pytest.mark.seconds(20)
def test_two_clocks_that_are_ahead_delete_nothing(system):
    cluster = Nodes(system)
    cluster.position(commits=7)
    cluster.stop(2)
    cluster.set_clocks(YEAR, 2)
    cluster.start(2)
    pass_some_checks()
    assert cluster.stored() == [ALL] * 3
    eventually(lambda: "clock of node 2 is 365 days ahead of that of nodes 1, 3" in cluster.health())
    cluster.dmq("cluster", "health", status=1)

    # The leader jumps too. The only right clock counts while its node is down.
    cluster.set_clocks(YEAR, 1)
    cluster.dmq("config", "set", "--broker", "all", "dmq.clock.wait.ms=0")
    cluster.stop(3)
    pass_some_checks()
    assert (cluster.stored(), cluster.position()) == ([ALL] * 3, 7)

    # What has expired by all clocks still goes.
    cluster.dmq("topic", "alter", "events", "-c", "retention.ms=1000", "--yes")
    eventually(lambda: cluster.stored() == [0, 0, ALL])
    with following("clock-differs", cluster):
        cluster.set_clocks(0, 1, 2)
        cluster.start(3)
    cluster.wait_until_healthy()


@pytest.mark.release
@pytest.mark.seconds(25)
def test_nodes_that_boot_with_wrong_clocks_wait_for_the_third(system):
    cluster = Nodes(system)
    cluster.stop(3)
    cluster.stop(1, 2, kills=True)
    cluster.set_clocks(YEAR, 1, 2)
    cluster.start(1, 2)
    pass_some_checks()
    assert cluster.served() == ALL
    cluster.carry_out("clock-unknown")
    eventually(lambda: cluster.stored() == [0, 0, ALL])
    cluster.start(3)
    cluster.dmq("config", "set", "--broker", "all", "dmq.clock.wait.ms=")
    cluster.catch_up()
    eventually(lambda: not cluster.finding("clock-unknown"))


@pytest.mark.seconds(15)
@pytest.mark.parametrize("count", [1, pytest.param(3, marks=pytest.mark.release)])
def test_a_start_with_all_clocks_far_ahead_counts_as_a_jump(system, count):
    def boot(seconds):
        cluster.stop(*cluster.founders, kills=True)
        cluster.set_clocks(seconds, *NODES)
        cluster.start(*cluster.founders)
        pass_some_checks()

    cluster = Nodes(system, count)
    # The second start must not trust the time of the first. The third one follows an ordinary stop.
    for seconds in (YEAR, YEAR, 3600):
        boot(seconds)
        assert cluster.stored() == [ALL] * count
        cluster.wait_until_healthy()
        assert bool(cluster.finding("clock-jumped")) == (seconds == YEAR)
    cluster.dmq("config", "set", "--broker", "all", "dmq.clock.wait.ms=2000")
    boot(YEAR)
    eventually(lambda: cluster.stored() == [0] * count)


@pytest.mark.release
@pytest.mark.seconds(10)
def test_a_broker_that_stops_after_a_jump_does_not_prolong_the_wait(system):
    cluster = Nodes(system)
    cluster.set_clocks(YEAR, *NODES)
    eventually(lambda: "node 3 has jumped" in cluster.health())
    cluster.stop(3)
    cluster.carry_out("clock-jumped")
    eventually(lambda: cluster.stored() == [0, 0, ALL])


@pytest.mark.seconds(15)
def test_nothing_expires_by_a_jump_until_it_is_confirmed(system):
    bucket = system.new_path("bucket")
    bucket.mkdir()
    tiering = {"dmq.remote.storage.url": f"file://{bucket}", "remote.log.manager.task.interval.ms": 100}
    node = Nodes(system, 1, tiering)
    create(node, {"tiered": [1], "keys": [1]})
    node.dmq("topic", "alter", "tiered", "-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")
    node.dmq("topic", "alter", "keys", "-c", "cleanup.policy=compact", "-c", "min.cleanable.dirty.ratio=0")
    write(node, ["tiered"])
    node.position(commits=7)
    Producer(node.client_settings | {"transactional.id": "writer"}).init_transactions(PATIENCE_SECONDS)
    node.send("keys", None, "tombstone")

    def compact():
        mark = str(time.time_ns()).encode()
        for value in (mark * 500, bytes(10_000), bytes(10_000)):
            node.send("keys", value, "filler")
        eventually(lambda: mark not in node.content(1, "keys-0/*.log"))

    def kept():
        compact()
        asked = [{"name": "events", "partition_indexes": [0]}]
        (topic,) = ask(node.addresses[1], "describe_producers", 0, topics=asked).topics
        return {
            "records": node.served() > 0,
            "uploaded records": node.served("tiered") > 0,
            "tombstone": b"tombstone" in node.content(1, "keys-0/*.log"),
            "offset": node.position() == 7,
            "producer": bool(topic.partitions[0].active_producers),
            "transactional ID": "writer" in node.dmq("transactions", "list"),
        }

    eventually(lambda: node.stored("tiered") == [0])
    before = kept()
    assert all(before.values()), before
    node.set_clocks(YEAR, 1)
    pass_some_checks()
    assert kept() == before
    node.dmq("cluster", "health")
    node.carry_out("clock-jumped")
    eventually(lambda: not any(kept().values()))
    node.dmq("config", "set", "--broker", "all", "dmq.clock.wait.ms=")
    gone(node, "clock-jumped")


@pytest.mark.seconds(10)
def test_what_a_leader_writes_while_its_clock_is_behind_outlasts_the_correction(system):
    cluster = Nodes(system)
    create(cluster, {"stamped": [1, 2, 3]})
    cluster.dmq("topic", "alter", "stamped", "-c", "message.timestamp.type=LogAppendTime")
    cluster.position(commits=1)
    cluster.catch_up()
    leader, coordinator = (cluster.partitions(one)[0]["leader"] for one in ("events", "__consumer_offsets"))
    cluster.set_clocks(-YEAR, leader)
    write(cluster, ["stamped"])
    assert cluster.send("events", "refused").name() == "INVALID_TIMESTAMP"
    with following("timestamps-refused", cluster) as step:
        report = cluster.health()
        assert "UTC" in step("date")
        cluster.set_clocks(-YEAR, coordinator)
        cluster.position(commits=7)
        cluster.set_clocks(0, *NODES)
    cluster.wait_until_healthy()
    pass_some_checks()
    assert (cluster.served("stamped"), cluster.position()) == (ALL, 7)
    assert f"broker {leader} refuses producers, because its clock is 365 days behind" in report
    assert "all is well" not in report


@pytest.mark.seconds(15)
def test_defaults_delete_only_when_all_brokers_have_them(system):
    cluster = Nodes(system)
    cluster.settings |= {"log.retention.ms": 1, "log.retention.bytes": 1}
    for node in (1, 2):
        cluster.stop(node)
        cluster.start(node)
        cluster.wait_until_healthy()
    pass_some_checks()
    assert cluster.stored() == [ALL] * 3
    assert "log.retention.bytes is -1 on broker 3 and 1 on brokers 1, 2" in cluster.health()
    cluster.carry_out("default-differs", value="-1")
    eventually(lambda: "log.retention.ms" not in cluster.health())

    cluster.stop(3)
    pass_some_checks()
    assert cluster.served() == ALL
    cluster.start(3)
    eventually(lambda: cluster.stored() == [2] * 3)
    assert not cluster.finding("default-differs")


@pytest.mark.parametrize(("settings", "days"), [({}, 13), ({"log.retention.hours": 24 * 30}, 29)])
def test_a_position_lasts_as_long_as_the_default_retention(system, settings, days):
    node = Nodes(system, 1, {"dmq.clock.wait.ms": 0, **settings})
    node.position(commits=7)
    node.set_clocks(days * 86_400, 1)
    pass_some_checks()
    assert (node.served(), node.position()) == (ALL, 7)
    node.set_clocks((days + 2) * 86_400, 1)
    eventually(lambda: node.position() < 0)


def test_a_deleted_value_leaves_a_quiet_compacted_topic(system):
    node = Nodes(system, 1, {"dmq.clock.wait.ms": 0, "log.flush.offset.checkpoint.interval.ms": 100})
    node.dmq("topic", "create", "prices", "-c", "cleanup.policy=compact")
    for key, value in ("book", "record 12"), ("lamp", "record 30"), ("lamp", None):
        assert node.send("prices", value, key) is None
    node.set_clocks(8 * 86_400, 1)
    eventually(lambda: node.served("prices") == 1)


def test_an_overdue_scrub_is_made_up_for(system):
    node = Nodes(system, 1)
    node.set_clocks(YEAR, 1)
    with following("scrub-overdue", node) as step:
        step("scrub", is_advised=True)


def trim_by_hand(cluster, node, topic):
    cluster.stop(node)
    for segment in segments(cluster.data(node) / f"{topic}-0")[:2]:
        for file in segment.parent.glob(f"{segment.stem}.*"):
            file.unlink()


@pytest.mark.seconds(20)
@pytest.mark.parametrize(
    "remedy", ["copy", *(pytest.param(one, marks=pytest.mark.release) for one in ("trim", "request"))]
)
def test_a_trimmed_replica_does_not_cut_the_others(system, remedy):
    cluster = Nodes(system)
    create(cluster, {"pair": [1, 2]})
    write(cluster, ["pair"])
    trim_by_hand(cluster, 2, "pair")
    announced = cluster.dmq("cluster", "adopt", cluster.data(2))
    cluster.start(2)
    # The second restart of broker 2 finds no trace in the files. That of broker 1 makes it the leader.
    for node in (2, 1):
        cluster.wait_until_in_sync("pair")
        cluster.stop(node)
        cluster.start(node)
    cluster.wait_until_in_sync("pair")
    pass_some_checks()
    assert cluster.stored("pair") == [ALL, ALL - 10, 0]
    eventually(lambda: cluster.served("pair") == ALL)
    assert announced.startswith("pair-0 lacks offsets 0 to 9")
    assert "broker 2 lacks old records" in cluster.dmq("cluster", "health", status=1)

    if remedy == "copy":
        with following("log-starts-late", cluster) as step:
            cluster.stop(2)
            shutil.rmtree(cluster.data(2) / "pair-0")
            step("adopt", DIRECTORY=cluster.data(2))
            cluster.start(2)
    elif remedy == "trim":
        with following("log-starts-late", cluster) as step:
            first = int(segments(cluster.data(2) / "pair-0")[0].stem)
            step("topic trim", TOPIC="pair", PARTITION=0, OFFSET=first)
    else:
        # DeleteRecords makes the start of the trimmed leader an order, also for a follower that is away.
        cluster.stop(1)
        admin = AdminClient(cluster.client_settings)
        (deletion,) = admin.delete_records([TopicPartition("pair", 0, 10)]).values()
        deletion.result(PATIENCE_SECONDS)
        cluster.start(1)
    left = ALL if remedy == "copy" else ALL - 10
    eventually(lambda: cluster.stored("pair") == [left, left, 0])
    cluster.wait_until_healthy()
    eventually(lambda: not cluster.partitions("pair")[0]["incompleteReplicas"])
    assert cluster.stored("pair", "*.aside") == [0] * 3


@pytest.mark.seconds(10)
def test_followers_set_aside_what_a_new_leader_lacks_for_no_known_reason(system):
    cluster = Nodes(system, settings={"log.retention.check.interval.ms": 300_000})
    trim_by_hand(cluster, 2, "events")
    (cluster.data(2) / "log-start-offset-checkpoint").unlink()
    cluster.dmq("cluster", "adopt", cluster.data(2))
    cluster.start(2)
    cluster.wait_until_in_sync("events")
    cluster.stop(1)
    eventually(lambda: cluster.stored(files="*.aside") == [0, 0, 10])
    cluster.start(1)

    # They outlast a wrong clock too. A node looks at its folders when it starts.
    cluster.stop(3)
    cluster.set_clocks(YEAR, 3)
    cluster.start(3)
    pass_some_checks()
    assert cluster.stored(files="*.aside") == [0, 0, 10]
    cluster.set_clocks(0, 3)
    eventually(lambda: "later-start" in cluster.dmq("set-aside", "list", status=None))
    cluster.dmq("set-aside", "restore", "events", "--all", "--to", "saved")
    assert cluster.served("saved") == 10
