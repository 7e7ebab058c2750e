"""Commands, tools of Kafka and the balancer, while disks are slow and replicas or leaders move."""

import itertools
import json
import re
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from clusters import FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from harness import suspend
from leaders import WITHOUT_DEMOTIONS, partition_leader
from mirror_sites import Site
from queue_jobs import Jobs
from relays import METADATA, Relay
from rest_client import Rest
from scripts.frames import request
from scripts.ports import free_port
from scripts.waiting import SHORT_PAUSE, eventually, wait_for

NOT_CONTROLLER = 41
BROKER_REGISTRATION, UNREGISTER_BROKER = 62, 64


def move(cluster, replicas, topic="events", partition=0):
    body = {"topic": topic, "partition": partition, "replicas": replicas}
    eventually(lambda: cluster.http(1, "/api/v1/metadata/reassignments", body)[0] == 200)


def quorum(cluster):
    return json.loads(cluster.dmq("cluster", "quorum", "--json"))


def leaders(cluster):
    return {partition["leader"] for partition in cluster.partitions("events")}


@pytest.mark.seconds(40)
def test_slow_disks_on_all_nodes_keep_the_leaders_spread_and_elect_a_controller(system):
    fault = system.new_path("fault")
    cluster = Cluster(system, {"dmq.disk.fault.file": fault})
    cluster.dmq("topic", "create", "events", "-p", 6)
    controller = quorum(cluster)["leader"]
    jobs = Jobs(cluster.addresses[controller % 3 + 1], topic="events")
    fault.write_text("slow 1000")
    jobs.send("before")
    cluster.stop(controller, kills=True)
    for partition in range(6):
        jobs.send("after", partition=partition)
    eventually(lambda: leaders(cluster) == set(cluster.running))


@pytest.mark.seconds(15)
@pytest.mark.parametrize("release", ["cluster balance --release", "broker uncordon 3"])
def test_a_broker_that_is_emptied_by_hand_stays_empty_until_it_is_released(system, release):
    cluster = Cluster(system, WITHOUT_DEMOTIONS)
    cluster.dmq("topic", "create", "events", "-p", 12, "-r", 1)
    # The command waits only 2 s for a broker that lags, and without the topic nothing would be moved.
    cluster.catch_up()
    for number, partition in enumerate(cluster.partitions("events")):
        if partition["replicas"] == [3]:
            move(cluster, [1 + number % 2], partition=number)
    eventually(lambda: "moved off it by hand" in cluster.dmq("cluster", "balance"))
    cluster.dmq("cluster", "balance", "--start")
    eventually(lambda: cluster.balance()["state"] == "balanced" and cluster.replica_count(3) == 0)
    cluster.dmq(*release.split())
    eventually(lambda: cluster.replica_count(3) > 0)


@pytest.mark.seconds(5)
def test_followers_describe_their_producers(system):
    cluster = Cluster(system)
    cluster.dmq("topic", "create", "events")
    body = b"\0\2\7events\2" + struct.pack(">i", 0) + b"\0\0"

    def code(node):
        return request(cluster.addresses[node], 61, 0, body).partition(b"events")[2][5:7]

    eventually(lambda: [code(node) for node in cluster.running] == [b"\0\0"] * 3)


@pytest.mark.seconds(5)
def test_a_standby_controller_sends_kafkas_heartbeats_away(system):
    cluster = Cluster(system)
    body = b"\0" + struct.pack(">iqq??", 9, 1, 0, False, False) + b"\0"
    answers = [request(cluster.addresses[node], 63, 0, body, client="9") for node in cluster.running]
    assert NOT_CONTROLLER in [struct.unpack_from(">h", answer, 5)[0] for answer in answers]


def test_the_group_version_is_stored_and_accepted(system):
    def levels(site):
        features = map(json.loads, site.dmq("cluster features --json").splitlines())
        return [feature["level"] for feature in features if "group.version" in feature.values()]

    assert levels(Site(system)) == [1]
    older = Site(system, {"dmq.new.cluster.features": "kafka-3.9"})
    assert levels(older) == [0]
    older.dmq("cluster features --set group.version=2", 1)
    older.dmq("cluster features --set group.version=1")
    older.dmq("cluster features --set group.version=0", 1)
    assert levels(older) == [1]


