"""dmq-dump-log while files are deleted or replaced. It waits at a full pipe while a test changes them."""

import fcntl
import json
import shutil
import subprocess
import threading

import pytest

from bench_runs import bench
from commands import dmq
from harness import PROGRAM_SECONDS
from scripts.waiting import eventually

KINDS = (".log", ".index", ".timeindex")
SETTINGS = {
    "log.segment.bytes": 2 << 20,
    "log.retention.check.interval.ms": 100,
    "log.segment.delete.delay.ms": 0,
    "log.cleaner.backoff.ms": 100,
}
MODES = pytest.mark.parametrize("mode", [["--verify"], []], ids=["verify", "dump"])


class Partition:
    """Several segments, each larger than what the program reads at once."""

    def __init__(self, system):
        self.system, self.data = system, system.new_path("data")
        broker = system.broker(SETTINGS, self.data)
        options = [
            "--partitions",
            1,
            "--records",
            8000,
            "--record-bytes",
            1000,
            "--keys",
            5,
            "--warm-up",
            "0s",
        ]
        bench(system, "produce", "-t", "events", *options, "-b", broker.address)
        assert broker.stop() == 0
        self.folder = self.data / "events-0"
        self.logs = sorted(self.folder.glob("*.log"))
        assert len(self.logs) > 3

    def dump(self, mode, change, path=None):
        """Calls `change` while the first segment is printed. Returns the status and the skipped paths."""
        program = self.system.dmq.with_name("dmq-dump-log")
        command = [program, *mode, "--print-data-log", "--json", path or self.folder]
        errors = self.system.new_path("errors")
        with (
            errors.open("w") as file,
            subprocess.Popen(command, stdout=subprocess.PIPE, stderr=file) as process,
        ):
            assert any(b'"type":"record"' in line for line in process.stdout)
            change()
            last = process.stdout.read().splitlines()[-1]
            status = process.wait(PROGRAM_SECONDS)
        skipped = [line for line in errors.read_text().splitlines() if "skipped" in line]
        if mode:
            assert json.loads(last)["skipped"] == len(skipped)
        return status, "\n".join(skipped)


@pytest.fixture
def partition(system):
    return Partition(system)


@MODES
@pytest.mark.parametrize("setting", ["retention.bytes=1", "cleanup.policy=compact", None])
def test_what_a_broker_removes_meanwhile_is_skipped(system, partition, mode, setting):
    broker = system.broker(SETTINGS, partition.data)
    before = {log: log.stat().st_ino for log in partition.logs[:3]}

    def is_unchanged(log):
        try:
            return log.stat().st_ino == before[log]
        except FileNotFoundError:
            return False

    def change():
        line = f"config set --topic events {setting} --yes" if setting else "topic delete events"
        dmq(system, f"{line} -b {broker.address}")
        eventually(lambda: not any(map(is_unchanged, before)))

    status, skipped = partition.dump(mode, change)
    assert status == 0
    # Compaction may keep the names of all segments.
    assert partition.logs[1].name in skipped or partition.logs[1].exists()


def test_a_segment_that_is_zeroed_for_reuse_while_it_is_read_is_skipped(partition):
    first = partition.logs[0]

    def zero():
        with first.open("r+b") as file:
            file.write(bytes(first.stat().st_size))

    def recycle():
        zero()
        for kind in KINDS:
            first.with_suffix(kind).unlink()

    shutil.copytree(partition.folder, partition.data / "copy")
    status, skipped = partition.dump([], recycle)
    assert status == 0 and first.name in skipped
    shutil.copytree(partition.data / "copy", partition.folder, dirs_exist_ok=True)
    assert partition.dump([], zero) == (1, "")


def test_a_segment_that_has_taken_in_its_successor_is_checked_as_it_is_now(partition):
    second, third = partition.logs[1:3]

    def merge():
        merged = second.read_bytes() + third.read_bytes()
        for kind in KINDS:
            third.with_suffix(kind).unlink()
            second.with_suffix(kind).unlink()
            second.with_suffix(kind).write_bytes(merged if kind == ".log" else b"")

    status, skipped = partition.dump(["--verify"], merge)
    assert status == 0 and third.name in skipped and second.name not in skipped


def test_a_running_broker_gets_time_to_remove_the_rest_of_a_segment(partition):
    second = partition.logs[1]
    rest = threading.Timer(0.5, lambda: [second.with_suffix(kind).unlink() for kind in KINDS[1:]])

    def remove():
        second.unlink()
        rest.start()

    with (partition.data / ".lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        assert partition.dump(["--verify"], remove)[0] == 0
    rest.join()


@pytest.mark.parametrize("kind", KINDS)
def test_a_file_that_is_missing_from_its_segment_still_fails(system, partition, kind):
    system.broker(SETTINGS, partition.data)
    path = partition.logs[1].with_suffix(kind)
    assert partition.dump(["--verify"], path.unlink)[0] == 1
    assert system.run(system.dmq.with_name("dmq-dump-log"), "--verify", path).status == 2
