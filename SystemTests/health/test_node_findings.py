"""Nodes tell health why they wait or refuse clients, and the printed remedies work."""

import json
import re
import shutil
import signal
import socket
import struct
import threading
import time
from contextlib import ExitStack, closing, suppress
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import confluent_kafka
import pytest

from clusters import ALONE, Cluster, http
from harness import SECURED, SECURED_NODES, suspend
from health_reports import codes, finding, report
from rest_client import basic
from scripts.frames import choose_mechanism, connect, request, request_on, send_token, text_field
from scripts.waiting import PATIENCE_SECONDS, eventually

FIND_COORDINATOR, API_VERSIONS = 10, 18


def login(user):
    return ["-X", "sasl.mechanism=PLAIN", "-X", f"sasl.username={user}", "-X", "sasl.password=secret"]


@pytest.mark.seconds(30)
def test_a_node_that_waits_for_its_quorum_says_so(system):
    cluster = Cluster(system)
    # A follower, which remembers its leader after the restart.
    leader = json.loads(cluster.dmq("cluster", "quorum", "--json"))["leader"]
    node = leader % 3 + 1
    cluster.stop(node, kills=True)
    cluster.stop(*cluster.nodes, kills=True)
    cluster.launch(node)
    assert "start 2 of voters 1, 2, 3" in finding(system, cluster.addresses[node], "quorum-awaited")["remedy"]

    def points_to_health():
        """On a busy machine the command can time out before the node has answered."""
        failure = cluster.dmq("topic", "list", "--timeout", "2s", status=1)
        assert "SASL" not in failure
        return "dmq cluster health" in failure

    eventually(points_to_health)
    assert "dmq cluster health" in json.dumps(cluster.http(node, "/health/ready")[1])
    status, answer = cluster.http(node, "/api/v1/overview")
    assert status == 503 and "Start 2 of voters" in answer["hint"]
    cluster.launch(leader)
    eventually(lambda: codes(system, cluster.addresses[node]) == {"node-stopped"})


@pytest.mark.seconds(30)
def test_a_waiting_node_follows_the_acls_on_its_disk(system):
    settings = {**SECURED_NODES, "allow.everyone.if.no.acl.found": "true"}
    jaas = "listener.name.clients.plain.sasl.jaas.config"
    settings[jaas] = settings[jaas].replace(";", ' user_eve="secret";')
    cluster = Cluster(system, settings, voters=2, listener="CLIENTS")
    cluster.dmq("acl", "add", "bob", "describe", "cluster", *login("admin"))
    cluster.stop(1, 2, kills=True)
    cluster.launch(1)
    finding(system, cluster.addresses[1], "quorum-awaited", *login("bob"))
    eventually(lambda: codes(system, cluster.addresses[1], *login("eve")) == {"not-authorized"})
    for user, expected in (("bob", ["quorum-awaited"]), ("eve", []), ("unknown", []), (None, [])):
        status, answer = http(cluster.addresses[1], "/api/v1/overview", user=user)
        assert (status, [one["code"] for one in answer.get("problems", [])]) == (503, expected)
        assert ("quorum" in json.dumps(answer)) == bool(expected)
    console = basic("bob") | {"X-Requested-With": "dmq-console"}
    with pytest.raises(HTTPError) as refused:
        urlopen(Request(f"http://{cluster.addresses[1]}/api/v1/login", b"", console))
    assert "quorum" in json.load(refused.value)["message"]


@pytest.mark.seconds(8)
def test_a_waiting_controller_without_a_broker_follows_the_acls_on_its_disk(system):
    cluster = Cluster(system, SECURED_NODES, voters=2, listener="CLIENTS")
    cluster.dmq("acl", "add", "bob", "describe", "cluster", *login("admin"))
    cluster.stop(1, 2, kills=True)
    cluster.launch(
        1,
        {
            "process.roles": "controller",
            "controller.listener.names": "CLIENTS",
            "sasl.mechanism.controller.protocol": "PLAIN",
        },
    )
    finding(system, cluster.addresses[1], "quorum-awaited", *login("bob"))


