"""Nodes join a cluster, become voters, move and leave."""

import json
import shutil

import pytest

from clusters import ALONE, NODES, Cluster
from commands import dmq
from scripts.ports import free_port
from scripts.waiting import wait_for


def ask(cluster, node, line):
    """Runs a command that may fail, at one node."""
    system = cluster.system
    return system.run(system.dmq, *line.split(), "-b", cluster.addresses[node], "--timeout", "5s")


def do(cluster, node, line, status=0):
    return dmq(cluster.system, f"{line} -b {cluster.addresses[node]}", status=status)


def await_output(cluster, node, line, is_good=lambda _: True):
    """Repeats a command until it succeeds with a good output, and returns the output."""
    found = wait_for(
        line, lambda: (one := ask(cluster, node, line)).status == 0 and is_good(one.output) and one
    )
    return found.output


def await_quorum(cluster, node, voters, observers=()):
    """Waits until the quorum has just these nodes, and all have fetched. Returns their directory IDs."""
    wanted = sorted([(one, False) for one in voters] + [(one, True) for one in observers])

    def is_wanted(output):
        nodes = json.loads(output)["nodes"]
        roles = sorted((one["id"], one["role"] == "observer") for one in nodes)
        return roles == wanted and all(one["directoryID"] and (one["logEndOffset"] or 0) > 0 for one in nodes)

    output = await_output(cluster, node, "cluster quorum --json", is_wanted)
    return {one["id"]: one["directoryID"] for one in json.loads(output)["nodes"]}


@pytest.mark.seconds(15)
def test_voters_are_changed_and_brokers_are_drained_and_unregistered_through_any_node(system):
    cluster = Cluster(system)
    cluster.start(4)
    await_output(cluster, 1, "cluster health --json", lambda output: "true" in output)
    await_output(cluster, 4, "broker list", lambda output: output.count("online") == 4)
    # The controller's own broker also registers as fenced.
    dump = [system.dmq.with_name("dmq-dump-log"), "--json", "--cluster-metadata-decoder", "--no-progress"]
    lines = system.run(*dump, cluster.data(4) / "__cluster_metadata-0").output.splitlines()
    values = [json.loads(line).get("value") for line in lines if line.startswith("{")]
    registered = [one["data"] for one in values if isinstance(one, dict) and one["type"] == "registerBroker"]
    assert [one["fenced"] for one in registered] == [True] * 4

    await_quorum(cluster, 2, NODES, observers=[4])
    do(cluster, 3, "cluster add-controller 4")
    do(cluster, 2, "cluster remove-controller 1")
    await_quorum(cluster, 4, [2, 3, 4], observers=[1])
    cluster.stop(1, kills=True)
    cluster.wait_offline(1)
    assert "offline" in do(cluster, 3, "broker list")
    do(cluster, 2, "topic create t -p 6 -r 1")
    do(cluster, 3, "topic create r -r 2")

    assert "t-" in do(cluster, 3, "broker drain 2 --dry-run")
    assert "cordoned" not in do(cluster, 3, "broker list")
    drained = [line for line in do(cluster, 3, "broker drain 2").splitlines() if not line.startswith("dmq: ")]
    assert drained == ["broker 2 is cordoned and has no replicas"]
    await_output(cluster, 3, "broker list", lambda output: "cordoned" in output)
    do(cluster, 3, "topic create u -p 6")
    leaders = [one["leader"] for one in json.loads(do(cluster, 3, "topic describe u --json"))["partitions"]]
    assert len(leaders) == 6 and 2 not in leaders
    do(cluster, 3, "broker unregister 1")
    await_output(cluster, 4, "broker list", lambda output: "offline" not in output)


@pytest.mark.seconds(25)
def test_a_standalone_node_grows_to_three_voters_of_which_any_may_be_killed_or_move(system):
    cluster = Cluster(system, ALONE, voters=1)
    do(cluster, 1, "topic create first")
    cluster.start(2, 3)
    cluster.stop(3, kills=True)
    await_output(cluster, 1, "broker list", lambda output: "offline" in output)
    cluster.start(3)
    await_output(cluster, 1, "broker list", lambda output: output.count("online") == 3)

    nobody = f"127.0.0.1:{free_port()}"
    refusal = do(cluster, 1, f"cluster add-controller 2 --address {nobody} --timeout 8s", status=1)
    assert f"does not answer at {nobody}" in refusal
    for node in (2, 3):
        do(cluster, node, f"cluster add-controller {node}")
    for node in NODES:
        cluster.stop(node, kills=True)
        await_output(cluster, node % 3 + 1, f"topic create t{node} --if-not-exists")
        cluster.start(node)
        await_output(cluster, node, "cluster health")
        await_quorum(cluster, node, NODES)

    cluster.stop(3, kills=True)
    cluster.addresses[3] = f"127.0.0.1:{free_port()}"
    cluster.start(3)
    await_output(cluster, 2, "cluster quorum", lambda output: cluster.addresses[3] in output)
    cluster.stop(2, kills=True)
    await_output(cluster, 1, "topic create moved --if-not-exists")
    cluster.catch_up()
    assert sorted(do(cluster, 1, "topic list").split()) == ["first", "moved", "t1", "t2", "t3"]


def test_the_new_disk_of_a_killed_voter_votes_and_the_old_one_is_forgotten(system):
    cluster = Cluster(system)
    before = await_quorum(cluster, 1, NODES)
    cluster.stop(3, kills=True)
    shutil.rmtree(cluster.data(3))
    cluster.launch(3)
    wait_for("the new disk", lambda: await_quorum(cluster, 1, NODES)[3] != before[3])


def test_a_broker_that_names_the_only_voter_joins_its_cluster(system):
    cluster = Cluster(system, voters=1)
    voter = {"controller.quorum.voters": f"1@{cluster.addresses[1]}"}
    cluster.launch(2, voter | {"process.roles": "broker", "controller.quorum.bootstrap.servers": ""})
    await_output(cluster, 1, "broker list", lambda output: output.count("online") == 2)


def test_a_topology_with_one_metadata_service_is_one_cluster_although_a_broker_starts_first(system):
    voter, *brokers = ({"id": node, "host": "127.0.0.1", "port": free_port()} for node in (1, 1, 2))
    file = system.new_path("services.json")
    file.write_text(json.dumps({"services": {"metadata-services": [voter], "storage-services": brokers}}))
    for node in (2, 1):
        options = ["--topology", file, "--set", f"node.id={node}", "--data-dir", system.new_path("data")]
        _, log = system.start("broker", system.dmq, "server", *options)
        wait_for(f"the start of node {node}", log.read_text)
    listing = [system.dmq, "broker", "list", "-b", f"127.0.0.1:{brokers[0]['port']}", "--timeout", "5s"]
    wait_for("both brokers", lambda: system.run(*listing).output.count("online") == 2)
