"""Measures the schema registry on one node with default settings.

It prints the time and the memory for loading `_schemas`, and the broker's CPU time for records of 1 KiB with
validation, beside the same records without. The sides alternate, and the figures are medians.
"""

import argparse
import contextlib
import json
import os
import random
import shutil
import tempfile
import time
import urllib.request
from collections import deque
from collections.abc import Iterator
from statistics import median
from typing import Any

from confluent_kafka import Producer

from brokers import Cluster
from hostile import memory_kilobytes
from monitoring_cost import cpu_seconds
from produce_cost import touch_memory

FIELDS = [{"name": f"field{number}", "type": "string"} for number in range(20)]
IDS = {"confluent.value.schema.validation": "true"}
PAYLOADS = IDS | {"dmq.schema.validation.checks": "payload"}


@contextlib.contextmanager
def node(program: str, folder: str) -> Iterator[Any]:
    with tempfile.TemporaryDirectory(dir=folder) as directory:
        # The way in which a program came into the page cache changes its resident size, so each is copied.
        cluster = Cluster(shutil.copy(program, directory), f"{directory}/data", ["dmq.log.level=error"])
        cluster.start()
        try:
            yield cluster.brokers[0]
        finally:
            cluster.brokers[0].kill()


def call(broker: Any, path: str, body: object = None) -> Any:
    with urllib.request.urlopen(
        f"http://{broker.bootstrap}{path}", body and json.dumps(body).encode()
    ) as answer:
        return json.load(answer)


def schema(number: int) -> str:
    return json.dumps({"type": "record", "name": "R", "doc": f"{number}", "fields": FIELDS}, separators=",:")


def write(broker: Any, topic: str, records: Iterator[tuple[Any, Any]], codec: str = "none") -> None:
    failures: list[object] = []
    producer = Producer(
        {
            "bootstrap.servers": broker.bootstrap,
            "compression.type": codec,
            "delivery.report.only.error": True,
            "on_delivery": lambda error, _: failures.append(error),
        }
    )
    for number, (key, value) in enumerate(records):
        producer.produce(topic, value, key)
        if number % 20_000 == 0:
            producer.flush()
    producer.flush()
    assert not failures, failures[0]


def load(broker: Any, count: int) -> tuple[float, float]:
    """Returns the seconds and the MiB that the first call takes. Each subject has ten versions."""

    def record(number: int) -> tuple[str, str]:
        place = {"subject": f"topic{number // 10}-value", "version": 1 + number % 10}
        value = place | {"id": number + 1, "schema": schema(number), "deleted": False}
        return json.dumps({"keytype": "SCHEMA", **place, "magic": 1}), json.dumps(value)

    call(broker, "/api/v1/metadata/topics", {"topicName": "_schemas", "numPartitions": 1})
    write(broker, "_schemas", map(record, range(count)))
    memory, began = memory_kilobytes(broker.process.pid, "RssAnon"), time.monotonic()
    assert call(broker, f"/schemas/ids/{count}")["schema"] == schema(count - 1)
    return time.monotonic() - began, (memory_kilobytes(broker.process.pid, "RssAnon") - memory) / 1024


def produce(broker: Any, settings: dict[str, str], codec: str, count: int) -> tuple[float, float]:
    """Returns the CPU seconds per GB, and the MiB of the idle node."""
    idle = memory_kilobytes(broker.process.pid, "VmRSS") / 1024
    call(broker, "/api/v1/metadata/topics", {"topicName": "t", "numPartitions": 6, "config": settings})
    if settings:
        call(broker, "/subjects/t-value/versions", {"schema": schema(0)})
    # Schema 1, and 20 strings of 50 bytes, which compress to about half.
    draw = random.Random(1).randbytes
    values = [
        b"\0\0\0\0\1" + b"".join(b"\x64%-50s" % draw(12).hex().encode() for _ in FIELDS) for _ in range(1000)
    ]
    os.sync()
    before = cpu_seconds(broker)
    write(broker, "t", ((b"%d" % number, values[number % 1000]) for number in range(count)), codec)
    return (cpu_seconds(broker) - before) / (count * len(values[0]) / 1e9), idle


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", required=True, help="dmq")
    parser.add_argument("--other", help="another build of dmq, to compare without schemas")
    parser.add_argument("--directory", default="/var/tmp", help="on the disk to measure")
    parser.add_argument("--versions", type=int, default=100_000)
    parser.add_argument("--records", type=int, default=300_000)
    parser.add_argument("--repeat", type=int, default=12)
    options = parser.parse_args()

    def run(program: str, measure: Any, *arguments: object) -> Any:
        with touch_memory(512 << 20), node(program, options.directory) as broker:
            return measure(broker, *arguments)

    for count in (options.versions // 4, options.versions):
        seconds, memory = map(
            median, zip(*(run(options.program, load, count) for _ in range(3)), strict=True)
        )
        print(
            f"{count:,} versions of {len(schema(0))} bytes load in {seconds:.2f} s and {memory:.0f} MiB",
            flush=True,
        )
    for codec in ("none", "lz4"):
        sides = {"no validation": (options.program, {}), "IDs": (options.program, IDS)}
        if codec == "none":
            sides["payloads"] = (options.program, PAYLOADS)
            sides |= {"other build": (options.other, {})} if options.other else {}
        runs: list[dict[str, tuple[float, float]]] = []
        for turn in range(options.repeat):
            # A run inherits the disk's and the kernel's state, so no side has a fixed place.
            order = deque(sides.items())
            order.rotate(turn)
            runs.append(
                {name: run(path, produce, rule, codec, options.records) for name, (path, rule) in order}
            )
        for name in sides:
            cost, idle = (median(results[name][column] for results in runs) for column in (0, 1))
            ratio = median(results[name][0] / results["no validation"][0] for results in runs)
            print(
                f"{codec:5} {name:14} {cost:5.2f} CPU s/GB, ratio {ratio:.2f}; idle {idle:.1f} MiB",
                flush=True,
            )


if __name__ == "__main__":
    main()