def test_a_controller_without_a_broker_says_that_it_waits(system):
    cluster = Cluster(system, voters=2, starts=False)
    cluster.launch(1, {"process.roles": "controller", "controller.listener.names": "PLAINTEXT"})
    finding(system, cluster.addresses[1], "quorum-awaited")
    cluster.start(2)
    eventually(lambda: report(system, cluster.addresses[2]).get("healthy"))


@pytest.mark.release
def test_a_waiting_node_does_not_log_the_pings_of_others(system):
    cluster = Cluster(system, voters=1)
    cluster.start(2, 3)
    cluster.catch_up()
    cluster.stop(1, kills=True)
    cluster.stop(2, kills=True)
    cluster.launch(2)
    finding(system, cluster.addresses[2], "quorum-awaited")
    assert set(re.findall(r"client=(\S+) .*the node is starting", cluster.log(2))) == {"dmq"}


@pytest.mark.release
def test_health_examines_a_node_that_begins_to_answer_after_a_third_of_the_time(system):
    cluster = Cluster(system, ALONE, voters=1)
    suspend(cluster.running[1])
    threading.Timer(5.7, cluster.running[1].send_signal, [signal.SIGCONT]).start()
    cluster.dmq("cluster", "health", "--timeout", "15s")


@pytest.mark.seconds(10)
def test_a_broker_whose_id_is_taken_starts_when_the_other_stops(system):
    cluster = Cluster(system, voters=1)
    cluster.start(2)
    twin = cluster.addresses[4]
    cluster.launch(2, {"listeners": f"PLAINTEXT://{twin}"}, name="twin")
    assert "stop that broker" in finding(system, twin, "registration-refused")["remedy"]
    cluster.stop(2)
    eventually(lambda: report(system, twin).get("healthy"))


@pytest.mark.seconds(30)
def test_a_halted_node_says_why(system):
    cluster = Cluster(system)
    eventually(lambda: report(system, cluster.bootstrap).get("healthy"))
    twin = cluster.addresses[4]
    cluster.launch(3, {"listeners": f"PLAINTEXT://{twin}"}, name="twin")
    assert "another process runs with node.id 3" in finding(system, twin, "node-halted")["cause"]
    cluster.stop("twin")
    shutil.rmtree(cluster.data("twin"))
    cluster.start(4)
    eventually(lambda: report(system, twin).get("healthy"))


@pytest.mark.release
@pytest.mark.seconds(30)
def test_a_halted_node_starts_on_its_directories_once_the_cause_is_gone(system):
    cluster = Cluster(system)
    eventually(lambda: report(system, cluster.bootstrap).get("healthy"))
    twin = cluster.addresses[4]
    cluster.launch(3, {"listeners": f"PLAINTEXT://{twin}"}, name="twin")
    assert "restart the node; keep its log directories" in finding(system, twin, "node-halted")["remedy"]
    cluster.stop(3, "twin")
    cluster.launch(3, name="twin")
    eventually(lambda: "all is well: 3 brokers, 3 voters" in cluster.health())


def test_refused_connections_are_named_until_the_limit_is_raised(system):
    cluster = Cluster(system, {**ALONE, "max.connections.per.ip": 20}, voters=1)
    host, port = cluster.bootstrap.split(":")
    with ExitStack() as stack:
        for _ in range(21):
            stack.enter_context(socket.create_connection((host, int(port)), source_address=("127.0.0.2", 0)))
        found = finding(system, cluster.bootstrap, "connections-refused")
    assert "127.0.0.2" in found["cause"]
    overview = http(cluster.bootstrap, "/api/v1/overview")[1]
    assert [problem["code"] for problem in overview["problems"]] == ["connections-refused"]
    cluster.dmq(*re.search("run dmq (.*)", found["remedy"])[1].replace("NUMBER", "50").split())
    eventually(lambda: report(system, cluster.bootstrap).get("healthy"))


