"""The metadata quorum with real processes: new disks, a lost majority, new addresses and new listeners."""

import json
import shutil
import subprocess

import pytest

from clusters import NODES, Quorum
from harness import SCRIPTS
from health_reports import accept_recovery
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, wait_for


@pytest.fixture
def cluster(system):
    return Quorum(system)


@pytest.mark.seconds(25)
def test_disks_are_replaced_in_turn_and_twins_change_nothing(cluster):
    for node in NODES:
        cluster.launch(node)
    cluster.create_events()
    for node in (3, 2):
        before = cluster.disks()[node]
        cluster.stop(node)
        shutil.rmtree(cluster.data(node))
        cluster.launch(node)
        wait_for("the new disk votes", lambda n=node, old=before: cluster.disks().get(n, old) != old)
        cluster.wait_until_healthy()
        assert "this voter has another disk than the quorum knows" in cluster.log(node)
        assert "log directories of this broker are missing" in cluster.log(node)

    disks = cluster.disks()
    leader = cluster.quorum()["leader"]
    for number, node in enumerate((leader, leader % 3 + 1)):
        listener = f"PLAINTEXT://127.0.0.{10 + number}:{cluster.port}"
        # The twin of the leader takes the leader's address for its own, as after copying the settings.
        advertised = {"advertised.listeners": listener} if node != leader else {}
        cluster.launch(node, {"listeners": listener, **advertised}, name=f"twin{number}")
    for twin in ("twin0", "twin1"):
        wait_for(
            "the twin gives up", lambda name=twin: "another process runs with node.id" in cluster.log(name)
        )
    cluster.wait_until_healthy()
    assert cluster.disks() == disks
    assert "127.0.0.11:" not in cluster.must("cluster", "quorum")
    assert cluster.count() == 100


@pytest.mark.seconds(25)
def test_a_lost_majority_is_recovered_from_a_node_that_has_missed_changes(cluster):
    def recover(node, *words, seconds=1):
        return cluster.attempt("cluster", "recover-quorum", *cluster.options(node), *words, seconds=seconds)

    for node in NODES:
        cluster.launch(node)
    cluster.create_events()
    assert "in use by another process" in recover(1).stderr
    cluster.stop(1)
    assert "the quorum works" in recover(1, seconds=PATIENCE_SECONDS).stderr
    cluster.must("topic", "create", "later", "--replicas", 2)
    wait_for("node 2 has its replica", (cluster.data(2) / "later-0").exists)
    cluster.write(50)
    cluster.stop(2, 3, kills=True)
    shutil.rmtree(cluster.data(3))
    assert "empty or not mounted" in recover(3).stderr

    found = [json.loads(recover(node, "--dry-run", "--json").stdout) for node in (1, 2)]
    assert (found[0]["epoch"], found[0]["endOffset"]) < (found[1]["epoch"], found[1]["endOffset"])
    assert [node["replicas"] for node in found] == [3, 4]
    assert (cluster.data(1) / ".kafka_cleanshutdown").exists()
    assert not (cluster.data(2) / ".kafka_cleanshutdown").exists()

    # The worse survivor is chosen. Node 2 returns as an old voter, with later metadata and more records.
    assert "node 1 is the only voter now" in recover(1).stdout
    for node in NODES:
        cluster.launch(node)
    for node in (2, 3):
        wait_for("it is a broker", lambda n=node: cluster.log(n).count("unfenced by the controller") >= 2)
        cluster.must("cluster", "add-controller", node)
    accept_recovery(cluster.system, cluster.bootstrap)
    cluster.wait_until_healthy()
    assert "later" not in cluster.must("topic", "list")
    assert list(cluster.data(2).glob("later-0.*-stray"))
    cluster.write(10)
    assert cluster.count() == 160


