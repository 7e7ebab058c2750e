"""A disk that hangs delays no other, and a limit of threads ends no broker."""

import contextlib
import os
import sys
import time
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from clusters import Cluster
from harness import Broker
from health_reports import told
from numbered_records import Reader, Writer
from runbook_entries import following
from scripts.waiting import PATIENCE_SECONDS, wait_for
from single_requests import ask
from volumes import frozen, second_disk, tmpfs

BACK_ENDS = ["auto", "epoll"]
HOLD_THREADS = """
import threading
for _ in range(100):
    threading.Thread(target=threading.Event().wait).start()
print("started", flush=True)
"""
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def prefer(address, topic, count, folder):
    topics = [{"name": topic, "partitions": list(range(count))}]
    ask(address, "alter_replica_log_dirs", 2, dirs=[{"path": str(folder), "topics": topics}])


def create(system, address, topic, count, *options):
    made = system.run(system.dmq, "topic", "create", topic, "--partitions", count, "-b", address, *options)
    assert made.status == 0


def expect_all(client, *writers):
    for writer in writers:
        with Reader(client, writer.topic) as reader:
            reader.expect_in_order(writer.count)


def fill(path):
    with path.open("ab") as file:
        for power in range(29, 11, -1):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(file.fileno(), path.stat().st_size, 1 << power)


def have_records(folder, topic, count):
    return sum(file.stat().st_size > 0 for file in folder.glob(f"{topic}-*/*.log")) == count


@needs_root
@pytest.mark.seconds(10)
@pytest.mark.parametrize("back_end", ["auto", pytest.param("epoll", marks=pytest.mark.release)])
def test_a_frozen_disk_stops_neither_the_other_nor_the_metadata(system, back_end):
    with second_disk(system) as disk:
        good, bad = system.new_path("data"), disk / "data"
        settings = {"dmq.lanes": 1, "dmq.io.back.end": back_end, "dmq.disk.timeout.ms": 2000}
        log = system.new_path("broker.log")
        broker = Broker(system.start_broker(settings, f"{good},{bad}", log), log)
        client = {"bootstrap.servers": broker.address}
        for topic, folder in ("healthy", good), ("small", bad), ("large", bad):
            prefer(broker.address, topic, 6, folder)
            create(system, broker.address, topic, 6)
        with (
            Writer(client, "healthy", 20, 40_000) as healthy,
            Writer(client, "small", 200) as small,
            Writer(client, "large", 20, 100_000) as large,
        ):
            wait_for("records", lambda: have_records(bad, "small", 6) and have_records(bad, "large", 6))
            with frozen(system, disk):
                wait_for("the verdict", lambda: "log directory hangs" in log.read_text())
                healthy.advance()
                change = ["config", "set", "--topic", "healthy", "retention.ms=86400000"]
                assert system.run(system.dmq, *change, "-b", broker.address).status == 0
        broker.kill()
        broker = system.broker(settings, f"{good},{bad}")
        expect_all({"bootstrap.servers": broker.address}, healthy, small, large)
        broker.kill()


@needs_root
@pytest.mark.seconds(5)
def test_rolls_on_a_frozen_disk_stop_no_lane_before_the_verdict(system):
    with second_disk(system) as disk:
        good, bad = system.new_path("data"), disk / "data"
        settings = {"dmq.lanes": 1, "dmq.disk.timeout.ms": 600_000, "log.segment.bytes": 1 << 20}
        broker = system.broker(settings, f"{good},{bad}")
        client = {"bootstrap.servers": broker.address}
        for topic, folder in ("healthy", good), ("rolling", bad):
            prefer(broker.address, topic, 1, folder)
            create(system, broker.address, topic, 1)
        producer = Producer({**client, "linger.ms": 0, "batch.num.messages": 1})
        producer.produce("rolling", b"first")
        assert producer.flush(PATIENCE_SECONDS) == 0
        with Writer(client, "healthy", 50) as healthy:
            with frozen(system, disk):
                for _ in range(5):
                    producer.produce("rolling", bytes(600_000))
                for _ in range(3):
                    healthy.advance()
                assert producer.flush(0) == 5
            assert producer.flush(PATIENCE_SECONDS) == 0
        assert len(list(bad.glob("rolling-0/*.log"))) == 5
        expect_all(client, healthy)
        system.expect_no_damage(broker.address)
        assert broker.stop() == 0


