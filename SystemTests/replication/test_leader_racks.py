"""`dmq.leader.rack` with real brokers in three racks."""

import json
import shutil
import tempfile
from collections import Counter
from pathlib import Path

import pytest

from clusters import FIXED_LEADERS, Cluster
from mirror_sites import Site
from runbook_entries import following
from scripts.waiting import wait_for

RACKS = {1: "a", 2: "b", 3: "c", 4: "c"}
QUICK = {"dmq.balancer.delay.ms": 200, "dmq.broker.probation.ms": 1000}
UNKNOWN = "dmq.leader.rack names a rack that no broker has"


class Racks(Cluster):
    """Node 1 is the only voter, so that the whole of rack c can stop."""

    def __init__(self, system, settings, nodes, folder=None):
        super().__init__(system, {**QUICK, **settings}, voters=1, starts=False)
        self.folder = folder or self.folder
        self.start(1)
        self.start(*nodes)

    def settings_of(self, node):
        return {**super().settings_of(node), "broker.rack": RACKS[node]}

    def run(self, line):
        return self.dmq(*line.split())

    def leaders(self, topic):
        return Counter(one["leader"] for one in self.partitions(topic))

    def expect(self, topic, counts, replicas=3):
        """Waits until the brokers lead so many partitions, as their first replicas."""

        def is_reached():
            return self.leaders(topic) == counts and all(
                one["leader"] == one["replicas"][0] and len(one["isr"]) == len(one["replicas"]) == replicas
                for one in self.partitions(topic)
            )

        wait_for(f"the leaders {counts} of {topic}", is_reached)


@pytest.mark.seconds(10)
def test_leaders_follow_the_rack_without_the_balancer(system):
    cluster = Racks(system, FIXED_LEADERS, [2, 3, 4])
    cluster.run("topic create events -p 4 -r 3 -c dmq.leader.rack=c")
    cluster.run("topic alter events -p 6")
    cluster.expect("events", {3: 3, 4: 3})
    cluster.run("topic alter events -c dmq.leader.rack=a")
    cluster.expect("events", {1: 6})
    cluster.run("topic alter events -c dmq.leader.rack=c")
    cluster.run("topic create wide -p 6 -r 4")
    cluster.run("topic alter wide -c dmq.leader.rack=c")
    cluster.expect("events", {3: 3, 4: 3})
    cluster.expect("wide", {3: 3, 4: 3}, replicas=4)
    cluster.fill(100)

    cluster.stop(3)
    wait_for("the rack's other broker", lambda: cluster.leaders("wide") == {4: 6})
    cluster.stop(4, kills=True)
    wait_for("other racks", lambda: set(cluster.leaders("events")) <= {1, 2})
    assert len(cluster.leaders("events")) == 2, "the previous rack has got all leaders"
    cluster.fill(100)
    cluster.start(3, 4)
    cluster.expect("events", {3: 3, 4: 3})
    cluster.expect("wide", {3: 3, 4: 3}, replicas=4)

    cluster.run("topic alter events -r 1 -c dmq.leader.rack=b")
    cluster.expect("events", {2: 6}, replicas=1)
    assert 'no broker has the rack "C"' in cluster.run("topic alter events -c dmq.leader.rack=C")
    cluster.catch_up()
    assert f'{UNKNOWN}: "C" of topic events' in cluster.health()
    assert UNKNOWN in json.dumps(cluster.http(1, "/api/v1/overview")[1])
    cluster.run("topic alter events -c dmq.leader.rack=c")
    cluster.catch_up()
    assert 'no replica in their dmq.leader.rack: 6 of topic events in "c"' in cluster.health()
    cluster.run("topic alter events -r 2")
    cluster.expect("events", {3: 3, 4: 3}, replicas=2)
    assert "dmq.leader.rack" not in cluster.health()

    cluster.run("broker cordon 1")
    cluster.run("topic alter wide -c dmq.leader.rack=a")
    cluster.catch_up()
    assert '"a" of topic wide (only cordoned ones' in cluster.health()
    cluster.run("broker uncordon 1")
    cluster.expect("wide", {1: 6}, replicas=4)

    cluster.run("topic delete wide")
    cluster.run("broker drain 3")
    cluster.expect("events", {4: 6}, replicas=2)
    assert cluster.run("consume events -e").count("x" * 1000) == 200


@pytest.fixture
def roomy_disk(system):
    """The balancer copies nothing onto a disk that is three quarters full, as the machine's may be."""
    space = shutil.disk_usage(system.folder)
    if space.free > 0.3 * space.total:
        yield None
        return
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        yield Path(folder)
        system.close()


@pytest.mark.seconds(10)
def test_the_balancer_copies_into_the_rack_and_makes_up_for_it(system, roomy_disk):
    # Only the balancer may move leaders, since its moves are counted.
    settings = {**FIXED_LEADERS, "dmq.balancer.enable": "true", "leader.imbalance.check.interval.seconds": 1}
    cluster = Racks(system, settings, [2, 3], roomy_disk)
    cluster.run("topic create events -p 6 -r 2")
    cluster.run("topic create other -p 12 -r 3")
    cluster.fill(100)
    cluster.run("topic alter events -c dmq.leader.rack=c")
    cluster.expect("events", {3: 6}, replicas=2)
    cluster.expect("other", {1: 6, 2: 6})
    wait_for("the end of the moves", lambda: cluster.balance()["state"] == "balanced")
    assert cluster.log(1).count("reason=leader-rack") == 2

    cluster.run("topic alter events --delete-config dmq.leader.rack")
    cluster.expect("events", {1: 2, 2: 2, 3: 2}, replicas=2)
    cluster.expect("other", {1: 4, 2: 4, 3: 4})


def test_the_remedies_of_health_bring_the_leaders_into_their_rack(system, roomy_disk):
    cluster = Racks(system, FIXED_LEADERS, [2], roomy_disk)
    cluster.run("topic create events -p 2 -r 1 -c dmq.leader.rack=B")
    with following("leader-rack-unknown", cluster) as step:
        step("topic alter", is_advised=True, TOPIC="events", RACK="b")
    with following("leader-rack-unused", cluster) as step:
        step("balance", is_advised=True)
    cluster.expect("events", {2: 2}, replicas=1)


@pytest.mark.seconds(5)
def test_a_restore_carries_the_settings_about_zones_and_a_mirror_does_not(system):
    source, mirrored = Site(system), Site(system)
    source.dmq("topic create t -p 4 -c dmq.leader.rack=b -c dmq.replica.bucket.enable=true")
    source.write("abc")
    source.dmq("backup copy")

    restored = Racks(system, {**FIXED_LEADERS, "default.replication.factor": 1}, [2])
    restored.dmq("restore", system.folder / "copy")
    restored.catch_up()
    assert [one["replicas"] for one in restored.partitions("t")] == [[2]] * 4
    assert "true" in restored.run("config get --topic t dmq.replica.bucket.enable")

    mirrored.dmq(f"mirror create m --source {source.address} --topic t")
    mirrored.dmq("mirror promote m")
    for name in ("dmq.leader.rack", "dmq.replica.bucket.enable"):
        assert name in source.dmq("topic describe t")
        assert name not in mirrored.dmq("topic describe t")
