"""An idle broker leaves its machine idle."""

import re
import statistics
import time
from pathlib import Path

from scripts.waiting import wait_for

LANES = 32


def count_waiting_for_disks():
    """The threads of the machine that Linux counts as iowait. The median leaves out short waits."""
    counts = []
    for _ in range(40):
        counts.append(int(re.findall(r"procs_blocked (\d+)", Path("/proc/stat").read_text())[0]))
        time.sleep(0.05)
    return statistics.median(counts)


def test_lanes_that_wait_for_the_network_are_no_iowait(system):
    broker = system.broker({"dmq.lanes": str(LANES)})
    wait_for("a machine without iowait", lambda: count_waiting_for_disks() < LANES // 2)
    assert broker.stop() == 0