@pytest.mark.seconds(5)
def test_offloaded_writes_leave_intact_segments_and_indexes(system):
    with tmpfs(system, 512) as disk:
        settings = {"dmq.lanes": 2, "metadata.log.dir": disk / "metadata", "log.segment.bytes": 1 << 20}
        data = system.new_path("data")
        broker = system.broker(settings, data)
        client = {"bootstrap.servers": broker.address, "linger.ms": 0}
        create(system, broker.address, "events", 3)
        with Writer(client, "events", 1000, 3000) as writer:
            wait_for("rolls", lambda: len(list(data.glob("events-*/*.log"))) >= 9)
        tasks = Path(f"/proc/{broker.process.pid}/task")
        assert "dmq-write" in system.run("sh", "-c", f"cat {tasks}/*/comm").output
        # A segment whose records came in one batch has no entry.
        closed = [file for folder in data.glob("events-*") for file in sorted(folder.glob("*.index"))[:-1]]
        assert any(file.stat().st_size > 0 for file in closed)
        expect_all(client, writer)
        system.expect_no_damage(broker.address)
        assert broker.stop() == 0


@pytest.mark.seconds(5)
def test_index_entries_that_were_stored_after_a_checkpoint_hide_no_timestamp(system):
    with tmpfs(system, 512) as disk:
        settings = {"metadata.log.dir": disk / "metadata", "log.flush.offset.checkpoint.interval.ms": 2000}
        data, now = system.new_path("data"), int(time.time() * 1000)
        broker = system.broker(settings, data)
        create(system, broker.address, "events", 1)
        producer = Producer({"bootstrap.servers": broker.address, "linger.ms": 0})

        def produce(*timestamps):
            for timestamp in timestamps:
                producer.produce("events", bytes(5000), timestamp=timestamp)
                assert producer.flush(PATIENCE_SECONDS) == 0

        # Too few index entries for a job, so the checkpoint syncs none.
        produce(now, now + 1, now, now)
        points, index = data / "recovery-point-offset-checkpoint", data / "events-0" / f"{0:020}.index"
        wait_for("the checkpoint", lambda: points.exists() and "events 0 4" in points.read_text())
        produce(*[now] * 5)
        wait_for("the index entries", lambda: any(index.read_bytes()))
        broker.kill()
        # A power loss can keep the unsynced pages of one file, and lose those of another.
        os.truncate(index.with_suffix(".timeindex"), 0)
        broker = system.broker(settings, data)
        with contextlib.closing(Consumer({"bootstrap.servers": broker.address, "group.id": "g"})) as consumer:
            [found] = consumer.offsets_for_times([TopicPartition("events", 0, now + 1)], PATIENCE_SECONDS)
        assert found.offset == 1
        broker.kill()


@needs_root
@pytest.mark.release
@pytest.mark.seconds(20)
def test_a_follower_with_a_frozen_disk_copies_the_partitions_of_the_other(system):
    with second_disk(system) as disk:
        cluster = Cluster(system, {"dmq.lanes": 1}, starts=False)
        good, bad = cluster.data(3), disk / "data"
        cluster.launch(3, {"log.dirs": f"{good},{bad}"})
        cluster.start(1, 2)
        wait_for("node 3", lambda: cluster.is_ready(3))
        for topic, folder in ("healthy", good), ("unlucky", bad):
            prefer(cluster.addresses[3], topic, 3, folder)
            create(system, cluster.bootstrap, topic, 3, "--replication-factor", 3)
        cluster.dmq("config", "set", "--topic", "healthy", "min.insync.replicas=3")
        client = cluster.client_settings
        with Writer(client, "healthy", 30) as healthy, Writer(client, "unlucky", 30, 5000) as unlucky:
            wait_for("records", lambda: have_records(bad, "unlucky", 3))
            unlucky.advance()
            with frozen(system, disk):
                wait_for("the verdict", lambda: "log directory hangs" in cluster.log(3))
                unlucky.advance()
                with Writer(client, "healthy", 30, 40_000) as later:
                    wait_for("records for all partitions", lambda: later.count > 30)
                healthy.advance()
        expect_all(client, unlucky)
        cluster.stop(*cluster.nodes, kills=True)


