"""`dmq cluster health` and the console's overview name the cause of each fault, and agree."""

import json
import re
import signal
from functools import partial

import pytest

from clusters import FIXED_LEADERS, Cluster, http
from damaged_logs import flip
from harness import suspend
from health_reports import wait_until_gone
from leaders import quorum_leader
from mirror_sites import Site
from relays import LIST_GROUPS, SCRUB, Relay
from runbook_entries import Address, following
from scripts.ports import free_port, reserve
from scripts.waiting import wait_for

SILENT = "broker {node} (is offline|does not respond): it answers no other node, so it is cut off, paused, or"
STOPPED = ("broker {node} is offline: its process does not run", "start it")
DISK = "log directory .* of broker {node} "
STALLED = "node {node} is stalled"
CUT = "the network is cut: "

# By the arguments of dmq chaos: the cause, and a part of the remedy.
FAULTS = {
    "kill {node}": STOPPED,
    "kill-leader": STOPPED,
    "pause {node}": (SILENT, "check its machine"),
    "partition {node}": (SILENT, "its network"),
    "partition {node} {peer}": (CUT + "(?=.*node {node} cannot reach node {peer}).*, and ", "firewalls"),
    "cut {node}": (CUT + "node {node} cannot reach nodes {others}$", "firewalls"),
    "cut {node} {peer}": (CUT + "node {node} cannot reach node {peer}$", "firewalls"),
    "cut {node} --incoming": (CUT + "nodes {others} cannot reach node {node}$", "firewalls"),
    "slow-disk {node}": (DISK + "is slow", "replace the disk"),
    "stall-disk {node}": (DISK + "is slow", "replace the disk"),
    "hang-disk {node}": (DISK + "hangs", "replace the disk"),
    # A node whose lanes are all blocked cannot name its disk.
    "hang-disk {node} --writes": (f"{DISK}hangs|{STALLED}|{SILENT} blocked by its disk", "disk"),
    "fill-disk {node}": (DISK + "is full", "free some space"),
}
QUICK = ("cut {node}", "cut {node} --incoming")


def agreed_problem(system, address):
    """The top of the overview if the first line of health has the same words."""
    health = system.run(system.dmq, "cluster", "health", "-b", address)
    overview = http(address, "/api/v1/overview")[1]
    print(overview.get("problems", overview))
    for top in overview.get("problems", [])[:1]:
        label = "broken" if top["severity"] == "ERROR" else "at risk"
        line = f"{label}: {top['message'][:-1]}; {top['hint'][:-1]}"
        if health.status == 1 and health.output.splitlines()[0].lower() == line.lower():
            return top
    return None


def start_local_cluster(system, directory):
    """Runs dmq up with a topic that gets records, since only a disk in use can be slow."""
    port = free_port()
    while not (reserve(port + 1) and reserve(port + 2)):
        port = free_port()
    up, log = system.start("up", system.dmq, "up", 3, "--dir", directory, "--port", port, "--restart", "1h")
    wait_for("the cluster", lambda: "a cluster of 3" in log.read_text())
    addresses = {node: f"127.0.0.1:{port + node - 1}" for node in (1, 2, 3)}
    create = ["topic", "create", "events", "-p", 6, "-r", 3, "--if-not-exists", "-b", addresses[1]]
    wait_for("the topic", lambda: system.run(system.dmq, *create).status == 0)
    load = 'while echo x; do sleep 0.2; done | "$0" produce events --timeout 10m -b "$1"'
    system.start("load", "sh", "-c", load, system.dmq, ",".join(addresses.values()))
    wait_for("health", lambda: system.run(system.dmq, "cluster", "health", "-b", addresses[1]).status == 0)
    return up, addresses


def test_every_fault_of_chaos_has_a_case(system):
    usage = system.run(system.dmq, "chaos", "--help").output
    assert set(re.findall(r"^  ([a-z][a-z-]+)  ", usage, re.M)) == {fault.split()[0] for fault in FAULTS}


@pytest.mark.seconds(20)
@pytest.mark.parametrize(
    "fault", [pytest.param(one, marks=[] if one in QUICK else [pytest.mark.release]) for one in FAULTS]
)
def test_health_and_overview_name_the_cause_and_the_remedy(system, fault):
    directory = system.new_path("cluster")
    up, addresses = start_local_cluster(system, directory)
    leader = quorum_leader(addresses[1])
    node = leader % 3 + 1 if fault == "kill {node}" else leader
    peer, witness = sorted(set(addresses) - {node})
    names = {"node": node, "peer": peer, "others": f"{peer}, {witness}"}
    length = [] if fault.startswith("kill") else ["--for", "1h"]
    words = fault.format(**names).split()
    chaos, log = system.start("chaos", system.dmq, "chaos", *words, *length, "--dir", directory)
    if fault == "kill-leader":
        names["node"] = node = int(wait_for("the kill", lambda: re.search(r"\d", log.read_text()))[0])
        witness = node % 3 + 1
    cause, remedy = FAULTS[fault]

    def is_named():
        top = agreed_problem(system, addresses[witness])
        return top and re.match(cause.format(**names), top["message"][:-1].lower()) and top

    try:
        top = wait_for("the cause", is_named)
        assert remedy in top["hint"].lower()
        assert node in top["nodes"]
        if fault == "cut {node} {peer}":
            assert top["code"] == "network-cut"
            chaos.terminate()
            wait_until_gone(system, addresses[witness], "network-cut")
        if fault == "slow-disk {node}":
            with following("disk-slow", Address(system, addresses[witness])):
                chaos.terminate()
    finally:
        for process in (chaos, up):
            process.terminate()
            process.wait(120)


