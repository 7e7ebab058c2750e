"""Findings about nodes and settings end when the operator does what health prints."""

import json
import re
import signal
import time

import pytest

from clusters import ALONE, WITHOUT_BALANCER, Cluster
from damaged_logs import create
from harness import SECURED, suspend
from health_reports import codes, findings, gone, printed, told
from leaders import WITHOUT_DEMOTIONS
from runbook_entries import Address, following
from scripts.ports import free_port
from scripts.waiting import eventually

IMPATIENT = {"dmq.balancer.delay.ms": 200, "dmq.broker.probation.ms": 1000, **WITHOUT_DEMOTIONS}


def wait_until_whole(cluster):
    def can_change_voters():
        nodes = json.loads(cluster.dmq("cluster", "quorum", "--json").splitlines()[-1])["nodes"]
        return all(node["directoryID"] for node in nodes)

    eventually(lambda: f": {len(cluster.nodes)} brokers" in cluster.health())
    eventually(can_change_voters)
    cluster.catch_up()


def with_brokers(system, settings, *brokers):
    """Node 1 is the only voter."""
    cluster = Cluster(system, {**IMPATIENT, **settings}, voters=1)
    cluster.start(*brokers)
    wait_until_whole(cluster)
    return cluster


def test_a_user_is_allowed_to_see_health(system):
    address = system.broker(SECURED).address
    with following("not-authorized", Address(system, address), user="bob") as step:
        step("acl add", user="admin", is_advised=True, USER="bob")


def test_features_are_turned_on(system):
    cluster = with_brokers(system, {"dmq.new.cluster.features": "kafka-3.9"}, 2)
    found = eventually(lambda: findings(system, cluster.bootstrap))
    commands = [printed(one) for one in found if one["code"] == "feature-off"]
    assert len(commands) == 2
    for command in commands:
        cluster.dmq(*command)
    gone(cluster, "feature-off")


def test_two_voters_get_a_third(system):
    cluster = Cluster(system, voters=2)
    cluster.start(3)
    wait_until_whole(cluster)
    with following("two-voters", cluster) as step:
        step("add-controller", is_advised=True, ID=3)


@pytest.mark.release
def test_lone_brokers_become_one_cluster(system):
    cluster = Cluster(system, {"zookeeper.connect": f"127.0.0.1:{free_port()}"}, starts=False)
    cluster.launch(1, ALONE)
    command = printed(told(cluster, "lone-broker"))
    assert command == ["server", "--set", "controller.quorum.voters=ID@HOST:PORT,..."]
    cluster.stop(1)
    cluster.data(1).rename(cluster.data("lone"))
    cluster.start(1, 2, 3)
    wait_until_whole(cluster)
    gone(cluster, "lone-broker")


@pytest.mark.parametrize("code", ["address-unreachable", "safeguard-ignored"])
def test_a_setting_is_corrected(system, code):
    name, value = {
        "address-unreachable": ("advertised.listeners", f"PLAINTEXT://127.0.0.1:{free_port()}"),
        "safeguard-ignored": (
            "listener.name.plaintext.oauthbearer.sasl.jaas.config",
            "M required oauth.custom.claim.check=x;",
        ),
    }[code]
    cluster = Cluster(system, ALONE, voters=1)
    cluster.stop(1)
    cluster.launch(1, {name: value})
    told(cluster, code)
    cluster.stop(1)
    cluster.start(1)
    gone(cluster, code)


def test_replicas_that_were_placed_by_hand_are_spread_over_the_racks(system):
    cluster = Cluster(system, IMPATIENT, voters=1, starts=False)
    for node, rack in enumerate("aab", 1):
        cluster.settings["broker.rack"] = rack
        cluster.start(node)
    wait_until_whole(cluster)
    create(cluster, {"events": [1, 2]})
    with following("racks-not-spread", cluster) as step:
        assert "dmq cluster balance --release" in step("balance", is_advised=True)
        cluster.dmq("cluster", "balance", "--release")
    eventually(lambda: 3 in cluster.partitions("events")[0]["isr"])


@pytest.mark.seconds(10)
@pytest.mark.release
def test_a_lost_voter_is_unregistered_and_removed(system):
    cluster = Cluster(system, {**IMPATIENT, "dmq.balancer.lost.broker.ms": 1000})
    wait_until_whole(cluster)
    cluster.stop(3)
    # A lost broker is a detail of its cause.
    for start in ("broker unregister", "cluster remove-controller"):
        cluster.dmq(*printed(told(cluster, "node-stopped", start), start))
    gone(cluster, "node-stopped")


