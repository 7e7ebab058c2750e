"""Restarts and kills on a busy machine leave no finding, and never show one that needs an operator."""

import os
import random

import pytest

from clusters import NODES, Cluster
from health_reports import report
from numbered_records import Writer
from scripts.waiting import wait_for

ROUNDS = int(os.environ.get("DMQ_ROUNDS", "12"))
# These are true while a node is away or catches up.
PASSING = {
    *("node-stopped", "node-starting", "node-silent", "quorum-awaited", "voter-silent", "bare-majority"),
    *("no-majority", "no-quorum-leader", "broker-offline", "broker-silent", "broker-demoted"),
    *("no-leader", "out-of-sync", "check-not-made"),
}


@pytest.mark.release
@pytest.mark.seconds(120)
def test_restarts_and_kills_on_a_busy_machine(system):
    draw = random.Random(int(os.environ.get("DMQ_FIRST_SEED", "1")))
    cluster = Cluster(system, {"dmq.lanes": 4})
    cluster.dmq("topic", "create", "events", "-p", 60, "-r", 3)
    for _ in os.sched_getaffinity(0):
        system.start("busy", "sha256sum", "/dev/zero")

    def is_well() -> bool:
        found = report(system, cluster.bootstrap)
        assert {one["code"] for one in found.get("problems", [])} <= PASSING, found
        return bool(found.get("healthy"))

    with Writer(cluster.client_settings, "events", 500) as writer:
        for number in range(ROUNDS):
            nodes = NODES if number % 6 == 5 else [NODES[number % 3]]
            cluster.stop(*nodes, kills=len(nodes) > 1 or draw.random() < 0.5)
            assert not cluster.running or not is_well()
            cluster.start(*nodes, waits=False)
            wait_for("health", is_well)
            writer.advance()
            assert all(is_well() for _ in range(5))
    cluster.stop(*NODES, kills=True)
