"""`dmq-bench storage endure` and `check`: the storage engine on a real disk, in a process that is killed."""

import re

import pytest

from bench_runs import bench
from scripts.waiting import SHORT_PAUSE, wait_for


def synced(log):
    """The last end offset that was reported as synced. A kill may have cut the last line."""
    return max(map(int, re.findall(r"^synced (\d+)\n", log.read_text(), re.MULTILINE)), default=0)


@pytest.mark.parametrize("back_end", ["io_uring", "epoll"])
def test_every_record_that_was_reported_as_synced_survives_repeated_kills(system, back_end):
    options = ["--directory", system.new_path("log"), "--back-end", back_end]
    held = 0
    # The longer rounds include segment rolls, retention and checkpoints.
    for count in (1, 100, 500, 1000, 2000, 4000, 8000):
        process, log = system.start(
            "endure", system.dmq.with_name("dmq-bench"), "storage", "endure", *options
        )

        def has_arrived(process=process, log=log, goal=held + count):
            assert process.poll() is None, log.read_text()[-2000:]
            return synced(log) >= goal

        wait_for(f"{count} more records", has_arrived, pause=SHORT_PAUSE)
        process.kill()
        process.wait()
        held = int(bench(system, "storage", "check", *options).output.split()[-1])
        assert held >= synced(log)
