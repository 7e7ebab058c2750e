"""Clones of running nodes, restored volumes, and `dmq cluster detach`."""

import json
import re
import signal
import socket
import subprocess
import time

import pytest

from clusters import ALONE, NODES, Cluster, Quorum
from damaged_logs import create
from harness import Broker, suspend
from health_reports import finding
from mirror_sites import Site
from object_stores import QUICK_TIERING
from runbook_entries import following, settings_file
from scripts.waiting import wait_for
from volume_copies import copy_volume, copy_volumes, detach

WAITS = "another process runs with this node's IDs"


@pytest.fixture
def original(system):
    cluster = Quorum(system)
    cluster.start(*NODES)
    cluster.create_events()
    return cluster


def restore(original, *nodes):
    copy = Quorum(original.system)
    copy_volumes(original, {node: copy.data(node) for node in nodes})
    return copy


def elsewhere(cluster, number, advertises=None):
    """The address and the settings of a process on another machine."""
    address = f"127.0.0.{number}:{cluster.port}"
    advertised = f"PLAINTEXT://{advertises or address}"
    return address, {"listeners": f"PLAINTEXT://{address}", "advertised.listeners": advertised}


def health_at(system, address):
    return system.run(system.dmq, "cluster", "health", "-b", address, "--timeout", "3s", "--json").output


def await_waiting(cluster, name):
    wait_for(f"{name} decides", lambda: re.search(f"{WAITS}|dmq node \\d, cluster", cluster.log(name)))
    assert WAITS in cluster.log(name)


def occupy(address):
    """A socket at a killed node's address. The kernel frees the port shortly after the process has ended."""
    host, port = address.split(":")

    def bind():
        try:
            return socket.create_server((host, int(port)))
        except OSError:
            return None

    return wait_for("the port", bind)


def places(cluster):
    return cluster.must("cluster", "quorum") + cluster.must("broker", "list")


@pytest.mark.seconds(25)
def test_clones_wait_and_are_named(original, system):
    original.addresses[4] = f"127.0.0.4:{original.port}"
    original.start(4)
    copy_volumes(original, {node: original.data(f"clone{node}") for node in (*NODES, 4)})
    follower = original.quorum()["leader"] % 3 + 1
    clones = {}
    for node in (*NODES, 4):
        # One clone even advertises the address of its original.
        same = original.addresses[node] if node == follower else None
        clones[node], settings = elsewhere(original, 20 + node, same)
        original.launch(node, settings, name=f"clone{node}")
    for node in clones:
        await_waiting(original, f"clone{node}")
        wait_for("the cluster names it", lambda n=node: f"a copy of node {n} waits" in original.health())
    wait_for("the clone explains itself", lambda: "node-is-copy" in health_at(system, clones[follower]))

    # A restart of the original is no chance for the clone.
    original.stop(4, kills=True)
    original.write(10)
    original.start(4)
    assert not re.search(r"127\.0\.0\.2\d", places(original))
    assert original.stop(*(f"clone{node}" for node in clones)) == [0] * 4
    wait_for("the alarm ends", lambda: "all is well" in original.health())
    assert original.count() == 110
    assert not any(WAITS in original.log(node) for node in clones)


@pytest.mark.seconds(20)
def test_a_killed_node_moves_and_its_old_disk_does_not_come_back(original):
    node = original.quorum()["leader"] % 3 + 1
    old, (new, settings) = original.settings_of(node), elsewhere(original, 21)
    copy_volume(original, node, original.data("old"))
    original.stop(node, kills=True)
    wait_for("the fencing", lambda: any("broker fenced" in original.log(one) for one in original.nodes))
    # The old address neither answers nor refuses. A wait for the session would outlast the test.
    with occupy(original.addresses[node]):
        original.launch(node, {**settings, "broker.session.timeout.ms": 600_000})
        original.addresses[node] = new
        original.wait_until_healthy()
    assert WAITS not in original.log(node)

    original.launch(node, old, name="old")
    await_waiting(original, "old")
    assert f"{original.hosts[node]}:" not in places(original)
    assert original.count() == 100


def test_a_single_node_on_any_free_port_leaves_its_last_port_alone(system):
    def start():
        log = system.new_path("broker.log")
        return Broker(system.start_broker({"listeners": "PLAINTEXT://127.0.0.1:0"}, data, log), log)

    data = system.new_path("data")
    first = start()
    first.stop()
    with occupy(first.address) as stranger:
        stranger.setblocking(False)
        start()
        with pytest.raises(BlockingIOError):
            stranger.accept()


