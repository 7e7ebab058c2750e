"""Commands of several steps, whose requests are sent again although the first attempt has worked."""

import json
import signal
import subprocess
import threading

import pytest

from clusters import NODES, Cluster
from harness import suspend
from leaders import WITHOUT_DEMOTIONS
from relays import METADATA, Relay
from scripts.waiting import PATIENCE_SECONDS, eventually

CREATE_TOPICS, DELETE_TOPICS, CREATE_PARTITIONS, DELETE_GROUPS, ALTER_CREDENTIALS = 19, 20, 37, 42, 51
UNREGISTER_BROKER, ADD_VOTER, REMOVE_VOTER = 64, 80, 81


class RepeatingRelay(Relay):
    """Loses the response to the first attempt of some requests, and makes the second itself."""

    def __init__(self):
        super().__init__()
        self.keys, self.repeated = set(), set()
        # Called once, before the next of these requests.
        self.interruptions = []

    def respond(self, request, pass_on):
        key = int.from_bytes(request[:2])
        if key in self.keys:
            self.repeated.add(key)
            if self.interruptions:
                self.interruptions.pop()()
            pass_on(request)
        return pass_on(request)


@pytest.fixture
def relay():
    with RepeatingRelay() as server:
        yield server
        assert server.repeated == server.keys


@pytest.fixture
def cluster(system, relay):
    # Another controller would get requests past the relay, so a stall must cause no election.
    settings = {"num.partitions": 1, "controller.quorum.fetch.timeout.ms": 30_000}
    nodes = Cluster(system, settings | WITHOUT_DEMOTIONS, voters=1, starts=False)
    nodes.start_behind(relay, 1)
    return nodes


def test_voters_are_changed_and_a_broker_is_replaced(cluster, relay):
    relay.keys = {ADD_VOTER, REMOVE_VOTER, UNREGISTER_BROKER}
    cluster.start(2, 3)
    assert cluster.dmq("cluster", "add-controller", 2) == "node 2 is a voter\n"
    assert "a voter already" in cluster.dmq("cluster", "add-controller", 2, status=1)
    assert cluster.dmq("cluster", "remove-controller", 2) == "node 2 votes no more\n"
    assert "is no voter" in cluster.dmq("cluster", "remove-controller", 2, status=1)
    cluster.stop(3)
    cluster.wait_offline(3)
    assert "broker 3 is unregistered" in cluster.dmq("broker", "replace", 3, 2)


def test_a_queue_a_user_and_a_deleted_topic_go_completely(system, cluster, relay):
    password = system.new_path("password")
    password.write_text("a long secret")
    cluster.dmq("user", "add", "ann", "--password-file", password)
    cluster.dmq("queue", "create", "jobs")
    cluster.dmq("topic", "create", "kept", "--config", "dmq.delete.grace.ms=1h")
    cluster.dmq("topic", "delete", "kept")
    relay.keys = {DELETE_TOPICS, DELETE_GROUPS, ALTER_CREDENTIALS}
    cluster.dmq("user", "remove", "ann")
    cluster.dmq("queue", "delete", "jobs")
    cluster.dmq("topic", "purge", "kept")
    for listing in ("user list", "queue list", "topic list", "topic list --deleted"):
        assert cluster.dmq(*listing.split(), "--json") == ""


def test_a_user_is_removed_whose_mechanism_has_just_changed(system, cluster, relay):
    password = system.new_path("password")
    password.write_text("a long secret")

    def add(mechanism):
        cluster.dmq("user", "add", "ann", "--password-file", password, "--mechanism", mechanism)

    add("SCRAM-SHA-256")
    relay.keys = {ALTER_CREDENTIALS}
    relay.interruptions = [lambda: (cluster.dmq("user", "remove", "ann"), add("SCRAM-SHA-512"))]
    cluster.dmq("user", "remove", "ann")
    assert cluster.dmq("user", "list", "--json") == ""


@pytest.mark.parametrize("ignored", [set(), pytest.param({METADATA}, marks=pytest.mark.release)])
def test_a_topic_that_has_just_come_back_is_not_called_purged(cluster, relay, ignored):
    cluster.dmq("topic", "create", "kept", "--config", "dmq.delete.grace.ms=1h")
    cluster.dmq("topic", "delete", "kept")
    relay.keys = {DELETE_TOPICS}
    relay.interruptions = [lambda: (cluster.dmq("topic", "undelete", "kept"), relay.ignored.update(ignored))]
    assert "kept purged" not in cluster.dmq("topic", "purge", "kept", status=1)


def test_topics_are_created_and_restored(system, cluster, relay):
    relay.keys = {CREATE_TOPICS}
    cluster.dmq("topic", "create", "events")
    assert "exists already" in cluster.dmq("topic", "create", "events", status=1)
    cluster.fill(3, size=1)
    backup = system.new_path("backup")
    cluster.dmq("backup", backup)
    cluster.dmq("topic", "delete", "events")
    cluster.dmq("restore", backup)
    assert cluster.dmq("consume", "events", "--exit") == "x\n" * 3


def test_an_import_creates_its_topic_and_adds_partitions(system, cluster, relay):
    relay.keys = {CREATE_TOPICS, CREATE_PARTITIONS}
    command = [system.dmq, "produce", "copy", "--from-json", "-b", relay.address]
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as importer:
        importer.stdin.write(b'{"topic":"t","partition":0,"offset":0,"value":"first"}\n')
        eventually(lambda: len(cluster.partitions("copy")) == 1)
        importer.communicate(b'{"topic":"t","partition":2,"offset":0,"value":"second"}\n', PATIENCE_SECONDS)
    assert importer.returncode == 0
    assert sorted(cluster.dmq("consume", "copy", "--exit").split()) == ["first", "second"]


@pytest.mark.seconds(5)
def test_a_voter_is_replaced_while_another_stalls(system):
    # A demoted broker would take no replicas.
    cluster = Cluster(system, WITHOUT_DEMOTIONS)
    cluster.start(4)
    leader = json.loads(cluster.dmq("cluster", "quorum", "--json"))["leader"]
    old, stalled = set(NODES) - {leader}
    cluster.stop(old)
    process = cluster.running[stalled]
    # Long enough for the leader to resign, with the new voter in its log.
    release = threading.Timer(1.5, process.send_signal, [signal.SIGCONT])

    class NewVoter(Relay):
        """The leader calls a new voter just before it adds it."""

        once = threading.Lock()

        def respond(self, request, pass_on):
            if self.once.acquire(blocking=False):
                suspend(process)
                release.start()
            return pass_on(request)

    with NewVoter() as address:
        address.broker_port = int(cluster.addresses[4].rpartition(":")[2])
        steps = cluster.dmq("broker", "replace", old, 4, "--address", address.address, "--timeout", "60s")
    release.join()
    assert f"node 4 is a voter\nnode {old} votes no more\n" in steps
    assert f"broker {old} is unregistered" in steps
