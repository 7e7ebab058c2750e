"""`max.connections` and `max.connection.creation.rate` with the prefix of a listener."""

import socket
import struct
import time
from contextlib import ExitStack, suppress

import pytest

from health_reports import finding, printed
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, wait_for

API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)


class Node:
    def __init__(self, system, stack, settings):
        self.system, self.stack = system, stack
        self.ports = {name: free_port() for name in ["NODES", "OUTSIDE", "INSIDE"]}
        listeners = {
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in self.ports.items()),
            "listener.security.protocol.map": ",".join(f"{name}:PLAINTEXT" for name in self.ports),
            "inter.broker.listener.name": "NODES",
        }
        self.log = system.broker(listeners | settings).log
        self.address = f"127.0.0.1:{self.ports['NODES']}"

    def connect(self, listener):
        """An open connection that has been served, or None."""
        address = ("127.0.0.1", self.ports[listener])
        connection = self.stack.enter_context(socket.create_connection(address, PATIENCE_SECONDS))
        try:
            connection.sendall(API_VERSIONS)
            return connection if connection.recv(4096) else None
        except ConnectionError:
            return None

    def dmq(self, *words):
        finished = self.system.run(self.system.dmq, *words, "-b", self.address)
        assert finished.status == 0, finished.output
        return finished.output


@pytest.fixture
def start(system):
    with ExitStack() as stack:
        yield lambda settings: Node(system, stack, settings)


def test_a_listener_has_its_own_limit_and_health_has_the_remedy(system, start):
    key = "listener.name.outside.max.connections"
    node = start({key: 2})
    first = node.connect("OUTSIDE")
    assert first and node.connect("OUTSIDE") and not node.connect("OUTSIDE")
    assert all(node.connect("INSIDE") for _ in range(3))
    first.close()
    wait_for("room", lambda: node.connect("OUTSIDE"))
    assert key in str(finding(system, node.address, "near-limit"))
    refused = finding(system, node.address, "connections-refused")
    assert f"{key} is 2" in str(refused)
    node.dmq(*printed(refused, NUMBER=3))
    wait_for("the new limit", lambda: node.connect("OUTSIDE"))
    assert not node.connect("OUTSIDE")


@pytest.mark.seconds(5)
@pytest.mark.parametrize(
    "key",
    [
        "max.connections",
        pytest.param("max.connections.per.ip", marks=pytest.mark.release),
        pytest.param("listener.name.plaintext.max.connections", marks=pytest.mark.release),
    ],
)
def test_the_remedy_works_while_the_limit_is_reached(system, key):
    address = system.broker({key: 3}).address
    host, port = address.split(":")

    def dmq(*words):
        return system.run(system.dmq, *words, "-b", address, "--timeout", "20s")

    with ExitStack() as stack:

        def connect():
            return stack.enter_context(socket.create_connection((host, int(port)), PATIENCE_SECONDS))

        def is_served():
            connection = connect()
            with suppress(ConnectionError):
                connection.sendall(API_VERSIONS)
                return bool(connection.recv(4096))
            return False

        assert dmq("topic", "create", "events").status == 0
        for _ in range(3):
            wait_for("a place", is_served)
        # Neither other clients nor silent ones keep a spare connection.
        assert not any(is_served() for _ in range(40))
        assert all(silent.recv(1) == b"" for silent in [connect() for _ in range(20)])
        refused = finding(system, address, "connections-refused")
        assert dmq(*printed(refused, NUMBER=30)).status == 0
        wait_for("the new limit", is_served)


@pytest.mark.release
def test_spare_connections_carry_no_records(system):
    address = system.broker({"max.connections": 1}).address
    host, port = address.split(":")

    def is_answered(api, version, body):
        frame = struct.pack(">hhih3s", api, version, 1, 3, b"dmq") + body
        with socket.create_connection((host, int(port)), PATIENCE_SECONDS) as connection:
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            return bool(connection.recv(4096))

    fetch = (1, 4, struct.pack(">iiiibi", -1, 0, 0, 1000, 0, 0))
    assert is_answered(*fetch)
    with ExitStack() as stack:
        for _ in range(2):
            stack.enter_context(socket.create_connection((host, int(port))))
        assert is_answered(18, 0, b"") and not is_answered(*fetch)


def test_a_stored_limit_of_0_closes_a_listener_unless_nodes_need_it(start):
    node = start({})
    node.dmq(
        "config",
        "set",
        "--broker",
        "all",
        *(f"listener.name.{name}.max.connections=0" for name in ["nodes", "inside"]),
    )
    wait_for("the warning", lambda: "setting=listener.name.nodes.max.connections" in node.log.read_text())
    wait_for("the limit", lambda: not node.connect("INSIDE"))
    assert node.connect("NODES") and node.connect("OUTSIDE")


def test_keys_of_listeners_that_have_no_effect_get_a_warning(start):
    node = start({})
    for key, warning in {
        "OUTSIDE.max.connections": "lower case",
        "outside.max.conections": "no setting of a listener",
        "outsde.max.connections": "inside, nodes, outside",
    }.items():
        assert warning in node.dmq("config", "set", "--broker", "all", f"listener.name.{key}=3")
    assert "warning" not in node.dmq(
        "config", "set", "--broker", 1, "listener.name.outside.max.connections=3"
    )


def test_a_listener_has_its_own_rate_even_that_of_nodes(start):
    node = start({"listener.name.nodes.max.connection.creation.rate": 10})
    began = time.monotonic()
    # A second's worth passes at once.
    assert all(node.connect("NODES") for _ in range(20))
    assert time.monotonic() - began > 0.9