def test_a_short_time_out_neither_blames_a_healthy_broker_nor_hides_damage(system):
    # The paused node must still count as online during all attempts.
    cluster = Cluster(system, {"broker.session.timeout.ms": 600_000})
    cluster.dmq("queue", "create", "events", "-p", 6)
    cluster.fill(60)
    cluster.dmq("consume", "events", "--share", "events", "--exit")
    log = max(cluster.data(1).glob("events-*/*.log"), key=lambda file: file.stat().st_size)
    for copy in cluster.folder.glob(f"*/{log.parent.name}/{log.name}"):
        flip(copy, 100)
    cluster.dmq("cluster", "scrub", status=None)

    # A pause of the machine can use up the time of an attempt.
    def is_reported():
        report = system.run(system.dmq, "cluster", "health", "--timeout", "3s", "-b", cluster.addresses[1])
        return "ListGroups" not in report.output and "cannot repair damaged records" in report.output

    node = 2 if quorum_leader(cluster.addresses[1]) == 3 else 3
    suspend(cluster.running[node])
    try:
        wait_for("the damage, without a complaint about groups", is_reported)
    finally:
        cluster.running[node].send_signal(signal.SIGCONT)


@pytest.mark.parametrize(
    ("key", "subject"), [(LIST_GROUPS, "the groups of node 1"), (SCRUB, "the files and findings")]
)
def test_health_names_what_it_could_not_check_in_time(system, key, subject):
    with Relay() as relay:
        Site(system, None, relay.listener)
        command = [system.dmq, "cluster", "health", "-b", relay.address]
        assert "all is well" in system.run(*command).output
        relay.ignored.add(key)

        def is_named():
            health = system.run(*command, "--timeout", "9s")
            assert health.status == 1 and "all is well" not in health.output
            return f"unknown: {subject} could not be checked: no answer has arrived in time" in health.output

        wait_for("the gap", is_named)


def voter_states(cluster):
    """Empty if node 1 has asked a leader that has just ended."""
    voters = cluster.http(1, "/api/v1/raft/status")[1].get("voters", [])
    return {one["nodeId"]: one["state"] for one in voters}


@pytest.mark.seconds(20)
def test_one_broker_down_is_one_problem_and_two_are_no_majority(system):
    # A demotion would be a second problem.
    cluster = Cluster(system, FIXED_LEADERS)
    wait_for("three brokers", lambda: "all is well: 3 brokers" in cluster.health())
    cluster.dmq("topic", "create", "events", "-p", "20", "-r", "3")
    cluster.catch_up()
    assert "would vote no more" in cluster.dmq("cluster", "remove-controller", "3", "--dry-run")
    cluster.stop(3)
    wait_for("the voter's state", lambda: voter_states(cluster).get(3) == "UNREACHABLE")
    # Advice depends on the machine, such as on its free disk space.
    wait_for(
        "one cause, three consequences, the next steps, the summary",
        lambda: sum(not line.startswith("advice:") for line in cluster.health().splitlines()) == 6,
    )
    top = wait_for("agreement", lambda: agreed_problem(system, cluster.addresses[1]))
    assert top["message"] == "Broker 3 is offline: its process does not run."
    assert "and 17 more are not in sync on broker 3" in top["details"][-1]
    problem = json.loads(cluster.dmq("cluster", "health", "--json", status=1))["problems"][0]
    assert (problem["nodes"], problem["details"]) == ([3], top["details"])
    partition = cluster.http(1, "/api/v1/storage/replication/status")[1]["partitions"][0]
    states = {one["state"]: one["broker"] for one in partition["replicaStates"]}
    assert (sorted(states), states["OFFLINE"]) == (["IN_SYNC", "LEADER", "OFFLINE"], 3)
    assert "events-" in cluster.dmq("topic", "elect-leaders", "--dry-run")

    cluster.stop(2, kills=True)
    wait_for(
        "no leader", lambda: voter_states(cluster) == {1: "UNATTACHED", 2: "UNREACHABLE", 3: "UNREACHABLE"}
    )
    cause = "no majority of voters: voters 2, 3 are not running, and 2 of 3 are needed"
    top = wait_for("agreement", lambda: agreed_problem(system, cluster.addresses[1]))
    assert top["message"].lower() == cause + "."
    assert cluster.http(1, "/api/v1/overview")[1]["unreachableNodes"] == [2, 3]

    def with_cause(words):
        done = system.run(system.dmq, *words.split(), "--timeout", "4s", "-b", cluster.bootstrap)
        return cause in done.output and done

    for words in ("cluster info", "cluster quorum", "topic create later", "topic alter events -p 30"):
        done = wait_for(f"the cause from {words}", partial(with_cause, words))
        assert done.status == 1 and "controller\n" not in done.output


@pytest.mark.seconds(3)
def test_stalled_groups_are_one_entry_for_each_reason_and_lag_has_its_unit(system):
    broker = system.broker({"offsets.topic.num.partitions": "1"})

    def dmq(*words):
        return system.run(system.dmq, *words, "-b", broker.address).output

    dmq("topic", "create", "events", "-p", 2)
    for partition in (0, 1):
        system.run(
            "sh",
            "-c",
            f'echo x | "$0" produce events --partition {partition} -b {broker.address}',
            system.dmq,
        )
    for group in "ab":
        dmq("group", "reset-offsets", group, "-t", "events", "--to-earliest", "--execute")
    (stall,) = http(broker.address, "/api/v1/lag?patienceMs=0")[1]["stalls"]
    assert stall["message"] == "Groups a, b are stalled in 4 partitions: no member is running."
    assert (stall["groupIds"], stall["lag"]) == (["a", "b"], 4)
    assert "lag in offsets" in dmq("group", "describe", "a")
