"""Commands name an advertised address that they cannot reach, as in a container with a remapped port."""

import socket

import pytest

from clusters import Cluster
from commands import dmq
from harness import AUTHORIZER
from scripts.ports import free_port
from scripts.waiting import eventually


def advertising(system, published, settings=None):
    return system.broker({"advertised.listeners": f"PLAINTEXT://{published}", **(settings or {})}).address


@pytest.mark.parametrize("kind", ["refused", "no response", "another cluster"])
def test_health_names_the_address_and_not_the_quorum(system, kind):
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        if kind == "no response":
            holder.listen()
        published = f"127.0.0.1:{holder.getsockname()[1]}"
        if kind == "another cluster":
            published = system.broker().address
        output = dmq(system, f"cluster health -b {advertising(system, published)}", status=1)
    assert f"broker 1 advertises {published}" in output and kind in output
    assert "quorum" not in output and output.count("broken") == 1


@pytest.mark.parametrize("line", ["topic create t", "cluster quorum", "group list", "config list --broker 1"])
def test_other_commands_name_it_even_without_permissions(system, line):
    published = f"127.0.0.1:{free_port()}"
    address = advertising(system, published, AUTHORIZER)
    command = f"{line} -b {address} --timeout 1s"
    # On a busy machine, an attempt can end before it has learned the address.
    eventually(lambda: f"broker 1 advertises {published}" in dmq(system, command, status=1))


def test_producers_and_consumers_name_it_while_they_keep_trying(system):
    address = advertising(system, f"127.0.0.1:{free_port()}")
    for words in (["produce", "t", "--file", __file__], ["consume", "t"], ["consume", "t", "-g", "g"]):
        _, log = system.start("client", system.dmq, *words, "-b", address)
        eventually(lambda log=log: "advertised.listeners" in log.read_text())


@pytest.mark.seconds(15)
def test_one_wrong_address_of_three_is_told_from_a_broker_that_is_down(system):
    cluster = Cluster(system, starts=False)
    outer = {node: f"127.0.0.1:{free_port()}" for node in cluster.founders}
    advertised = {**outer, 3: f"127.0.0.1:{free_port()}"}
    for node in cluster.founders:
        inner = f"PLAINTEXT://{cluster.addresses[node]}"
        settings = {
            "listeners": f"{inner},OUTER://{outer[node]}",
            "advertised.listeners": f"{inner},OUTER://{advertised[node]}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTER:PLAINTEXT",
        }
        cluster.launch(node, settings)
    eventually(lambda: all(map(cluster.is_ready, cluster.founders)) and "well: 3 brokers" in cluster.health())
    # The addresses are checked as node 1 lists them, and it may know less than the controller.
    cluster.catch_up()
    output = dmq(system, f"cluster health -b {outer[1]}", status=1)
    assert f"broker 3 advertises {advertised[3]}" in output and output.count("advertises") == 1
    assert "quorum" not in output and "at risk" not in output
    cluster.stop(3, kills=True)
    assert "advertises" not in dmq(system, f"cluster health -b {outer[1]} --timeout 6s", status=1)


def test_health_names_an_address_that_all_brokers_advertise(system):
    ports = {node: free_port() for node in (1, 2, 3)}
    cluster = Cluster(system, starts=False)
    for node in cluster.founders:
        inner = f"PLAINTEXT://{cluster.addresses[node]}"
        settings = {
            "listeners": f"{inner},OUTER://127.0.0.1:{ports[node]}",
            "advertised.listeners": f"{inner},OUTER://127.0.0.1:{ports[1]}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTER:PLAINTEXT",
        }
        cluster.launch(node, settings)
    eventually(lambda: all(map(cluster.is_ready, cluster.founders)) and "well: 3 brokers" in cluster.health())
    # The addresses are checked as node 1 lists them, and it may know less than the controller.
    cluster.catch_up()
    output = dmq(system, f"cluster health -b 127.0.0.1:{ports[1]}", status=1)
    assert f"advertises 127.0.0.1:{ports[1]} (so does another broker)" in output and "quorum" not in output
