"""The entries of the runbook about the quorum and the nodes, whose faults no other test stages."""

import shutil
import socket
import time
from contextlib import ExitStack

import pytest

from clusters import ALONE, NODES, Cluster
from commands import dmq
from mirror_sites import Site
from relays import LIST_GROUPS, Relay
from runbook_entries import Address, following, settings_file
from scripts.waiting import eventually


def await_brokers(cluster):
    eventually(lambda: f": {len(cluster.nodes)} brokers" in cluster.health())
    eventually(
        lambda: '"directoryID":null' not in cluster.dmq("cluster", "quorum", "--json").replace(" ", "")
    )
    cluster.catch_up()


@pytest.mark.release
def test_one_voter_gets_two_more(system):
    cluster = Cluster(system, voters=1)
    cluster.start(2, 3)
    await_brokers(cluster)
    with following("one-voter", cluster) as step:
        for node in (2, 3):
            step("add-controller", ID=node)
    assert cluster.voters() == [1, 2, 3]


@pytest.mark.release
def test_a_vote_moves_to_a_third_rack(system):
    class Racks(Cluster):
        def settings_of(self, node):
            return {**super().settings_of(node), "broker.rack": "abbc"[node - 1]}

    cluster = Racks(system)
    with following("voters-share-rack", cluster) as step:
        assert "rack b has voters 2, 3" in step.found["text"]
        cluster.start(4)
        await_brokers(cluster)
        step("add-controller", NEW=4)
        step("remove-controller", ID=3)


@pytest.mark.release
def test_a_voter_that_was_taken_off_the_list_is_removed(system):
    cluster = Cluster(system, voters=2)
    await_brokers(cluster)
    cluster.stop(1, 2)
    cluster.founders = range(1, 2)
    cluster.launch(1)
    with following("voters-differ", cluster) as step:
        cluster.start(2)
        await_brokers(cluster)
        assert step("cluster quorum").count(" voter ") == 1
        step("remove-controller", ID=2)
    assert cluster.voters() == [1]


def write_line(cluster, topic, text):
    dmq(cluster.system, f"produce {topic} -b {cluster.bootstrap}", text.encode())


def with_a_record(system):
    cluster = Cluster(system)
    await_brokers(cluster)
    cluster.dmq("topic", "create", "events", "-p", 1)
    write_line(cluster, "events", "first")
    cluster.catch_up()
    return cluster


def recover(cluster, survivor):
    """As docs/guide/lost-volumes.md, whose commands have their own test."""
    file = settings_file(cluster, survivor)
    dmq(cluster.system, f"cluster recover-quorum --config {file} --timeout 1s")
    cluster.start(survivor)


def rejoin(cluster, *nodes):
    cluster.start(*nodes)
    for node in nodes:
        cluster.dmq("cluster", "add-controller", node)


@pytest.mark.release
@pytest.mark.seconds(30)
def test_the_second_cluster_is_saved_and_emptied_and_the_quorum_of_the_first_is_recovered(system):
    cluster, saved = with_a_record(system), system.new_path("saved")
    cluster.stop(*NODES, kills=True)
    for node in (2, 3):
        shutil.rmtree(cluster.data(node))
    cluster.start(2, 3)
    write_line(cluster, "events", "second")
    cluster.launch(1)
    with following("two-clusters", cluster, leads_to="quorum-recovered") as step:
        host, port = cluster.addresses[2].split(":")
        step("dmq backup", NEW_FOLDER=saved, HOST=host, PORT=port)
        cluster.stop(*NODES)
        for node in (2, 3):
            aside = system.new_path("aside")
            aside.mkdir()
            step("find", node=node, NEW_FOLDER=aside)
            assert not list(cluster.data(node).iterdir())
        recover(cluster, 1)
        rejoin(cluster, 2, 3)
        step("dmq restore", NEW_FOLDER=saved)
    with following("quorum-recovered", cluster) as step:
        assert "events" in step("topic list")
        step("user list")
        step("acl list", status=None)
        step("set-aside list")
        step("discard")
    for topic, record in (("events", "first"), ("events-saved", "second")):
        assert cluster.dmq("consume", topic, "--exit").split() == [record]


@pytest.mark.release
@pytest.mark.seconds(15)
def test_a_check_is_made_with_more_time(system):
    class Late(Relay):
        def respond(self, request, pass_on):
            if int.from_bytes(request[:2]) == LIST_GROUPS and is_busy:
                time.sleep(10)
            return pass_on(request)

    is_busy = True
    with Late() as relay:
        Site(system, None, relay.listener)
        with following("check-not-made", Address(system, relay.address)) as step:
            assert "all is well" in step("--timeout")
            is_busy = False


def test_the_limit_of_connections_is_raised_while_it_is_reached(system):
    cluster = Cluster(system, {**ALONE, "max.connections": 20}, voters=1)
    host, port = cluster.bootstrap.split(":")
    with ExitStack() as stack:
        for _ in range(21):
            stack.enter_context(socket.create_connection((host, int(port))))
        with following("connections-refused", cluster) as step:
            step("config set", ID=1, NUMBER=100)


def test_a_tiny_quota_gets_its_unit(system):
    cluster = Cluster(system, ALONE, voters=1)
    cluster.dmq("quota", "set", "--client", "importer", "producer_byte_rate=10")
    with following("quota-tiny", cluster) as step:
        assert "importer" in step("quota list")
        step("quota set", CLIENT="importer")


@pytest.mark.parametrize("scope", ["1", "all"])
def test_the_last_broker_is_uncordoned(system, scope):
    cluster = Cluster(system, ALONE, voters=1)
    cluster.dmq("config", "set", "--broker", scope, "cordoned.log.dirs=*")
    with following("all-brokers-cordoned", cluster) as step:
        if scope == "all":
            step("config set")
        step("uncordon", ID=1)
    cluster.dmq("topic", "create", "events")
