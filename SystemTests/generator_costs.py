"""Compares the CPU time of dmq-bench produce with that of kafka-producer-perf-test, against one dmq broker.

Each tool writes N and 3 N records with the same command line. The difference leaves out its start, and most
of the JVM's compilation.
"""

import argparse
import os
import statistics
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from harness import System


@dataclass(frozen=True)
class Load:
    name: str
    record_count: int
    byte_count: int
    partition_count: int = 6
    rate: int = -1
    # Kafka's tool has no keys, so it fills larger batches in the same load.
    key_count: int = 0


LOADS = [
    Load("100 bytes", 3_000_000, 100),
    Load("1 KiB", 500_000, 1024),
    Load("1 KiB at 20,000/s", 200_000, 1024, rate=20_000),
    Load("100 bytes, keys, 1,000 partitions", 1_000_000, 100, partition_count=1000, key_count=1_000_000),
]


def _usage(command: list[str]) -> tuple[float, float]:
    """Returns CPU seconds, and the peak of resident memory in MiB."""
    # Without the variable, Kafka's scripts would open a JMX port.
    environment = {**os.environ, "KAFKA_JMX_OPTS": " "}
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=environment) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise SystemExit(f"{' '.join(command)} has failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def _cost(tool: list[str], load: Load, address: str) -> tuple[float, float, float]:
    """Returns microseconds for a record, and the memory of the short and of the long run."""
    options = ["--topic", "load", "--record-size", str(load.byte_count), "--throughput", str(load.rate)]
    properties = [f"bootstrap.servers={address}", "acks=all", "linger.ms=5", "batch.size=16384"]
    short, long = (
        _usage([*tool, *options, "--num-records", str(count), "--producer-props", *properties])
        for count in (load.record_count, 3 * load.record_count)
    )
    return (long[0] - short[0]) / (2 * load.record_count) * 1e6, short[1], long[1]


def _measure(system: System, load: Load, options: argparse.Namespace) -> None:
    settings = {"dmq.ack.durability": "page-cache", "num.partitions": str(load.partition_count)}
    broker = system.broker(settings)
    _usage([str(system.dmq), "topic", "create", "load", "-b", broker.address])
    own = [f"{system.dmq}-bench", "produce", "--warm-up", "0s", "--keys", str(load.key_count)]
    tools = {"dmq-bench": own, "Kafka": [f"{options.kafka}/bin/kafka-producer-perf-test.sh"]}
    rounds = [
        {name: _cost(tool, load, broker.address) for name, tool in tools.items()}
        for _ in range(options.repeat)
    ]
    ratio = statistics.median(costs["dmq-bench"][0] / costs["Kafka"][0] for costs in rounds)
    print(f"{load.name}: dmq-bench/Kafka {ratio:.2f}")
    for name in tools:
        time, short, long = (statistics.median(costs[name][place] for costs in rounds) for place in range(3))
        print(f"  {name}: {time:.2f} µs for a record; {short:.0f} MiB, and {long:.0f} with 3 N records")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", type=Path, required=True)
    parser.add_argument("--kafka", type=Path, required=True, help="an unpacked release of Kafka")
    parser.add_argument("--repeat", type=int, default=3)
    options = parser.parse_args()
    for load in LOADS:
        with tempfile.TemporaryDirectory(prefix="dmq-generator-") as folder:
            system = System(options.program, Path(folder))
            try:
                _measure(system, load, options)
            finally:
                system.close()


if __name__ == "__main__":
    main()
