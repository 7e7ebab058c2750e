"""Planned changes of leaders, and restarts, lose no acknowledged record and fail no call."""

import collections
import signal
import socket
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import pytest
from confluent_kafka import ElectionType, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from harness import ROOT, suspend
from installed_programs import java_class_path
from relays import LIST_GROUPS, METADATA
from scripts.frames import connect, request_on
from scripts.waiting import PATIENCE_SECONDS, wait_for

PYTHON_CLIENTS = ["librdkafka", "kafka-python", "aiokafka"]


def assign(cluster, topic, replicas):
    for number, each in enumerate(replicas):
        body = {"topic": topic, "partition": number, "replicas": each}
        assert cluster.http(1, "/api/v1/metadata/reassignments", body)[0] == 200


def elect(cluster, node):
    body = {"topic": "events", "partition": 0, "type": "PREFERRED"}
    status, answer = cluster.http(node, "/api/v1/metadata/elections", body)
    assert status == 200, answer


def leaders(cluster, topic):
    return [partition["leader"] for partition in cluster.partitions(topic)]


@pytest.mark.seconds(6)
@pytest.mark.parametrize("change", ["election", "reassignment", "stop"])
def test_records_with_acks_1_reach_a_stalled_follower_before_it_leads(system, change):
    # The follower would be demoted for its silence, and would not be elected.
    cluster = Cluster(system, FIXED_LEADERS, voters=1)
    cluster.start(2, 3)
    cluster.catch_up()
    admin = AdminClient({"bootstrap.servers": cluster.addresses[1], "log_level": 0})
    admin.create_topics([NewTopic("events", 1, replica_assignment=[[2, 3, 1]])])["events"].result()
    cluster.fill(1)
    if change == "election":
        assign(cluster, "events", [[3, 2, 1]])
    stalled = cluster.running.pop(3)
    suspend(stalled)
    # More than the sockets between the brokers hold.
    producer, errors = Producer(cluster.client_settings | {"acks": 1, "log_level": 0}), []
    for _ in range(100):
        producer.produce("events", b"x" * 200_000, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(PATIENCE_SECONDS) == 0
    assert errors == [None] * 100

    changes = {
        "election": partial(elect, cluster, 2),
        "reassignment": partial(assign, cluster, "events", [[3, 1]]),
        "stop": partial(cluster.stop, 2),
    }
    with ThreadPoolExecutor(1) as pool:
        changed = pool.submit(changes[change])
        time.sleep(1.5)
        if change == "election":
            # Broker 2 has forwarded the election. Its other requests to the controller do not wait for it.
            assert cluster.http(2, "/api/v1/users", {"name": "ada", "password": "secret"})[0] == 200
            assert not changed.done()
        stalled.send_signal(signal.SIGCONT)
        changed.result()
    wait_for("the new leader", lambda: leaders(cluster, "events") == [3])
    cluster.fill(1)
    assert len(cluster.dmq("consume", "events", "--exit").split()) == 102


@pytest.mark.seconds(8)
def test_an_election_replaces_a_leader_that_cannot_open_its_log(system):
    cluster = Cluster(system, FIXED_LEADERS, voters=1)
    cluster.start(2, 3)
    cluster.catch_up()
    (cluster.data(2) / "events-0").write_text("in the way")
    admin = AdminClient(cluster.client_settings | {"log_level": 0})
    admin.create_topics([NewTopic("events", 1, replica_assignment=[[2, 3, 1]])])["events"].result()
    wait_for("the offline replica", lambda: "partition offline" in cluster.log(2))
    assign(cluster, "events", [[3, 1]])
    wait_for("the new leader", lambda: leaders(cluster, "events") == [3])
    cluster.fill(1)


@pytest.mark.seconds(5)
def test_clients_that_list_groups_are_told_when_a_broker_leaves_and_returns(system):
    cluster = Cluster(system, WITHOUT_BALANCER)
    cluster.catch_up()

    def list_groups(node):
        host, port = cluster.addresses[node].split(":")
        connection = socket.create_connection((host, int(port)), PATIENCE_SECONDS)
        connection.sendall(struct.pack(">ihhih", 10, 16, 0, 1, -1))
        assert connection.recv(4096)[8:10] == b"\0\0"
        return connection

    def listed():
        admin = AdminClient({"bootstrap.servers": cluster.addresses[1], "log_level": 0})
        return sorted(admin.list_topics(timeout=PATIENCE_SECONDS).brokers)

    with list_groups(3) as connection, list_groups(2) as other, ThreadPoolExecutor(1) as pool:
        stopped = pool.submit(cluster.stop, 3)
        assert connection.recv(1) == b""
        assert listed() == [1, 2]
        assert stopped.result() == [0]
        request_on(other, LIST_GROUPS, 0, b"")
        assert other.recv(1) == b""
    with list_groups(1) as connection:
        cluster.start(3)
        assert connection.recv(1) == b""
        assert listed() == [1, 2, 3]


def count_brokers(connection):
    return struct.unpack_from(">i", request_on(connection, METADATA, 1, struct.pack(">i", 0)))[0]


@pytest.mark.seconds(8)
def test_a_returning_broker_is_not_shown_to_a_lister_before_its_connection_ends(system):
    """aiokafka would fail that call, because its own list of brokers is older."""
    cluster = Cluster(system, WITHOUT_BALANCER | {"dmq.lanes": 1}, voters=1)

    def finishes_its_call(node):
        """The connection waits only for a moment, which a busy machine can miss."""
        with connect(cluster.addresses[1]) as lister, connect(cluster.addresses[1]) as other:
            request_on(lister, LIST_GROUPS, 0, b"")
            # Metadata responses are complete for a moment after ListGroups; the next test covers that.
            time.sleep(0.2)
            cluster.launch(node)
            wait_for("the new broker", lambda: count_brokers(other) == node, pause=0.01)
            try:
                assert count_brokers(lister) == node - 1
                request_on(lister, LIST_GROUPS, 0, b"")
            except (struct.error, ConnectionError):
                return False
            return lister.recv(1) == b""

    assert any(map(finishes_its_call, range(2, 6)))


@pytest.mark.seconds(3)
def test_a_returning_broker_is_shown_to_a_lister_just_after_its_list(system):
    """Another broker may have closed its connection after that list, and aiokafka then refreshes here."""
    cluster = Cluster(system, WITHOUT_BALANCER | {"dmq.lanes": 1}, voters=1)

    def is_shown(node):
        """A busy machine can miss the moment."""
        with ExitStack() as stack:
            other, listers = stack.enter_context(connect(cluster.addresses[1])), []

            def is_known():
                lister = stack.enter_context(connect(cluster.addresses[1]))
                request_on(lister, LIST_GROUPS, 0, b"")
                if count_brokers(other) == node:
                    return True
                listers.append(lister)
                return False

            assert not is_known()
            cluster.launch(node)
            wait_for("the new broker", is_known, pause=0.02)
            try:
                return count_brokers(listers[-1]) == node
            except (struct.error, ConnectionError):
                return False

    assert any(map(is_shown, range(2, 6)))


def start_client(system, cluster, name, end):
    if name in PYTHON_CLIENTS:
        script = ROOT / "SystemTests/fixtures/steady_clients.py"
        return system.start(name, sys.executable, "-B", script, name, cluster.bootstrap, name, end)
    properties = system.new_path("client.properties")
    properties.write_text(f"bootstrap.servers={cluster.bootstrap}\n")
    classes = java_class_path()
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "--class-path", classes]
    return system.start(name, "java", *options, "Scenario", properties, "steady", name, end)