@pytest.mark.seconds(10)
@pytest.mark.parametrize(("replicas", "target"), [([1, 2], [1, 3]), ([1, 2, 3], [1, 2, 3])])
def test_a_move_and_an_absent_broker_do_not_change_the_replicas_of_a_backup(system, replicas, target):
    cluster, folder = Cluster(system, FIXED_LEADERS), system.new_path("backup")
    cluster.dmq("topic", "create", "events")
    move(cluster, replicas)
    eventually(lambda: cluster.partitions("events")[0]["replicas"] == replicas)
    cluster.stop(3)
    move(cluster, target)
    cluster.dmq("backup", folder)
    cluster.dmq("topic", "delete", "events")
    for node in cluster.running:
        eventually(lambda node=node: cluster.http(node, "/api/v1/metadata/topics/events")[0] == 404)
    if target != replicas:
        cluster.start(3)
    cluster.dmq("restore", folder)
    assert len(eventually(lambda: cluster.partitions("events"))[0]["replicas"]) == len(target)


def with_fourth_broker(system, settings):
    cluster = Cluster(system, WITHOUT_BALANCER | settings)
    cluster.start(4)
    cluster.dmq("topic", "create", "events")
    Jobs(cluster.addresses[1], topic="events").send(*"abc")
    return cluster


def place(cluster, replicas, topic="events"):
    move(cluster, replicas, topic)
    eventually(lambda: cluster.partitions(topic)[0]["replicas"] == replicas)


@pytest.mark.seconds(10)
def test_a_trim_follows_a_leader_that_changes(system):
    cluster = with_fourth_broker(system, {})
    place(cluster, [4])
    place(cluster, [4, 1, 2])
    eventually(lambda: len(cluster.partitions("events")[0]["isr"]) == 3)
    suspend(cluster.running[4])
    line = ["topic", "trim", "events", "--before-offset", "2", "--verbose", "-b", cluster.addresses[1]]
    trim, log = system.start("trim", system.dmq, *line)
    eventually(lambda: leaders(cluster) != {4})
    cluster.stop(4, kills=True)
    assert trim.wait(60) == 0, log.read_text()


@pytest.mark.seconds(10)
def test_rest_does_not_deny_a_group_whose_coordinator_is_away(system):
    cluster = with_fourth_broker(system, {"offsets.topic.num.partitions": 1})
    cluster.dmq("group", "reset-offsets", "readers", "-t", "events", "--to-earliest", "--execute")
    place(cluster, [4], "__consumer_offsets")
    cluster.stop(4)
    request(cluster.addresses[1], UNREGISTER_BROKER, 0, b"\0" + struct.pack(">i", 4) + b"\0")
    assert Rest(cluster.addresses[1]).send("GET", "groups/readers").status == 503


def test_a_kafka_broker_that_joins_a_cluster_of_dmq_gets_no_setting_that_it_cannot_read(system):
    site = Site(system, {"dmq.new.cluster.features": "kafka-3.9"})
    site.dmq("topic create before -c segment.bytes=100000")
    cluster_id = site.admin.list_topics().cluster_id.encode()
    listener = b"\2\x0aPLAINTEXT\x0a127.0.0.1" + struct.pack(">Hhb", free_port(), 0, 0)
    # Only Kafka has the metadata version 1.
    feature = b"\2\x11metadata.version" + struct.pack(">hhb", 1, 21, 0)
    body = struct.pack(">bib22s16s", 0, 9, 23, cluster_id, b"incarnation") + listener + feature
    body += struct.pack(">b?b16sb", 0, False, 2, b"directory", 0)
    assert request(site.address, BROKER_REGISTRATION, 2, body)[5:7] == b"\0\0"
    assert "node 9" in site.dmq("topic create after -c segment.bytes=100000", 1)


