"""A busy node can move its heap to huge pages."""

import re
from pathlib import Path

import pytest

from scripts.waiting import wait_for

pytestmark = pytest.mark.release


def read_setting(name):
    path = Path("/sys/kernel/mm/transparent_hugepage", name)
    return path.read_text() if path.exists() else ""


@pytest.mark.lanes(1)
@pytest.mark.seconds(20)
def test_a_busy_node_gets_huge_pages_only_if_its_setting_says_so(system):
    if "[madvise]" not in read_setting("enabled") or read_setting("hpage_pmd_size") != f"{2 << 20}\n":
        pytest.skip("the kernel gives huge pages to all processes or to none")

    def huge_kibibytes(broker):
        memory = Path(f"/proc/{broker.process.pid}/smaps_rollup").read_text()
        return int(re.search(r"AnonHugePages: +(\d+)", memory)[1])

    default, chosen = system.broker(), system.broker({"dmq.huge.pages.enable": "true"})
    load = "produce --partitions 2000 --keys 100000 --record-bytes 100 --duration 4s".split()
    for broker in (default, chosen):
        assert system.run(system.dmq.with_name("dmq-bench"), *load, "-b", broker.address).status == 0
    wait_for("huge pages", lambda: huge_kibibytes(chosen) >= 4096, seconds=5)
    assert huge_kibibytes(default) == 0
