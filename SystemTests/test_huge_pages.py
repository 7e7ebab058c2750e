"""A busy node moves its heap to huge pages."""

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
def test_a_busy_node_gets_huge_pages_unless_its_setting_says_no(system):
    if "[madvise]" not in read_setting("enabled") or read_setting("hpage_pmd_size") != f"{2 << 20}\n":
        pytest.skip("the kernel gives huge pages to all processes or to none")

    def huge_kibibytes(broker):
        memory = Path(f"/proc/{broker.process.pid}/smaps_rollup").read_text()
        return int(re.search(r"AnonHugePages: +(\d+)", memory)[1])

    default, other = system.broker(), system.broker({"dmq.huge.pages.enable": "false"})
    for broker in (other, default):
        load = [
            "produce",
            "-b",
            broker.address,
            "--partitions",
            2000,
            "--keys",
            100_000,
            "--record-bytes",
            100,
        ]
        assert system.run(system.dmq.with_name("dmq-bench"), *load, "--duration", "4s").status == 0
    wait_for("huge pages", lambda: huge_kibibytes(default) >= 4096, seconds=5)
    assert huge_kibibytes(other) == 0
