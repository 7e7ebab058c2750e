"""Measures what nodes read from the disk because the page cache lacks it, and what a lasting load costs.

late-group   20 MB/s with a consumer at the end; then another consumer starts five minutes back
failover     20 MB/s on three nodes; one of two consumers lags by 5 s when a node is killed
pause        no rate limit; one of two consumers pauses for 10 s
lagging      20 MB/s on three nodes with 512 MiB each; one of two consumers pauses for 55 s. Needs root
lasting      keyed writes on 100 partitions without a limit, with two consumers. Needs idle cores

The reads are counts of the kernel, so the other parts bear a busy machine. `pause` and `lasting` keep all
their records, which can be tens of GB. Some virtual machines evict idle pages although memory is free:
pgsteal_proactive in /proc/vmstat then grows, and every build reads from the disk.
"""

import argparse
import contextlib
import os
import re
import signal
import time
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from clusters import SMALL_NODES, WITHOUT_BALANCER
from common import MissingRequirement
from common.nodes import Load, Site, kernel_count, new_site, pace
from common.options import count, new_parser, program
from common.rounds import Figures, compare
from harness import suspend
from scripts.waiting import wait_for

_MEGABYTES = 20


@contextlib.contextmanager
def _memory_group(node: int, byte_count: int) -> Iterator[Path]:
    """A new control group. In version 2 only the root may have both processes and limited children."""
    own = re.search(r"^\d+:memory:(.*)$", Path("/proc/self/cgroup").read_text(), re.M)
    group = Path(f"/sys/fs/cgroup/memory{own[1]}" if own else "/sys/fs/cgroup", f"dmq-{os.getpid()}-{node}")
    with contextlib.ExitStack() as undo:
        try:
            group.mkdir()
            undo.callback(group.rmdir)
            (group / ("memory.limit_in_bytes" if own else "memory.max")).write_text(str(byte_count))
        except OSError as error:
            raise MissingRequirement(f"limits of memory need root and control groups: {error}") from error
        yield group


class _Topic:
    """A topic of which each of the new nodes has all partitions. Each node joins its control group."""

    def __init__(self, site: Site, nodes: int = 1, partitions: int = 6, groups: Sequence[Path] = ()) -> None:
        self.site = site
        self.cluster = cluster = site.nodes({**SMALL_NODES, **WITHOUT_BALANCER}, nodes, starts=False)
        for node in cluster.founders:
            if groups:
                # The node must find its limit when it starts.
                site.launcher = ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', groups[node - 1]]
            cluster.launch(node)
        site.launcher = ()
        wait_for("the nodes", lambda: all(map(cluster.is_ready, cluster.nodes)))
        cluster.catch_up()
        cluster.dmq("topic", "create", "events", "--partitions", partitions, "--replicas", nodes)
        cluster.catch_up()

    def write(self, seconds: float, megabytes: float | None, options: str = "") -> Load:
        """A consumer reads the records as they come."""
        return self.site.load(self.cluster, f"mixed --topic events {pace(seconds, megabytes)} {options}")

    def read_bytes(self) -> dict[int, int]:
        return {
            node: kernel_count(self.cluster.running[node], "io", "read_bytes") for node in self.cluster.nodes
        }

    def figures(self, before: dict[int, int], result: Any) -> Figures:
        return {
            "read from the disk, MB": sum(now - before[node] for node, now in self.read_bytes().items())
            / 1e6,
            "written, MB": result["written"]["bytes"] / 1e6,
            "dropped, MB": self.cluster.total("dmq_page_cache_dropped_bytes_total") / 1e6,
        }

    def pause_consumer(
        self, megabytes: float | None, start: float, pause: float, kills: bool = False
    ) -> Figures:
        """Pauses a second consumer after `start` seconds. With `kills`, a node ends when it goes on."""
        seconds = start + pause + (15 if kills else 5)
        # It writes a few records to find its end, and those in flight must outlast the pause.
        consumer = self.write(seconds, 0.1, "-X request.timeout.ms=120000 -X delivery.timeout.ms=240000")
        load = self.write(seconds, megabytes, "" if kills else "--batch 128KiB")
        time.sleep(start)
        before = self.read_bytes()
        suspend(consumer.process)
        time.sleep(pause)
        if kills:
            self.cluster.stop(1, kills=True)
        consumer.process.send_signal(signal.SIGCONT)
        consumer.finish()
        return self.figures(before, load.finish())


def _late_group(site: Site) -> Figures:
    topic = _Topic(site)
    load = topic.write(site.options.late_seconds + 10, _MEGABYTES)
    time.sleep(site.options.late_seconds)
    before = topic.read_bytes()
    site.load(topic.cluster, "consume --topic events").finish()
    return topic.figures(before, load.finish())


def _lagging(site: Site) -> Figures:
    with contextlib.ExitStack() as undo:
        groups = [undo.enter_context(_memory_group(node, 512 << 20)) for node in range(3)]
        undo.callback(site.close)
        return _Topic(site, 3, groups=groups).pause_consumer(_MEGABYTES, 10, 55)


def _lasting(site: Site) -> Figures:
    topic, seconds = _Topic(site, partitions=100), site.options.seconds
    before, pid = topic.read_bytes(), topic.cluster.running[1].pid
    keyed = f"--keys 100000 --producers 4 --consumers 2 --batch 16KiB --broker-pid {pid}"
    result = topic.write(seconds, None, keyed).finish(seconds)
    written, used = result["written"], result["brokerCPU"]
    return {
        "MB/s": written["megabytesPerSecond"],
        "CPU, s/GB": (used["userSeconds"] + used["systemSeconds"]) / written["bytes"] * 1e9,
        **topic.figures(before, result),
    }


_PARTS = {
    "late-group": _late_group,
    "failover": lambda site: _Topic(site, 3).pause_consumer(_MEGABYTES, 25, 5, kills=True),
    "pause": lambda site: _Topic(site).pause_consumer(None, 15, 10),
    "lagging": _lagging,
    "lasting": _lasting,
}


def _run(options: argparse.Namespace, part: str, build: Path) -> Figures:
    with new_site(options, build) as site:
        return _PARTS[part](site)


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("cache", __doc__, _PARTS, rounds=1)
    add = parser.add_argument
    add("--baseline", type=program, help="an older dmq to compare with")
    add("--late-seconds", type=count, default=300, help="how far back the late group starts [300]")
    add("--seconds", type=count, default=60, help="of the lasting load [60]")
    options = parser.parse_args(arguments)
    builds = {"dmq": options.program} | ({"baseline": options.baseline} if options.baseline else {})
    for part in options.only or _PARTS:
        compare(options, part, {side: partial(_run, options, part, build) for side, build in builds.items()})
