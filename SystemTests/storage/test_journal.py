"""The journal with real processes and files: power failures, orderly stops, and dmq-dump-log."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness import SCRIPTS
from journal_loads import (
    SETTINGS,
    TOPIC,
    Load,
    discard_unsynced,
    dump,
    expect_each_record_once,
    journals,
    read_numbers,
    unwritten_ranges,
    use_journal,
    value_of,
)
from scripts.waiting import PATIENCE_SECONDS, SHORT_PAUSE, wait_for
from volumes import volume

BLOCK = 4096


def skip_unless_unwritten_ranges_show(system):
    path = system.new_path("probe")
    with path.open("wb", buffering=0) as file:
        file.write(b"x" * BLOCK)
        try:
            before = unwritten_ranges(path)
        except OSError as error:
            pytest.skip(f"the file system does not report extents: {error}")
        os.fdatasync(file)
    if not before or unwritten_ranges(path):
        pytest.skip("the extents of this file system do not show what is synced")


def copy(system, data):
    target = system.new_path("copy")
    subprocess.run(["cp", "-a", "--sparse=always", data, target], check=True)
    return target


def cut_power(system, settings):
    """Returns the directory, the load, and the acknowledged records that are lost without the journals."""
    data = system.new_path("data")
    broker = system.broker(settings, data)
    with Load(broker, partitions=100) as load:
        use_journal(load, data, 8000)
        broker.kill()
    discard_unsynced(data)
    without_journals = copy(system, data)
    for journal in journals(without_journals):
        journal.unlink()
    broker = system.broker(SETTINGS, without_journals)
    lost = load.acknowledged - set(read_numbers(broker, load.partitions))
    broker.kill()
    return data, load, lost


@pytest.mark.parametrize("back_end", ["io_uring", "epoll"])
@pytest.mark.seconds(8)
def test_acknowledged_records_that_segments_had_not_synced_return_from_the_journal(system, back_end):
    skip_unless_unwritten_ranges_show(system)
    # Frequent recovery points make the journal retire frames and reuse their space.
    settings = {**SETTINGS, "dmq.io.back.end": back_end, "log.flush.offset.checkpoint.interval.ms": "700"}
    # A kill right after a checkpoint, or after another program's sync(2), finds nothing to discard.
    for _ in range(5):
        data, load, lost = cut_power(system, settings)
        if lost:
            break
    assert lost, "no acknowledged record was discarded, so the test would prove nothing"
    print(f"{len(lost)} of {len(load.acknowledged)} acknowledged records were only in the journals")
    expect_each_record_once(system.broker(settings, data), load)


def test_an_orderly_stop_under_load_leaves_no_journal(system):
    data = system.new_path("data")
    broker = system.broker(SETTINGS, data)
    with Load(broker, partitions=20) as load:
        use_journal(load, data, 1000)
        assert broker.stop() == 0
    assert journals(data) == []
    assert (data / ".kafka_cleanshutdown").exists()
    expect_each_record_once(system.broker(SETTINGS, data), load)


def test_a_log_directory_without_direct_io_has_a_journal_too(system, monkeypatch):
    library = system.new_path("free_space.so")
    assert (
        system.run("clang", "-shared", "-fPIC", "-o", library, SCRIPTS / "free_space_stand_in.c").status == 0
    )
    monkeypatch.setenv("LD_PRELOAD", str(library))
    with volume(system, "-t", "ramfs", "none") as folder:
        with pytest.raises(OSError, match="Invalid argument"):
            os.open(folder / "probe", os.O_CREAT | os.O_WRONLY | os.O_DIRECT)
        data = folder / "data"
        broker = system.broker(SETTINGS, data)
        with Load(broker, partitions=20) as load:
            use_journal(load, data, 1000)
            broker.kill()
        assert dump(system, *journals(data))[1]["entry"]
        expect_each_record_once(system.broker(SETTINGS, data), load)


class EvenLoad:
    """Writes one small batch to each partition at a time."""

    def __init__(self, broker, partitions):
        settings = {"bootstrap.servers": broker.address, "log_level": 0}
        admin = AdminClient(settings)
        admin.create_topics([NewTopic(TOPIC, partitions, 1)])[TOPIC].result(PATIENCE_SECONDS)
        self.mebibytes = 0
        self._partitions = partitions
        self._producer = Producer({**settings, "linger.ms": 0, "retry.backoff.max.ms": 100, "retries": 10})

    def write(self):
        """Returns whether all batches were taken."""
        errors = []
        for number in range(self._partitions):
            self._producer.produce(
                TOPIC, bytes(16384), partition=number, on_delivery=lambda error, _: errors.append(error)
            )
        assert self._producer.flush(PATIENCE_SECONDS) == 0
        self.mebibytes += sum(error is None for error in errors) / 64
        return not any(errors)


def test_a_replay_takes_little_memory(system):
    def peak_mebibytes(broker):
        return (
            int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{broker.process.pid}/status").read_text())[1]) >> 10
        )

    data = system.new_path("data")
    broker = system.broker({"dmq.lanes": "8"}, data)
    load = EvenLoad(broker, partitions=600)
    wait_for(
        "a large journal",
        lambda: load.write() and sum(j.stat().st_size for j in journals(data)) > 128 << 20,
        pause=SHORT_PAUSE,
    )
    at_work = peak_mebibytes(broker)
    broker.kill()
    assert peak_mebibytes(system.broker({"dmq.lanes": "8"}, data)) < at_work + 64


def test_a_small_volume_is_full_only_when_records_fill_it(system):
    with volume(system, "-t", "tmpfs", "-o", "size=256m", "none") as folder:
        broker = system.broker(SETTINGS, folder / "data")
        load = EvenLoad(broker, partitions=70)
        while load.write():
            pass
        # Half of the volume is the reserve.
        assert load.mebibytes > 110
        wait_for("the removal of the journal", lambda: not journals(folder / "data"))
        broker.kill()


def test_writes_resume_on_btrfs_without_its_periodic_commit(system):
    if not shutil.which("mkfs.btrfs"):
        pytest.skip("btrfs-progs is not installed")
    image = system.new_path("image")
    image.touch()
    os.truncate(image, 300 << 20)
    assert system.run("mkfs.btrfs", image).status == 0
    with volume(system, "-o", f"loop,commit={2 * PATIENCE_SECONDS}", image) as folder:
        broker = system.broker(SETTINGS, folder / "data")
        load = EvenLoad(broker, partitions=4)
        assert load.write()
        assert (
            system.run(
                "fallocate", "-l", shutil.disk_usage(folder).free - (64 << 20), folder / "other"
            ).status
            == 0
        )
        wait_for("a refusal", lambda: not load.write(), pause=SHORT_PAUSE)
        assert system.run("sync", "-f", folder).status == 0
        (folder / "other").unlink()
        wait_for("writes", load.write, pause=SHORT_PAUSE)
        broker.kill()


def overwrite(path, position, content):
    with open(path, "r+b") as file:
        file.seek(position)
        file.write(content)


@pytest.fixture
def killed(system):
    """The log directory of a killed broker with one journal."""
    data = system.new_path("data")
    broker = system.broker({"dmq.lanes": "1", "dmq.segment.preallocate": "false"}, data)
    with Load(broker, partitions=10) as load:
        use_journal(load, data, 1000)
        broker.kill()
    return data


def segment_of(data, entry):
    return data / f"{entry['topic']}-{entry['partition']}" / f"{entry['segmentBaseOffset']:020}.log"


def test_dump_log_prints_a_journal_and_finds_damaged_frames(system, killed):
    (journal,) = journals(killed)
    status, lines = dump(system, "--print-data-log", journal)
    assert status == 0
    frames = lines["frame"]
    live = [frame for frame in frames if frame["isLive"]]
    assert [(line["frames"], line["liveFrames"]) for line in lines["journal"]] == [(len(frames), len(live))]
    assert [line["sequence"] for line in live] == list(
        range(frames[-1]["firstLiveSequence"], frames[-1]["sequence"] + 1)
    )
    assert len(lines["record"]) == sum(batch["count"] for batch in lines["batch"]) > 0
    assert all(record["value"].encode() == value_of(int(record["key"])) for record in lines["record"])
    entry, start = lines["entry"][0], lines["batch"][0]["position"]
    in_segment = segment_of(killed, entry).read_bytes()[entry["segmentPosition"] :][: entry["byteCount"]]
    assert journal.read_bytes()[start : start + entry["byteCount"]] == in_segment
    assert dump(system, killed)[1]["frame"] == frames
    assert len(dump(system, "--max-batches", "3", journal)[1]["batch"]) == 3
    text = system.run(system.dmq.with_name("dmq-dump-log"), "--max-batches", 1, journal).output
    assert [line.split()[0] for line in text.splitlines()] == ["==", "journal", "frame", "entry", "batch"]

    # A torn last frame was never acknowledged.
    overwrite(journal, live[-1]["position"] + 20, b"torn")
    assert dump(system, "--verify", journal)[0] == 0
    durable = next(frame for frame in live if frame["sequence"] == live[-2]["durableSequence"])
    overwrite(journal, durable["position"] + 20, b"torn")
    for options in [[], ["--verify"]]:
        status, lines = dump(system, *options, journal)
        assert status == 1
        assert [f"frame {durable['sequence']} is damaged" in line["reason"] for line in lines["damage"]] == [
            True
        ]


def test_dump_log_counts_the_records_that_are_only_in_a_journal(system, killed):
    def verify():
        status, lines = dump(system, "--verify", *journals(killed))
        return status, lines["summary"][0]["recordsOnlyInJournals"], lines["damage"]

    assert verify() == (0, 0, [])
    lines = dump(system, *journals(killed))[1]
    entry = lines["entry"][-1]
    segment = segment_of(killed, entry)
    os.truncate(segment, entry["segmentPosition"])
    status, count, damage = verify()
    assert (status, [line["file"] for line in damage]) == (1, [str(segment)])
    assert count == entry["endOffset"] - int(damage[0]["reason"].split()[4]) > 0
    assert (damage[0]["position"], damage[0]["byteCount"]) == (entry["segmentPosition"], entry["byteCount"])
    assert "the next start of this release restores them" in damage[0]["reason"]
    assert dump(system, "--verify", killed)[1]["summary"][0]["recordsOnlyInJournals"] == count

    marker = killed / ".kafka_cleanshutdown"
    marker.touch()
    assert "the next start sets them aside" in verify()[2][0]["reason"]
    marker.unlink()
    assert system.broker(data=killed).stop() == 0
    status, lines = dump(system, "--verify", killed)
    assert (status, "journals" in lines["summary"][0]) == (0, False)


def test_dump_log_finds_no_damage_in_the_journal_of_a_running_broker(system):
    data = system.new_path("data")
    broker = system.broker({**SETTINGS, "log.flush.offset.checkpoint.interval.ms": "200"}, data)
    with Load(broker, partitions=20) as load:
        use_journal(load, data, 1000)
        for _ in range(5):
            status, lines = dump(system, "--verify", *journals(data))
            assert (status, lines["damage"], lines["error"]) == (0, [], "")
            load.wait_for_more(200)
