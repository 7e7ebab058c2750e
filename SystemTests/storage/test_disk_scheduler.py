"""The scheduler of a disk, on a volume so slow that it is the limit even on a busy machine."""

import re
import urllib.request

import pytest

from limited_volumes import limited_volume
from scripts.waiting import wait_for

# Only partitions that share a lane use the journal.
pytestmark = [pytest.mark.seconds(15), pytest.mark.lanes(2)]


def metric(broker, name, label=""):
    with urllib.request.urlopen(f"http://{broker.address}/metrics") as page:
        return sum(map(float, re.findall(rf"^{name}{{.*{label}.*}} (\S+)", page.read().decode(), re.M)))


def dmq(system, broker, words):
    finished = system.run(system.dmq, *words.split(), "-b", broker.address)
    assert finished.status == 0
    return finished.output


def produce(system, broker, words):
    command = f"produce -b {broker.address} --no-progress --duration 600s --warm-up 0s {words}"
    return system.start("producer", system.dmq.with_name("dmq-bench"), *command.split())[0]


@pytest.mark.parametrize(
    ("profile", "limit", "load"),
    [
        ("3000,4,700", "bytes", "--partitions 2 --batch 256KiB"),
        ("60,125,700", "requests", "--partitions 1 --batch 2KiB"),
    ],
)
def test_the_limit_that_is_reached_is_named(system, profile, limit, load):
    with limited_volume(system, profile, "ext4") as volume:
        broker = system.broker(data=volume.path / "data")
        producer = produce(system, broker, f"--buffer 2MiB {load}")
        wait_for(limit, lambda: re.search(rf"limit of {limit} \([^)]+\)$", dmq(system, broker, "log-dirs")))
        wait_for("the metric", lambda: metric(broker, "dmq_disk_limit_reached", f'limit="{limit}"'))
        assert metric(broker, f"dmq_disk_capacity_{limit}_per_second") > 0
        producer.kill()
        wait_for("an idle disk", lambda: "limit of" not in dmq(system, broker, "log-dirs"))
        broker.kill()


@pytest.mark.parametrize("back_end", ["auto", "epoll"])
def test_small_appends_leave_the_journal_of_a_disk_that_is_short_of_bytes(system, back_end):
    with limited_volume(system, "3000,4,700", "ext4") as volume:
        broker = system.broker({"dmq.io.back.end": back_end}, data=volume.path / "data")
        # No log ever has the 32 KiB to sync that bypass the journal on any disk.
        load = "--partitions 12 --keys 1000 --batch 6KiB --buffer 1MiB --records 25000"
        assert produce(system, broker, load).wait(120) == 0
        assert 0 < metric(broker, "dmq_journal_written_bytes_total") < 25000 * 1024
        assert metric(broker, "dmq_journal_overflows_total") == 0
        broker.kill()


def test_compaction_beside_appends_is_scheduled(system):
    broker = system.broker({"log.cleaner.backoff.ms": "100"})
    dmq(system, broker, "topic create keys --partitions 1 -c cleanup.policy=compact -c segment.bytes=1048576")
    produce(system, broker, "--topic keys --partitions 1 --keys 1000 --rate 2000")
    wait_for("compaction", lambda: metric(broker, "dmq_disk_work_bytes_total", 'work="compaction"') > 2e6)
    system.expect_no_damage(broker.address)