@pytest.mark.release
@pytest.mark.seconds(40)
def test_a_paused_original_keeps_its_place_until_it_is_fenced(original):
    node = original.quorum()["leader"] % 3 + 1
    process, (address, settings) = original.running[node], elsewhere(original, 21)
    copy_volume(original, node, original.data("clone"))
    suspend(process)
    original.launch(node, settings, name="clone")
    time.sleep(3)
    process.send_signal(signal.SIGCONT)
    await_waiting(original, "clone")

    original.stop("clone")
    suspend(process)
    original.launch(node, settings, name="clone")
    wait_for("the clone takes over", lambda: "unfenced by the controller" in original.log("clone"))
    process.send_signal(signal.SIGCONT)
    wait_for("the former original ends", lambda: process.poll() == 1)
    assert WAITS in original.log(node)
    del original.running[node]
    original.addresses[node] = address
    original.wait_until_healthy()
    assert original.count() == 100


@pytest.mark.release
@pytest.mark.seconds(40)
@pytest.mark.parametrize("absence", ["killed", "paused"])
def test_an_original_that_returns_after_its_clone_reports_what_it_lacks(original, system, absence):
    leader = original.quorum()["leader"]
    node, witness = leader % 3 + 1, original.addresses[leader]
    process, home = original.running[node], original.addresses[node]
    create(original, {"single": [node]})
    copy_volume(original, node, original.data("clone"))
    original.write(10)
    original.must("produce", "single", text="original\n")
    if absence == "killed":
        original.stop(node, kills=True)
    else:
        suspend(process)
    settings = original.settings_of(node)
    original.addresses[node], moved = elsewhere(original, 21)
    original.launch(node, settings | moved, name="clone")
    wait_for("the clone takes over", lambda: "unfenced by the controller" in original.log("clone"))
    original.write(10)
    original.must("produce", "single", text="clone\n")

    original.addresses[node] = home
    if absence == "killed":
        original.launch(node)
        assert "if it is the original, keep its disk" in str(finding(system, witness, "copy-waits"))
        original.stop("clone", node)
    else:
        original.stop("clone")
        process.send_signal(signal.SIGCONT)
        wait_for("the original ends", lambda: process.poll() == 1)
    original.start(node)
    assert "single-0" in str(finding(system, witness, "volume-outdated"))
    assert (original.count(), original.must("consume", "single", "-e")) == (120, "original\n")


@pytest.mark.release
@pytest.mark.seconds(15)
def test_a_clone_that_cannot_reach_its_original_learns_of_it_from_the_leader(original):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        advertised = f"127.0.0.1:{silent.getsockname()[1]}"
        original.addresses[4], settings = elsewhere(original, 4, advertised)
        original.launch(4, settings)
        wait_for("the broker", lambda: "unfenced by the controller" in original.log(4))
        copy_volume(original, 4, original.data("clone"))
        original.launch(4, elsewhere(original, 24, advertised)[1], name="clone")
        await_waiting(original, "clone")


@pytest.mark.release
@pytest.mark.seconds(20)
def test_a_moved_voter_finds_the_others_under_another_name_and_leads(original):
    """Only node 2 has the last records, and its settings name node 1 differently than the metadata do."""
    old, (address, settings) = original.settings_of(2), elsewhere(original, 22)
    copy_volume(original, 2, original.data("old"))
    original.stop(1)
    original.must("topic", "create", "later", "--replicas", 2)
    original.stop(2, 3, kills=True)
    original.addresses[2] = address
    original.launch(1)
    servers = {"controller.quorum.bootstrap.servers": f"localhost:{original.port}"}
    original.launch(2, settings | ALONE | servers)
    assert original.quorum()["leader"] == 2
    original.launch(2, old, name="old")
    await_waiting(original, "old")


@pytest.mark.seconds(25)
def test_restored_volumes_wait_until_they_are_detached(original, system):
    copy = restore(original, *NODES)
    copy.start(*NODES, waits=False)
    for node in NODES:
        await_waiting(copy, node)
    remedy = wait_for(
        "the remedy",
        lambda: re.search(r"dmq cluster detach (\S+) ID", health_at(system, copy.addresses[1])),
    )
    words = (remedy[1], "drill")
    original.wait_until_healthy()
    assert "in use by another process" in detach(copy, 1, *words).output
    with following("node-is-copy", copy) as step:
        copy.stop(*NODES)
        assert not (copy.data(1) / ".kafka_cleanshutdown").exists(), "the logs were never recovered"

        assert "this may be no copy" in detach(copy, 1, *words, settings=original.settings_of(1)).output
        for node in NODES:
            step("detach", FILE=settings_file(copy, node), ID="drill")
        copy.start(*NODES)
    copy.wait_until_healthy()
    assert "drill" in copy.must("cluster", "info")
    assert copy.count() == 100
    copy.must("topic", "delete", "events")
    original.wait_until_healthy()
    assert original.count() == 100