@pytest.mark.seconds(10)
def test_a_trim_is_stored_on_every_replica_when_it_is_confirmed(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "events", "-p", 1)
    Jobs(cluster.addresses[1], topic="events").send("a", "b")
    eventually(lambda: len(cluster.partitions("events")[0]["isr"]) == 3)
    cluster.dmq("topic", "trim", "events", "--all")
    for node in cluster.running:
        assert re.search(r"events 0 [1-9]", (cluster.data(node) / "log-start-offset-checkpoint").read_text())


@pytest.mark.seconds(20)
def test_a_drain_is_planned_while_replicas_move(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.start(4)
    cluster.dmq("topic", "create", "events", "-p", 1)
    cluster.catch_up()

    def are_planned():
        return all(plan.done() for plan in plans)

    def has_ended(replicas):
        return cluster.partitions("events")[0]["replicas"] == replicas or are_planned()

    with ThreadPoolExecutor(5) as pool:
        plans = [pool.submit(cluster.dmq, "broker", "drain", 1, "--dry-run") for _ in range(50)]
        for node in itertools.takewhile(lambda _: not are_planned(), itertools.cycle([3, 4])):
            move(cluster, [1, 2, node])
            wait_for("the move", partial(has_ended, [1, 2, node]), pause=SHORT_PAUSE)
        assert not [plan.result() for plan in plans if "no other broker" in plan.result()]


class LaggingBroker(Relay):
    """While it lags, it repeats its first response to each Metadata request."""

    def __init__(self):
        super().__init__()
        self.lags, self.responses = False, {}

    def respond(self, request, pass_on):
        if not self.lags or int.from_bytes(request[:2]) != METADATA:
            return pass_on(request)
        return request[4:8] + self.responses.setdefault(request[8:], pass_on(request)[4:])


@pytest.mark.seconds(10)
def test_a_drain_is_planned_through_a_broker_that_still_shows_a_completed_move(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "events", "-p", 1)
    with LaggingBroker() as relay:
        cluster.start_behind(relay, 4)
        cluster.fill(5000)
        cluster.throttle(1000)
        move(cluster, [1, 2, 4])
        cluster.catch_up()
        relay.lags = True
        command = [system.dmq, "broker", "drain", 1, "--dry-run", "-b", relay.address]
        # Each run picks one of the four brokers.
        for _ in range(15):
            system.run(*command)
        assert len(cluster.partitions("events")[0]["replicas"]) == 4
        cluster.throttle(None)
        eventually(lambda: cluster.partitions("events")[0]["replicas"] == [1, 2, 4])
        for _ in range(15):
            plan = system.run(*command)
            assert plan.status == 0 and "no other broker" not in plan.output, plan.output


@pytest.mark.parametrize("count", [1, 3])
def test_a_partition_that_is_moving_gets_its_new_number_of_replicas(system, count):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "events", "-p", 1, "--replicas", 2, "-c", "min.insync.replicas=1")
    cluster.fill(5000)
    cluster.throttle(1000)
    leader = partition_leader(cluster, "events")
    move(cluster, [node for node in cluster.nodes if node != leader])
    cluster.catch_up()
    cluster.dmq("topic", "alter", "events", "--replicas", count)
    cluster.throttle(None)
    eventually(lambda: "all is well" in (health := cluster.health()) and "moving" not in health)
    cluster.catch_up()
    assert len(cluster.partitions("events")[0]["replicas"]) == count
    assert len(cluster.dmq("consume", "events", "-e").splitlines()) == 5000


def test_a_deletion_that_its_client_has_given_up_is_not_forwarded_later(system):
    cluster = Cluster(system, voters=1)
    cluster.start(2)
    cluster.dmq("topic", "create", "events", "--partitions", 1)
    cluster.stop(1, kills=True)
    words = ("topic", "delete", "events", "-b", cluster.addresses[2], "--timeout", "1s")
    # Broker 2 holds back metadata that name the killed leader, so an attempt can end before its deletion.
    eventually(lambda: "did not answer DeleteTopics" in system.run(system.dmq, *words).output)
    cluster.start(1)
    # Broker 2 forwards this one after its next attempt at the deletion would have been due.
    cluster.catch_up()
    time.sleep(0.5)
    assert "events" in cluster.dmq("topic", "list")
