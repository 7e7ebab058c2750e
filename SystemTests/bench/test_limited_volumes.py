"""The limited volume, and the benchmarks on it. A busy machine only slows it, so times are lower bounds."""

import fcntl
import json
import mmap
import os
import random
import shutil
import signal
import struct
import time
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from bench_runs import python_benchmark
from limited_volumes import limited_volume
from scripts.waiting import eventually

BURST_SECONDS = 0.1
FITRIM = 0xC0185879
KEYED = "broker keyed --smoke --json --nodes 1 --pace rate --duration 1s".split()


def write_synced(path, data):
    with path.open("wb", 0) as file:
        file.write(data)
        os.fsync(file.fileno())


def scattered_read_seconds(volume, count):
    """Reads blocks that are no neighbours, all at once."""
    device = os.open(f"/dev/{volume.device.name}", os.O_RDONLY | os.O_DIRECT)
    start = time.monotonic()
    with ThreadPoolExecutor(count) as pool:
        list(pool.map(lambda at: os.preadv(device, [mmap.mmap(-1, 4096)], at << 20), range(count)))
    os.close(device)
    return time.monotonic() - start


def identity(device):
    """None if the device is gone. Another test may get its name at once."""
    try:
        return device.stat().st_ino
    except OSError:
        return None


@pytest.mark.parametrize("file_system", ["xfs", "ext4"])
def test_reads_return_what_was_written_and_both_are_limited(system, file_system):
    data = random.Random(1).randbytes(3_000_000)
    with limited_volume(system, "3000,5,100", file_system) as volume:
        before = volume.work()
        write_synced(volume.path / "file", data)
        writing = volume.work(before)
        volume.evict("file")
        before = volume.work()
        assert (volume.path / "file").read_bytes() == data
        reading = volume.work(before)
    assert min(writing.written_bytes, reading.read_bytes) >= len(data)
    assert min(writing.seconds, reading.seconds) >= 0.6 - BURST_SECONDS


