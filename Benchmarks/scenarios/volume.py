"""Measures one broker on a real file system over a limited device. Needs root, FUSE and loop devices.

throughput   keyed writes without a limit, beside page-cache durability
acks-1       the same with acks=1
latency      keyed writes at each of --rates, beside page-cache durability
backlog      keyed writes while consumers read a cold backlog, beside the same writes alone
tiered       the same with the backlog in a folder outside the volume, and the cache of downloads on it

With --journal-volume, the broker has its journal on a second volume (dmq.journal.dir). The first three
parts then also compare it with a broker on one volume. The brokers of --other always have one volume.

"Lasting MB/s" and "bytes written for a byte" include a final sync, and the latter counts both volumes.
Requests are counted before neighbours merge, and can exceed the limit. If "idle CPU" is near zero, the run
has measured the cores.
"""

import argparse
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from common.options import count, new_parser, positive, program
from common.rounds import Figures, Round, compare, show
from scenarios.volume_loads import new_broker

_PARTS = ["throughput", "acks-1", "latency", "backlog", "tiered"]


def _title(options: argparse.Namespace, file_system: str, load: str) -> str:
    journal = f", journal on {options.journal_volume}" if options.journal_volume else ""
    return f"{load}: {options.profile}, {file_system}, {options.partitions} partitions{journal}"


def _writes(options: argparse.Namespace, file_system: str, load: str, rate: float | None, acks: str) -> None:
    def run(build: Path, journal_profile: str | None = None, durability: str = "synced") -> Figures:
        with new_broker(options, file_system, build, journal_profile, durability) as broker:
            broker.warm_up(rate, acks)
            return broker.produce(rate, acks)

    sides = {"dmq": partial(run, options.program, options.journal_volume)}
    if options.journal_volume:
        sides["one volume"] = partial(run, options.program)
    sides["page cache"] = partial(run, options.program, None, "page-cache")
    if options.other:
        sides["other"] = partial(run, options.other)
    compare(options, _title(options, file_system, load), sides)


def _backlogs(options: argparse.Namespace, file_system: str, part: str) -> None:
    def run(build: Path, journal_profile: str | None) -> Round:
        with new_broker(options, file_system, build, journal_profile, tiers=part == "tiered") as broker:
            broker.write_backlog()
            if part == "tiered":
                broker.tier_backlog()
            broker.warm_up(options.backlog_rate)
            alone = broker.produce(options.backlog_rate)
            with broker.draining():
                return {"with a backlog": broker.produce(options.backlog_rate), "alone": alone}

    builds = [("", options.program, options.journal_volume), (", other build", options.other, None)]
    for suffix, build, journal_profile in builds:
        if build:
            title = _title(options, file_system, f"{part} beside {options.backlog_rate:g} MB/s{suffix}")
            show(options, title, [run(build, journal_profile) for _ in range(options.repeat)])


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("volume", __doc__, _PARTS, rounds=3)
    add = parser.add_argument
    add("--other", type=program, help="another dmq to compare with")
    add("--profile", default="cloud", help="cloud, parallel or REQUESTS,MEGABYTES,MICROSECONDS [cloud]")
    add("--journal-volume", nargs="?", const="cloud", metavar="PROFILE", help="a second volume [cloud]")
    add("--file-system", nargs="+", choices=["xfs", "ext4"], default=["xfs"], help="[xfs]")
    add("--rates", nargs="+", type=positive, help="MB/s of the part latency [40 70; half for parallel]")
    add("--backlog-rate", type=positive, help="MB/s of the writes beside a backlog [30; half for parallel]")
    add("--partitions", type=count, default=100, help="of the keyed topic [100]")
    add("--producers", type=count, default=4, help="[4]")
    add("--batch", default="16KiB", help="largest keyed batch [16KiB]")
    add("--consumers", type=count, default=8, help="each reads one partition of the backlog [8]")
    add("--backlog-batch", default="64KiB", help="largest batch of the backlog [64KiB]")
    add("--seconds", type=positive, default=20, help="of each run [20]")
    add("--warm-up", type=positive, default=5, help="seconds before each run [5]")
    options = parser.parse_args(arguments)
    scale = 0.5 if options.profile == "parallel" else 1
    options.backlog_rate = options.backlog_rate or 30 * scale
    for file_system in options.file_system:
        for part in options.only or _PARTS:
            if part == "latency":
                for rate in options.rates or [40 * scale, 70 * scale]:
                    _writes(options, file_system, f"latency at {rate:g} MB/s", rate, "all")
            elif part in ("backlog", "tiered"):
                _backlogs(options, file_system, part)
            else:
                _writes(options, file_system, part, None, "1" if part == "acks-1" else "all")