def test_a_banned_address_is_no_problem_and_an_override_is_named(system):
    setting = "max.connections.per.ip.overrides"
    cluster = Cluster(system, {**ALONE, setting: "127.0.0.2:0,127.0.0.3:1"}, voters=1)
    host, port = cluster.bootstrap.split(":")

    def connect_from(source):
        return socket.create_connection((host, int(port)), PATIENCE_SECONDS, (source, 0))

    with connect_from("127.0.0.2") as banned:
        assert banned.recv(1) == b""
    cluster.dmq("cluster", "health")
    with connect_from("127.0.0.3"), connect_from("127.0.0.3"):
        assert setting in finding(system, cluster.bootstrap, "connections-refused")["cause"]
        cluster.dmq("config", "set", "--broker", 1, f"{setting}=127.0.0.3:2")
        eventually(lambda: report(system, cluster.bootstrap).get("healthy"))
        with connect_from("127.0.0.3") as second:
            assert request_on(second, API_VERSIONS, 0, b"")


def test_an_internal_topic_that_does_not_fit_is_named(system):
    cluster = Cluster(system, {**ALONE, "dmq.broker.partitions.max": 3}, voters=1)

    def has_coordinator():
        return request(cluster.bootstrap, FIND_COORDINATOR, 0, text_field("group")).find(b"127.0.0.1") > 0

    assert not has_coordinator()
    assert (
        "raise dmq.broker.partitions.max"
        in finding(system, cluster.bootstrap, "internal-topic-refused")["cause"]
    )
    cluster.dmq("config", "set", "--broker", "all", "dmq.broker.partitions.max=100")
    eventually(has_coordinator)
    eventually(lambda: report(system, cluster.bootstrap).get("healthy"))


def test_a_full_group_is_named(system):
    cluster = Cluster(system, {**ALONE, "group.consumer.max.size": 1}, voters=1)
    cluster.dmq("topic", "create", "events", "--partitions", 2)
    settings = {**cluster.client_settings, "group.id": "readers", "group.protocol": "consumer"}
    with ExitStack() as stack:
        for _ in range(2):
            stack.enter_context(closing(confluent_kafka.Consumer(settings))).subscribe(["events"])
        assert "group.consumer.max.size" in finding(system, cluster.bootstrap, "group-full")["remedy"]
    cluster.stop(1)
    cluster.settings["group.consumer.max.size"] = 2
    cluster.start(1)
    with ExitStack() as stack:
        members = [stack.enter_context(closing(confluent_kafka.Consumer(settings))) for _ in range(2)]
        for member in members:
            member.subscribe(["events"])
        eventually(
            lambda: sum(member.poll(0.1) is None and bool(member.assignment()) for member in members) == 2
        )
        cluster.dmq("cluster", "health")


def test_connections_without_a_login_leave_users_their_memory(system):
    # The deadline for logins must not be what frees the memory.
    broker = system.broker({**SECURED, "dmq.request.memory.bytes": 8 << 20, "dmq.login.timeout.ms": 600_000})
    settings = {"bootstrap.servers": broker.address, "security.protocol": "SASL_PLAINTEXT"}
    producer = confluent_kafka.Producer(settings | dict(word.split("=") for word in login("admin")[1::2]))
    with ExitStack() as stack:
        strangers = [stack.enter_context(connect(broker.address)) for _ in range(300)]
        for stranger in strangers:
            stranger.sendall(struct.pack(">ihh", 500_000, API_VERSIONS, 0))
        errors = []
        producer.produce("events", bytes(900_000), on_delivery=lambda error, _: errors.append(error))
        deadline = time.monotonic() + PATIENCE_SECONDS
        while producer.flush(0.5) and time.monotonic() < deadline:
            for stranger in strangers:
                with suppress(OSError):
                    stranger.send(b"\0")
        assert errors == [None]


def test_only_a_connection_without_a_login_meets_the_deadline(system):
    broker = system.broker({**SECURED, "dmq.login.timeout.ms": 4000})
    with connect(broker.address) as user, connect(broker.address) as stranger:
        token = b"\0admin\0secret"
        choose_mechanism(user, "PLAIN")
        send_token(user, token)
        request_on(stranger, API_VERSIONS, 0, b"")
        # Otherwise the time-out for idle connections would pass the test.
        stranger.settimeout(PATIENCE_SECONDS)
        assert stranger.recv(1) == b""
        assert request_on(user, API_VERSIONS, 0, b"")
