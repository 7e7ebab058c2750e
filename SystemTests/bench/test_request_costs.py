"""Limits on what a request costs the broker, as valgrind counts it. The limits are only to be lowered."""

import json
import sys

import pytest

from harness import ROOT

# Tests/BrokerTests/AllocationTests.swift limits the allocations in the default run.
pytestmark = pytest.mark.release

# Only ends what hangs. Under valgrind a busy machine needs more than the usual ten minutes.
VALGRIND_SECONDS = 1800
# Retains and releases of a request with one record in one partition.
REFERENCE_LIMITS = {"produce": 270, "fetch": 330, "both": 650, "both, session": 665}
# What an idle node allocates in a second. A slower machine has more of it in each request.
TIMER_ALLOCATIONS = 30
# The shared reference counts, and the shared locks and atomics, that are written for each batch.
SHARED_WRITE_LIMITS = {
    ("produce", "own lane"): (25, 1),
    ("fetch", "own lane"): (3, 1),
    ("produce", "both lanes"): (45, 1.5),
    ("fetch", "both lanes"): (46, 1.5),
}


def objects_of(system, *command):
    finished = system.run(*command, seconds=VALGRIND_SECONDS)
    assert finished.status == 0
    return [json.loads(line) for line in finished.output.splitlines() if line.startswith("{")]


def checked_costs(system, options="", tail_allowance=0):
    """Runs the benchmark, and checks its allocations. The allowance is for each small append."""
    words = ["broker", "requests", "--smoke", "--json", "--directory", system.folder, *options.split()]
    costs = objects_of(system, system.dmq.with_name("dmq-bench"), *words)
    assert len(costs) == 16
    for cost in costs:
        is_small, is_fetch = cost["batch"] == "1 record", cost["request"] == "fetch"
        # The kernel may evict stored batches once they are synced, and loading them allocates.
        if is_fetch and not is_small and "synced" in options:
            continue
        # Six large batches fill a buffer, and the next buffer has an object.
        limit = 1.5 if not is_small and cost["partitions"] == 6 else 0.5
        limit += TIMER_ALLOCATIONS * cost["nanoseconds"] / 1e9
        if is_small and not is_fetch:
            limit += tail_allowance * cost["partitions"]
        assert cost["allocations"] <= limit, cost
    return costs


@pytest.mark.seconds(60)
def test_requests_in_the_steady_state_allocate_nothing_and_count_few_references(system):
    small = [one for one in checked_costs(system) if (one["batch"], one["partitions"]) == ("1 record", 1)]
    assert [cost["request"] for cost in small] == list(REFERENCE_LIMITS)
    for cost in small:
        assert cost["references"] <= REFERENCE_LIMITS[cost["request"]], cost


@pytest.mark.seconds(90)
def test_with_syncs_and_tails_only_the_buffers_of_tails_are_allocated(system):
    """A tail takes a new buffer after each pause. One allocation for each append still exceeds the limit."""
    checked_costs(system, "--durability synced", tail_allowance=0.25)


@pytest.mark.seconds(90)
def test_requests_allocate_nothing_with_syncs_and_with_partitions_on_other_lanes(system):
    checked_costs(system, "--durability synced --set dmq.lanes=2 --set dmq.tail.memory.bytes=0")


# On an overloaded machine, batches that cross lanes have shown twice as many shared writes.
@pytest.mark.alone
def test_a_batch_takes_no_lock_of_another_lane_and_writes_few_shared_reference_counts(system):
    counts = objects_of(system, sys.executable, "-B", ROOT / "tools/shared_writes/count.py", system.dmq)
    assert [(count["request"], count["partitions"]) for count in counts] == list(SHARED_WRITE_LIMITS)
    for count, (references, locks) in zip(counts, SHARED_WRITE_LIMITS.values(), strict=True):
        assert count["batchReferences"] <= references and count["batchLocksAndAtomics"] <= locks, count
        # The inboxes are shared, so a count without them has missed the lanes.
        assert count["partitions"] == "own lane" or count["requestLocksAndAtomics"] > 4, count