def test_a_trim_erases_deleted_files_and_no_others(system):
    kept, deleted = random.Random(1).randbytes(100_000), b"deleted!" * 100_000

    def is_on_device(volume):
        with open(f"/dev/{volume.device.name}", "rb") as device:
            os.posix_fadvise(device.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return deleted[:4096] in device.read(16 << 20)

    def trim(volume):
        volume.sync()
        folder = os.open(volume.path, os.O_RDONLY)
        fcntl.ioctl(folder, FITRIM, struct.pack("QQQ", 0, 16 << 20, 0))
        os.close(folder)

    with limited_volume(system, "100000,1000,0") as volume:
        write_synced(volume.path / "deleted", deleted)
        write_synced(volume.path / "kept", kept)
        assert is_on_device(volume)
        (volume.path / "deleted").unlink()
        # XFS frees the blocks of a file in the background.
        eventually(lambda: trim(volume) or not is_on_device(volume))
        volume.evict("kept")
        assert (volume.path / "kept").read_bytes() == kept


def test_requests_are_limited_and_overlap(system):
    with limited_volume(system, "100,1000,0") as volume:
        assert scattered_read_seconds(volume, 60) >= 0.6 - BURST_SECONDS
    with limited_volume(system, "100000,1000,500000") as volume:
        # One at a time, they would take 30 s.
        assert 0.5 <= scattered_read_seconds(volume, 60) < 15


def test_a_hanging_device_holds_a_sync_until_it_resumes(system):
    with ThreadPoolExecutor(1) as pool, limited_volume(system) as volume:
        with volume.hanging():
            writing = pool.submit(write_synced, volume.path / "file", b"kept")
            assert not wait([writing], 0.5).done
        writing.result(60)
        volume.evict("file")
        assert (volume.path / "file").read_bytes() == b"kept"


@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
def test_a_signal_removes_a_hanging_volume_with_dirty_pages(system, name):
    with limited_volume(system) as volume:
        device = identity(volume.device)
        (volume.path / "file").write_bytes(bytes(1 << 20))
        with volume.hanging():
            os.killpg(volume.process.pid, signal.Signals[name])
            volume.process.wait(60)
            eventually(lambda: identity(volume.device) != device)


@pytest.mark.parametrize("profile", ["fast", "0,1,1", "1,0,1", "1,1", "1,-1,1", "1,1,1x"])
def test_a_wrong_profile_is_refused(system, profile):
    with pytest.raises(RuntimeError, match="a profile is"), limited_volume(system, profile):
        pass


@pytest.mark.seconds(15)
@pytest.mark.parametrize("is_apart", [False, True], ids=["inside", "apart"])
def test_log_dirs_says_when_the_journal_lacks_a_faster_volume(system, is_apart):
    with limited_volume(system, "3000,2,700") as volume:
        if is_apart:
            broker = system.broker({"dmq.journal.dir": volume.path / "journal"})
        else:
            broker = system.broker({}, volume.path / "data")

        def listed():
            return system.run(system.dmq, "log-dirs", "-b", broker.address).output

        advice = "its own volume, which is at its limit" if is_apart else "would help: set dmq.journal.dir"
        assert advice not in listed()
        words = "produce --partitions 100 --keys 10000 --rate 8000 --duration 1h --buffer 1MiB"
        load, _ = system.start(
            "load", system.dmq.with_name("dmq-bench"), *words.split(), "-b", broker.address
        )
        eventually(lambda: advice in listed())
        load.kill()
        broker.kill()


def skip_without_volumes(system):
    with limited_volume(system):
        pass


def test_the_keyed_benchmark_runs_on_a_volume(system):
    skip_without_volumes(system)
    bench = system.dmq.with_name("dmq-bench")
    finished = system.run(bench, *KEYED, "--disk", "cloud", "--directory", system.folder)
    assert finished.status == 0
    result = next(json.loads(line) for line in finished.output.splitlines() if line.startswith("{"))
    medians = {figure["name"]: figure.get("median") for figure in result["figures"]}
    assert result["settings"]["volume"] == "xfs"
    assert medians["sync time of the disk"] >= 650 and medians["written bytes"] >= 1024


def test_without_volumes_only_the_cloud_disk_falls_back_to_the_model(system):
    # Even root finds no mkfs.
    command = [shutil.which("env"), f"PATH={system.folder}", system.dmq.with_name("dmq-bench"), *KEYED]
    cloud = system.run(*command, "--directory", system.folder, "--disk", "cloud")
    assert cloud.status == 0 and "using --disk model" in cloud.output
    parallel = system.run(*command, "--directory", system.folder, "--disk", "parallel")
    assert parallel.status == 1 and "no limited volume" in parallel.output


@pytest.mark.release
@pytest.mark.seconds(60)
def test_every_part_of_the_volume_benchmark_measures_the_device(system):
    skip_without_volumes(system)
    options = "--json --repeat 1 --seconds 1 --warm-up 0.1 --profile 3000,40,700 --partitions 4 --producers 1"
    options += " --rates 1 --backlog-rate 1 --consumers 2"
    finished = python_benchmark(system, "volume", *options.split())
    assert finished.status == 0
    lines = [line for line in finished.output.splitlines() if line.startswith("{")]
    *writes, local, tiered = (json.loads(line)["rounds"][0] for line in lines)
    assert len(writes) == 3
    for figures in (side for sides in writes for side in sides.values()):
        assert 0 < figures["lasting MB/s"] < 45 and figures["bytes written for a byte"] > 0.8
    for sides in (local, tiered):
        assert sides["with a backlog"]["backlog, MB/s"] > sides["alone"]["backlog, MB/s"] == 0
    assert local["with a backlog"]["device, read MB/s"] > 0


@pytest.mark.release
@pytest.mark.seconds(30)
def test_the_volume_benchmark_measures_both_devices_of_a_broker_with_a_journal_volume(system):
    skip_without_volumes(system)
    options = "--json --repeat 1 --seconds 2 --warm-up 0.1 --only latency --rates 2 --journal-volume"
    finished = python_benchmark(system, "volume", *options.split())
    assert finished.status == 0
    [line] = [line for line in finished.output.splitlines() if line.startswith("{")]
    [sides] = json.loads(line)["rounds"]
    assert list(sides) == ["dmq", "one volume", "page cache"]
    for figure in ["journal's device, requests/s", "journal's device, written MB/s"]:
        assert sides["dmq"][figure] > sides["one volume"][figure] == sides["page cache"][figure] == 0
    # Small batches go to the journal and to their segments, and both devices count.
    assert sides["dmq"]["bytes written for a byte"] > 1.5
