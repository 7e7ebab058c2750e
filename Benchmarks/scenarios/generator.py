"""Compares the CPU time of dmq-bench produce with that of kafka-producer-perf-test, against one dmq broker.

Each tool writes N and 3 N records with the same command line: acks=all, 5 ms of linger and batches of 16 KiB.
The difference leaves out its start, and most of the JVM's compilation.
"""

import os
import subprocess
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from common import BenchmarkError
from common.nodes import new_site
from common.options import folder, new_parser
from common.rounds import Figures, compare


class _Load(NamedTuple):
    record_count: int
    byte_count: int
    partition_count: int = 6
    rate: int = -1
    # Kafka's tool has no keys, so it fills larger batches in the same load.
    key_count: int = 0


_LOADS = {
    "100 bytes": _Load(3_000_000, 100),
    "1 KiB": _Load(500_000, 1024),
    "1 KiB at 20,000/s": _Load(200_000, 1024, rate=20_000),
    "100 bytes, keys, 1,000 partitions": _Load(1_000_000, 100, partition_count=1000, key_count=1_000_000),
}


def _usage(command: list[str]) -> tuple[float, float]:
    """Returns CPU seconds, and the peak of resident memory in MiB."""
    # Without the variable, Kafka's scripts would open a JMX port.
    environment = {**os.environ, "KAFKA_JMX_OPTS": " "}
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=environment) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise BenchmarkError(f"{' '.join(command)} has failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def _cost(tool: list[str], load: _Load, address: str) -> Figures:
    options = ["--topic", "load", "--record-size", str(load.byte_count), "--throughput", str(load.rate)]
    properties = [f"bootstrap.servers={address}", "acks=all", "linger.ms=5", "batch.size=16384"]
    short, long = (
        _usage([*tool, *options, "--num-records", str(count), "--producer-props", *properties])
        for count in (load.record_count, 3 * load.record_count)
    )
    return {
        "CPU for a record, µs": (long[0] - short[0]) / (2 * load.record_count) * 1e6,
        "memory with N records, MiB": short[1],
        "memory with 3 N records, MiB": long[1],
    }


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("generator", __doc__, _LOADS, rounds=3)
    parser.add_argument("--kafka", type=folder, required=True, help="an unpacked release of Kafka")
    options = parser.parse_args(arguments)
    for title in options.only or _LOADS:
        load = _LOADS[title]
        own = [str(options.program.with_name("dmq-bench")), "produce", "--warm-up", "0s"]
        tools = {
            "dmq-bench": [*own, "--keys", str(load.key_count)],
            "Kafka": [f"{options.kafka}/bin/kafka-producer-perf-test.sh"],
        }
        with new_site(options) as site:
            cluster = site.nodes({"dmq.ack.durability": "page-cache"})
            cluster.dmq("topic", "create", "load", "--partitions", load.partition_count)
            sides = {name: partial(_cost, tool, load, cluster.bootstrap) for name, tool in tools.items()}
            compare(options, title, sides)
