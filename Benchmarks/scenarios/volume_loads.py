"""The loads of `tools/bench volume`, on one broker with a limited volume."""

import argparse
import contextlib
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from clusters import Cluster
from common import BenchmarkError, MissingRequirement
from common.nodes import RECORD_BYTES, Site, new_site, pace
from common.rounds import Figures
from harness import PROGRAM_SECONDS
from limited_volumes import Unavailable, Volume, Work, limited_volume
from scripts.waiting import wait_for

_BACKLOG = "backlog"
# How much longer than a run the device would need for the backlog alone.
_SPARE_SECONDS = 2


def _processor_ticks() -> tuple[int, int]:
    """The idle time and the whole time of all cores."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


class LimitedBroker:
    def __init__(self, site: Site, cluster: Cluster, volume: Volume, journal_volume: Volume | None) -> None:
        self._site, self._options, self._cluster = site, site.options, cluster
        self._volume, self._journal_volume = volume, journal_volume

    def warm_up(self, megabytes: float | None, acks: str = "all") -> None:
        self._write_keyed(megabytes, acks, self._options.warm_up)
        self._sync()

    def produce(self, megabytes: float | None, acks: str = "all") -> Figures:
        """Keyed writes at a rate, or without a limit. Time and bytes include a final sync."""
        before, ticks, sent = self._volume.work(), _processor_ticks(), self._sent_backlog()
        journal_before = self._journal_work()
        result = self._write_keyed(megabytes, acks, self._options.seconds)
        # The backlog counts only while the producers write.
        drained = (self._sent_backlog() - sent) / self._volume.work(before).seconds
        idle, total = (after - earlier for after, earlier in zip(_processor_ticks(), ticks, strict=True))
        self._sync()
        work, journal = self._volume.work(before), self._journal_work(journal_before)
        produced, waits = result["written"]["bytes"], result["acknowledgementMicroseconds"]
        figures = {
            "lasting MB/s": produced / work.seconds / 1e6,
            "p50, ms": waits["p50"] / 1e3,
            "p99, ms": waits["p99"] / 1e3,
            "bytes written for a byte": (work.written_bytes + journal.written_bytes) / produced,
            "backlog, MB/s": drained / 1e6,
            "device, requests/s": work.requests / work.seconds,
            "device, written MB/s": work.written_bytes / work.seconds / 1e6,
            "device, read MB/s": work.read_bytes / work.seconds / 1e6,
        }
        if self._options.journal_volume:
            figures["journal's device, requests/s"] = journal.requests / work.seconds
            figures["journal's device, written MB/s"] = journal.written_bytes / work.seconds / 1e6
        return figures | {"idle CPU, %": 100 * idle / total}

    def write_backlog(self) -> None:
        """Writes more than the device can read in a run."""
        size = self._volume.megabytes_per_second * 1e6 * (self._options.seconds + _SPARE_SECONDS)
        topic = (
            f"--topic {_BACKLOG} --partitions {self._options.consumers} --batch {self._options.backlog_batch}"
        )
        records = f"--record-bytes {RECORD_BYTES} --records {int(size / RECORD_BYTES)} --warm-up 0s"
        self._site.load(self._cluster, f"produce {topic} {records}").finish(self._options.seconds)

    def tier_backlog(self) -> None:
        """Returns when the backlog is only in the bucket."""
        settings = "-c remote.storage.enable=true -c local.retention.ms=1 -c dmq.remote.upload.interval.ms=1"
        self._cluster.dmq("topic", "alter", _BACKLOG, "--yes", *settings.split())
        first_segments = f"data/{_BACKLOG}-*/{0:020}.log*"

        def has_left() -> bool:
            lag = self._cluster.total(f'dmq_remote_upload_lag_bytes{{topic="{_BACKLOG}"}}')
            return lag == 0 and not any(self._volume.path.glob(first_segments))

        wait_for("the upload of the backlog", has_left, PROGRAM_SECONDS, pause=0.5)

    @contextlib.contextmanager
    def draining(self) -> Iterator[None]:
        """Consumers read the cold backlog throughout the block."""
        self._volume.evict(f"data/{_BACKLOG}-*/*")
        sent, stop = self._sent_backlog(), threading.Event()
        with ThreadPoolExecutor(1) as pool:
            reader = pool.submit(self._drain, stop)
            try:
                wait_for("the consumers", lambda: reader.done() or self._sent_backlog() > sent)
                yield
            finally:
                stop.set()
            reader.result()

    def _sync(self) -> None:
        self._volume.sync()
        if self._journal_volume:
            self._journal_volume.sync()

    def _journal_work(self, since: Work | None = None) -> Work:
        return self._journal_volume.work(since) if self._journal_volume else Work(0, 0, 0, 0)

    def _drain(self, stop: threading.Event) -> None:
        """Begins again at the end of the backlog, since a bucket can be faster than the device."""
        words = f"consume --topic {_BACKLOG} --connections {self._options.consumers}"
        while not stop.is_set():
            consumers = self._site.load(self._cluster, words)
            while consumers.process.poll() is None and not stop.wait(0.05):
                pass
            assert not consumers.process.returncode, "the consumers have failed"
            consumers.process.kill()

    def _write_keyed(self, megabytes: float | None, acks: str, seconds: float) -> Any:
        options = self._options
        words = (
            f"produce --topic keyed --keys 100000 --partitions {options.partitions} --batch {options.batch}"
            f" --connections {options.producers} {pace(seconds, megabytes)} --acks {acks}"
        )
        return self._site.load(self._cluster, words + ("" if acks == "all" else " --no-idempotence")).finish(
            seconds
        )

    def _sent_backlog(self) -> float:
        return self._cluster.total(f'dmq_topic_sent_bytes_total{{topic="{_BACKLOG}"}}')


@contextlib.contextmanager
def new_broker(
    options: argparse.Namespace,
    file_system: str,
    program: Path,
    journal_profile: str | None,
    durability: str = "synced",
    tiers: bool = False,
) -> Iterator[LimitedBroker]:
    """A new broker on a new volume. With `journal_profile`, its journal is on a second with those limits."""

    def new_volume(profile: str) -> Volume:
        try:
            return undo.enter_context(limited_volume(site, profile, file_system))
        except Unavailable as error:
            raise MissingRequirement(f"a volume needs root, FUSE, loop devices and mkfs: {error}") from error
        except RuntimeError as error:
            raise BenchmarkError(error) from error

    with new_site(options, program) as site, contextlib.ExitStack() as undo:
        volume = new_volume(options.profile)
        settings: dict[str, object] = {"log.dirs": volume.path / "data", "dmq.ack.durability": durability}
        journal_volume = new_volume(journal_profile) if journal_profile else None
        if journal_volume:
            settings["dmq.journal.dir"] = journal_volume.path / "journal"
        # The broker must end before its volumes.
        undo.callback(site.close)
        if tiers:
            bucket = site.new_path("bucket")
            bucket.mkdir()
            settings |= {
                "dmq.remote.storage.url": f"file://{bucket}",
                "remote.log.manager.task.interval.ms": 1000,
                "log.retention.check.interval.ms": 1000,
                "log.segment.delete.delay.ms": 0,
            }
        yield LimitedBroker(site, site.nodes(settings), volume, journal_volume)