@pytest.mark.seconds(20)
def test_nodes_find_each_other_at_new_addresses(cluster, system, monkeypatch):
    def start_all(addresses, settings=lambda node: {}):
        for node, address in zip(NODES, addresses, strict=True):
            cluster.launch(
                node, {"listeners": f"PLAINTEXT://127.0.0.{address}:{cluster.port}", **settings(node)}
            )

    def publish(addresses):
        for node, address in zip(NODES, addresses, strict=True):
            (names / "next").write_text(f"127.0.0.{address}")
            (names / "next").rename(names / f"pod-{node}")

    def named(node):
        return {"advertised.listeners": f"PLAINTEXT://pod-{node}:{cluster.port}"}

    names, library = system.new_path("names"), system.new_path("names.so")
    names.mkdir()
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SCRIPTS / "names_stand_in.c"], check=True)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    monkeypatch.setenv("STAND_IN_NAMES", str(names))
    start_all((1, 2, 3))
    cluster.create_events()

    # All move at once, and only controller.quorum.voters says where to.
    cluster.stop(*NODES, kills=True)
    cluster.move_to({node: f"pod-{node}" for node in NODES})
    publish((11, 12, 13))
    start_all((11, 12, 13), named)
    cluster.wait_until_healthy()

    # Each gets the address of another one, and the names follow late.
    cluster.stop(*NODES, kills=True)
    start_all((12, 13, 11), named)
    wait_for("a node notices", lambda: any("wrong node at an address" in cluster.log(node) for node in NODES))
    publish((12, 13, 11))
    cluster.wait_until_healthy()

    # All move again, with bootstrap servers, which have no node IDs.
    cluster.stop(*NODES, kills=True)
    cluster.move_to({node: f"127.0.0.2{node}" for node in NODES})
    servers = ",".join(cluster.addresses.values())
    start_all(
        (21, 22, 23),
        lambda _: {"controller.quorum.voters": "", "controller.quorum.bootstrap.servers": servers},
    )
    cluster.wait_until_healthy()
    cluster.write(10)
    assert cluster.count() == 110


def tls_settings(system):
    folder = system.new_path("certificates")
    hosts = [word for node in NODES for word in ("--host", f"127.0.0.{node}")]
    assert system.run(system.dmq, "tls", "make-test-certificates", folder, *hosts).status == 0
    return {
        "ssl.keystore.location": folder / "node.pem",
        "ssl.truststore.location": folder / "ca.pem",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT,NEW:SSL",
    }


@pytest.mark.seconds(25)
def test_controllers_get_tls_in_three_rolling_restarts(cluster, system):
    tls = tls_settings(system)
    ports = {"PLAINTEXT": cluster.port, "OLD": free_port(), "NEW": free_port()}

    def start(node, names):
        listeners = ",".join(f"{name}://127.0.0.{node}:{ports[name]}" for name in ["PLAINTEXT", *names])
        own = {"listeners": listeners, "controller.listener.names": ",".join(names)}
        cluster.launch(node, tls | own | {"controller.quorum.voters": cluster.voters_at(ports[names[0]])})

    for node in NODES:
        start(node, ["OLD"])
    cluster.create_events()
    for names in (["OLD", "NEW"], ["NEW", "OLD"], ["NEW"]):
        for node in NODES:
            cluster.stop(node)
            start(node, names)
            cluster.wait_until_healthy()
    wait_for(
        "the old listener is forgotten", lambda: f":{ports['OLD']}" not in cluster.must("cluster", "quorum")
    )
    assert cluster.count() == 100


def test_the_listener_of_nodes_need_not_be_the_first(cluster, system):
    tls, port = tls_settings(system), free_port()
    for node in NODES:
        listeners = f"PLAINTEXT://127.0.0.{node}:{cluster.port},NEW://127.0.0.{node}:{port}"
        own = {"listeners": listeners, "inter.broker.listener.name": "NEW"}
        cluster.launch(node, tls | own | {"controller.quorum.voters": cluster.voters_at(port)})
    cluster.create_events()
    assert cluster.count() == 100


@pytest.mark.seconds(8)
@pytest.mark.parametrize("setting", ["inter.broker.listener.name", "controller.listener.names"])
def test_a_new_voter_is_added_at_the_listener_of_the_voters(cluster, system, setting):
    tls, port = tls_settings(system), free_port()
    for node in NODES:
        listeners = f"PLAINTEXT://127.0.0.{node}:{cluster.port},NEW://127.0.0.{node}:{port}"
        own = {"listeners": listeners, setting: "NEW", "controller.quorum.voters": cluster.voters_at(port)}
        cluster.launch(node, tls | own)
    cluster.wait_until_healthy()
    cluster.must("cluster", "remove-controller", 3)
    cluster.must("cluster", "add-controller", 3)
    assert f"127.0.0.3:{port}" in cluster.must("cluster", "quorum")
    cluster.wait_until_healthy()