@pytest.mark.seconds(10)
@pytest.mark.parametrize(
    "remedy",
    [
        "replace",
        *(
            pytest.param(one, marks=pytest.mark.release)
            for one in ("add a broker", "lower the number of replicas")
        ),
    ],
)
def test_the_replicas_of_a_lost_broker_have_no_place(system, remedy):
    cluster = with_brokers(system, {"dmq.balancer.lost.broker.ms": 1000}, 2, 3)
    cluster.dmq("topic", "create", "events", "-p", 3, "-r", 3)
    cluster.fill(10)
    cluster.stop(3)
    with following("balancer-blocked", cluster) as step:
        stopped = told(cluster, "node-stopped")
        assert remedy in step.found["remedy"] + stopped["remedy"]
        assert "add a broker" in step("balance", status=None)
        if remedy == "lower the number of replicas":
            cluster.dmq("topic", "alter", "events", "-r", 2)
        else:
            cluster.start(4)
            cluster.catch_up()
        if remedy == "replace":
            cluster.dmq(*printed(stopped, NEW=4))
        else:
            with following("broker-lost", cluster, detail="broker unregister") as inner:
                assert inner.found["code"] == "node-stopped"
                inner("unregister", is_advised=True, ID=3)
    assert len(cluster.dmq("consume", "events", "--exit").splitlines()) == 10


def test_an_unregistered_broker_is_drained(system):
    cluster = with_brokers(system, WITHOUT_BALANCER, 2, 3)
    create(cluster, {"events": [3, 2]})
    cluster.fill(10)
    cluster.stop(3)
    cluster.wait_offline(3)
    cluster.dmq("broker", "unregister", 3)
    cluster.catch_up()
    with following("broker-unregistered", cluster) as step:
        step("drain", is_advised=True, ID=3)
    assert len(cluster.dmq("consume", "events", "--exit").splitlines()) == 10


@pytest.mark.release
def test_a_replica_catches_up(system):
    cluster = with_brokers(system, {**WITHOUT_BALANCER, "min.insync.replicas": 1}, 2)
    cluster.dmq("topic", "create", "events", "-r", 2)
    cluster.throttle(1000)
    cluster.catch_up()
    cluster.stop(2)
    cluster.fill(8000)
    cluster.launch(2)
    with following("out-of-sync", cluster, TOPIC="events") as step:
        assert "dmq topic describe" in step.found["remedy"]
        eventually(lambda: re.search(r"2: \d+ records", step("topic describe")))
        cluster.throttle(None)


@pytest.mark.release
@pytest.mark.seconds(20)
def test_a_paused_node_goes_on(system):
    cluster = with_brokers(system, {}, 2)
    suspend(cluster.running[2])
    with following("node-silent", cluster) as step:
        assert step.found["nodes"] == [2]
        cluster.running[2].send_signal(signal.SIGCONT)


@pytest.mark.release
@pytest.mark.seconds(15)
def test_stopped_voters_are_started(system):
    cluster = Cluster(system)
    wait_until_whole(cluster)
    cluster.stop(2, 3, kills=True)
    # The findings about the quorum's leader, silent voters and a bare majority are details of their causes.
    assert "start voters 2, 3" in told(cluster, "no-majority", "quorum has no leader")["remedy"]
    with following("no-majority", cluster, leads_to="node-stopped") as step:
        host, port = cluster.addresses[1].split(":")
        assert "no majority" in step("cluster health", status=1, HOST=host, PORT=port)
        step("systemctl start", node=2)
        assert step("journalctl", node=2)
    with following("bare-majority", cluster, detail="after the loss of another voter") as bare:
        assert bare.found["code"] == "node-stopped"
        with following("voter-silent", cluster, detail="voter 3 does not follow the metadata") as silent:
            assert re.search(r"^ +3 +voter .*never", silent("cluster quorum"), re.M)
            with following("node-stopped", cluster) as step:
                assert step("journalctl", node=3)
                step("systemctl start", node=3)
        assert "all is well" in bare("cluster health")


@pytest.mark.release
def test_a_listed_controller_without_a_broker_votes_again(system):
    cluster = Cluster(system, starts=False)
    cluster.launch(3, {"process.roles": "controller", "controller.listener.names": "PLAINTEXT"}, name="voter")
    cluster.start(1, 2)
    wait_until_whole(cluster)
    eventually(lambda: "votes no more" in cluster.dmq("cluster", "remove-controller", 3, status=None))
    with following("voters-differ", cluster) as step:
        step("cluster quorum")
        host, port = cluster.addresses[3].split(":")
        step("add-controller", is_advised=True, ID=3, HOST=host, PORT=port)


@pytest.mark.release
def test_founders_that_are_killed_have_not_lost_their_volumes(system):
    cluster = Cluster(system)
    # Nodes review what they have heard once a second, and would forget it after five anyway.
    time.sleep(1.2)
    cluster.stop(2, 3, kills=True)
    end = time.monotonic() + 4
    while time.monotonic() < end:
        assert "voters-lost-volumes" not in codes(system, cluster.bootstrap)