def outcomes(log):
    found = collections.defaultdict(list)
    for line in log.read_text().splitlines():
        word, _, rest = line.partition(" ")
        found[word].append(rest)
    return found


@pytest.mark.release
@pytest.mark.seconds(90)
def test_four_clients_at_their_defaults_outlast_elections_and_a_rolling_restart(system):
    names, end = [*PYTHON_CLIENTS, "java"], system.new_path("end")
    cluster = Cluster(system, WITHOUT_BALANCER, defaults={})
    cluster.catch_up()
    for name in names:
        cluster.dmq("topic", "create", name, "--partitions", 3, "--replicas", 3)
    # With a group there are coordinators, which load their state after each election.
    cluster.dmq("group", "reset-offsets", "readers", "-t", "java", "--to-earliest", "--execute")
    clients = {name: start_client(system, cluster, name, end) for name in names}

    def await_progress():
        """Every client makes another round of calls, and has another record acknowledged."""
        for name, (_, log) in clients.items():
            before = outcomes(log)

            def has_advanced(log=log, before=before):
                now = outcomes(log)
                calls = [len(each["answered"]) + len(each["failed"]) for each in (before, now)]
                return calls[1] > calls[0] and len(now["acknowledged"]) > len(before["acknowledged"])

            wait_for(f"progress of {name}", has_advanced)

    await_progress()
    admin = AdminClient(cluster.client_settings | {"log_level": 0})
    places = [TopicPartition(name, number) for name in names for number in range(3)]
    for turn in range(1, 21):
        replicas = [[(turn + number + place) % 3 + 1 for place in range(3)] for number in range(3)]
        for name in names:
            assign(cluster, name, replicas)
        results = admin.elect_leaders(ElectionType.PREFERRED, places).result()
        assert turn == 1 or set(results.values()) == {None}
        await_progress()
    for node in (1, 2, 3):
        assert cluster.stop(node) == [0]
        time.sleep(3)
        cluster.start(node)
        await_progress()
    end.touch()

    problems = {}
    for name, (process, log) in clients.items():
        assert process.wait(PATIENCE_SECONDS) == 0
        seen = outcomes(log)
        stored = collections.Counter(cluster.dmq("consume", name, "--exit").split())
        repeated = [value for value, count in stored.items() if count > 1 and value.isdigit()]
        lost = set(seen["acknowledged"]) - set(stored)
        print(name, {word: len(lines) for word, lines in seen.items()}, "repeated:", len(repeated))
        problems[name] = [*lost, *seen["failed"], *seen["refused"]]
    assert problems == {name: [] for name in names}