@pytest.mark.seconds(20)
@pytest.mark.parametrize("key", ["voters", pytest.param("bootstrap.servers", marks=pytest.mark.release)])
def test_settings_outrank_remembered_addresses(original, key):
    """The original is down, so the copies run. Node 3 is not restored, and its old address is watched."""
    copy = restore(original, 1, 2)
    if key != "voters":
        copy.settings |= {**ALONE, f"controller.quorum.{key}": ",".join(copy.addresses.values())}
    original.stop(*NODES, kills=True)
    with occupy(original.addresses[3]) as third:
        third.setblocking(False)
        # At the second start, the metadata have the new addresses of both.
        for topic in ("first", "second"):
            copy.start(1, 2)
            wait_for("the fencing", lambda: "broker 3 is offline" in copy.health())
            copy.must("topic", "create", topic, "--replicas", 2)
            copy.must("produce", topic, text="record\n")
            copy.stop(1, 2, kills=True)
            with pytest.raises(BlockingIOError):
                third.accept()


@pytest.mark.release
@pytest.mark.seconds(25)
def test_nodes_that_have_not_moved_are_used_again(original):
    """All voters move, while a broker goes on running. Its settings have their new addresses already."""
    moved = {node: f"127.0.0.2{node}" for node in NODES}
    broker = original.addresses[4] = f"127.0.0.4:{original.port}"
    servers = ",".join(f"{host}:{original.port}" for host in ("127.0.0.1", *moved.values()))
    original.launch(4, {"controller.quorum.bootstrap.servers": servers})
    wait_for("the broker", lambda: original.is_ready(4))
    original.stop(*NODES, kills=True)
    original.move_to(moved)
    original.addresses[4] = broker
    original.start(*NODES)
    for node in NODES:
        assert "this node has moved" in original.log(node)
        path = "/api/v1/metadata/brokers"
        wait_for("it lists the broker", lambda n=node, p=path: "127.0.0.4" in str(original.http(n, p)))
    wait_for("health", lambda: "all is well: 4 brokers" in original.health())


@pytest.mark.seconds(20)
def test_a_detached_copy_leaves_the_bucket_and_the_mirrors_to_its_original(system):
    def objects():
        return {path for path in bucket.glob("segments/**/*") if path.is_file()}

    def evict(cluster, topic, count):
        subprocess.run(
            [system.dmq, "produce", topic, "-b", cluster.bootstrap], input=b"record\n" * 10, check=True
        )
        words = ("topic", "describe", topic, "--offsets", "--json")
        wait_for("the upload", lambda: f'"localStartOffset":{count}' in cluster.dmq(*words).replace(" ", ""))

    bucket, source = system.new_path("bucket"), Site(system)
    bucket.mkdir()
    url = f"file://{bucket}"
    settings = {**QUICK_TIERING, **ALONE, "dmq.remote.storage.url": url}
    first, copy = Cluster(system, settings, 1), Cluster(system, settings, 1, starts=False)
    tiered = ("-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")
    for topic in ("deleted", "kept"):
        first.dmq("topic", "create", topic, "--partitions", 1, *tiered)
        evict(first, topic, 10)
    source.create()
    first.dmq("mirror", "create", "m", "--source", source.address, "--topic", "t")
    copy_volume(first, 1, copy.data(1))
    before = objects()

    copy.launch(1)
    await_waiting(copy, 1)
    wait_for("the copy explains itself", lambda: "node-is-copy" in health_at(system, copy.addresses[1]))
    assert copy.stop(1) == [0]
    assert not json.loads(detach(copy, 1, "--cluster-id", "other", "--dry-run", "--json").output)["detached"]
    assert detach(copy, 1, "--cluster-id", "drill").status == 0
    copy.start(1)
    assert "paused" in copy.dmq("mirror", "list")
    assert copy.dmq("consume", "deleted", "-e").count("record\n") == 10
    copy.dmq("topic", "delete", "deleted")
    assert "still runs" in copy.dmq("restore", url, "--reclaim", status=1)
    assert before and objects() == before
    assert first.dmq("consume", "deleted", "-e").count("record\n") == 10

    # After a real loss the copy takes the objects over, and keeps them across a restart.
    first.stop(1, kills=True)
    copy.dmq("restore", url, "--reclaim", "-t", "kept")
    copy.crash()
    evict(copy, "kept", 20)
    assert objects() > before
