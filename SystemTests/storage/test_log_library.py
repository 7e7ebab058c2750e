"""The library DMQLog in a process that is killed. tools/checks/examples does so from another package."""

import re

import pytest

from scripts.waiting import wait_for


def acknowledged(output):
    """The end offset of the last acknowledged append. A kill may have cut the last line."""
    return max(map(int, re.findall(r"^acknowledged (\d+)\n", output, re.MULTILINE)), default=0)


def kill_after(system, command, offset):
    """Returns the end of the acknowledged appends."""
    process, log = system.start("endure", *command)

    def has_ended_or_arrived():
        return process.poll() is not None or acknowledged(log.read_text()) >= offset

    wait_for(f"offset {offset}", has_ended_or_arrived)
    assert process.poll() is None, log.read_text()[-2000:]
    second = system.run(*command)
    assert second.status != 0 and "is in use" in second.output
    process.kill()
    process.wait()
    return acknowledged(log.read_text())


@pytest.mark.parametrize("durability", ["synced", "page-cache"])
def test_acknowledged_appends_survive_sigkill_and_dump_log_verifies_the_files(system, durability):
    folder = system.new_path("log")
    bench = system.dmq.with_name("dmq-bench")
    command = [bench, "storage", "library-endure", "--directory", folder, "--durability", durability]
    end = 0
    for _ in range(3):
        end = kill_after(system, [*command, "--total-bytes", "100GiB"], end + 2000)
        finished = system.run(*command, "--total-bytes", "64KiB")
        assert finished.status == 0
        assert int(re.search(r"^holds \d+ up to (\d+)", finished.output, re.MULTILINE)[1]) >= end
        # A kill can tear the last write, which is then kept in a stray folder.
        files = [path for path in folder.glob("[!.]*") if not path.name.endswith("-stray")]
        assert system.run(system.dmq.with_name("dmq-dump-log"), "--verify", *files).status == 0
        end = acknowledged(finished.output)