@needs_root
@pytest.mark.release
@pytest.mark.seconds(20)
def test_health_names_a_hanging_disk_until_it_is_repaired(system):
    with second_disk(system) as disk:
        settings = {"dmq.disk.timeout.ms": 2000, "dmq.broker.probation.ms": 1000}
        cluster = Cluster(system, settings, starts=False)
        cluster.launch(3, {"log.dirs": disk / "data", "metadata.log.dir": cluster.data(3)})
        cluster.start(1, 2)
        wait_for("node 3", lambda: cluster.is_ready(3))
        create(system, cluster.bootstrap, "events", 3, "--replication-factor", 3)
        with Writer(cluster.client_settings, "events", 30, 5000) as writer:
            wait_for("records", lambda: have_records(disk / "data", "events", 3))
            with ExitStack() as freeze:
                freeze.enter_context(frozen(system, disk))
                with following("disk-hangs", cluster):
                    assert "repair" in told(cluster, "disk-hangs", "broker 3 is demoted")["remedy"]
                    with following("broker-demoted", cluster, detail="broker 3 is demoted") as step:
                        writer.advance()
                        assert "demoted" in step("balance", status=None)
                        freeze.close()
        expect_all(cluster.client_settings, writer)
        cluster.stop(*cluster.nodes, kills=True)


@needs_root
@pytest.mark.parametrize("back_end", BACK_ENDS)
def test_a_broker_that_may_start_no_more_threads_takes_records(system, back_end):
    # The limit applies to neither the real user root nor a process with these capabilities.
    user = ["setpriv", "--ruid", 50_000 + os.getpid() % 10_000, "--bounding-set", "-sys_resource,-sys_admin"]
    options = ["--set", "dmq.lanes=4", "--set", f"dmq.io.back.end={back_end}", "--listen", "127.0.0.1:0"]
    command = [
        "prlimit",
        "--nproc=100",
        *user,
        system.dmq,
        "server",
        "--data-dir",
        system.new_path("data"),
        *options,
    ]
    broker = Broker(*system.start("broker", *command))
    create(system, broker.address, "events", 8)
    _, output = system.start("others", *user, sys.executable, "-c", HOLD_THREADS)
    wait_for("the user's other threads", output.read_text)
    client = {"bootstrap.servers": broker.address}
    with Writer(client, "events", 200) as writer:
        wait_for("records", lambda: len(writer.latencies) > 200)
    expect_all(client, writer)
    assert broker.stop() == 0


@pytest.mark.seconds(5)
def test_an_offloaded_write_that_finds_the_disk_full_loses_and_repeats_nothing(system):
    with tmpfs(system, 64) as disk:
        settings = {"dmq.lanes": 1, "metadata.log.dir": system.new_path("own"), "dmq.disk.reserve.bytes": 0}
        log = system.new_path("broker.log")
        broker = Broker(system.start_broker(settings, disk / "data", log), log)
        create(system, broker.address, "events", 3)
        with Writer({"bootstrap.servers": broker.address}, "events", 30, 20_000) as writer:
            wait_for("records", lambda: have_records(disk / "data", "events", 3))

            def loses_appends():
                """If the broker notices the full disk before a write does, it refuses appends instead."""
                full = "log directory full"
                count = log.read_text().count(full)
                wait_for("a full disk", lambda: fill(disk / "other") or log.read_text().count(full) > count)
                (disk / "other").unlink()
                writer.advance()
                return "appends lost" in log.read_text()

            wait_for("a failed write", loses_appends)
        broker.kill()
        broker = system.broker(settings, disk / "data")
        expect_all({"bootstrap.servers": broker.address}, writer)
        broker.kill()


@needs_root
@pytest.mark.release
@pytest.mark.seconds(15)
def test_a_topic_is_created_again_while_btrfs_refuses_the_tails(system):
    with second_disk(system, "btrfs") as disk:
        log = system.new_path("broker.log")
        settings = {"dmq.lanes": 2, "metadata.log.dir": system.new_path("own")}
        broker = Broker(system.start_broker(settings, disk / "data", log), log)
        client = {"bootstrap.servers": broker.address}
        for topic in "kept", "again":
            create(system, broker.address, topic, 8)
        with Writer(client, "kept", 300, 20) as kept:
            with Writer(client, "again", 300, 20) as again:
                # Tails are written after five seconds. A block that was written needs new space next time.
                wait_for("written tails", lambda: len(again.latencies) > 2100)
            assert system.run("sync", "-f", disk).status == 0
            count = kept.count
            wait_for("a full disk", lambda: fill(disk / "other") or kept.count > count + 600)
            ask(broker.address, "delete_topics", 1, topic_names=["again"], timeout=timedelta(seconds=10))
            create(system, broker.address, "again", 8)
            (disk / "other").unlink()
            assert system.run("sync", "-f", disk).status == 0
        expect_all(client, kept)
        assert broker.stop() == 0
