"""Measures the schema registry on one node with default settings.

load: the time and the memory for loading `_schemas`.
validation: the broker's CPU time for records of 1 KiB with validation, beside the same records without.
imports: its CPU time for a batch if 1,000 topics share a large import, beside 10 topics.
search: its CPU time for a search through small records.

The sides alternate, and the figures are medians.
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
from functools import partial
from itertools import cycle, islice
from statistics import median
from typing import Any

from confluent_kafka import Producer

import shared_imports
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


def write_in_turn(broker: Any, values: dict[str, bytes], count: int) -> float:
    """Returns the CPU microseconds for a batch of one record. Each is sent when the last one is confirmed."""
    failures: list[object] = []
    producer = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 0})
    for topic, value in values.items():
        producer.produce(topic, value)
    producer.flush()
    before = cpu_seconds(broker)
    for topic, value in islice(cycle(values.items()), count):
        producer.produce(topic, value, on_delivery=lambda error, _: failures.append(error))
        producer.flush()
    assert not any(failures), next(filter(None, failures))
    return (cpu_seconds(broker) - before) / count * 1e6


def search(broker: Any, topic: str, count: int) -> float:
    """Returns the CPU seconds for a million records, with the console's requests for a rare name."""
    path = f"/api/v1/storage/topics/{topic}/records?decode=true&order=newest&limit=50&value=Olsen"
    before, pages = cpu_seconds(broker), [call(broker, path)]
    while not pages[-1]["isAtEnd"]:
        offsets = ",".join(f"{one['partition']}:{one['nextOffset']}" for one in pages[-1]["partitions"])
        pages.append(call(broker, f"{path}&before={offsets}"))
    assert sum(len(page["records"]) for page in pages) == 1
    return (cpu_seconds(broker) - before) / count * 1e6


def small_record(number: int, is_avro: bool) -> tuple[bytes, bytes]:
    fields = {"id": f"order-{number}", "customer": f"Hansen {number % 997}" if number else "Olsen"}
    fields |= {"city": "Copenhagen", "status": "shipped"}
    avro = b"\0\0\0\0\1" + b"".join(b"%c%s" % (2 * len(text), text.encode()) for text in fields.values())
    return b"%d" % number, avro if is_avro else json.dumps(fields).encode()


def run(options: argparse.Namespace, program: str, measure: Any, *arguments: object) -> Any:
    with touch_memory(512 << 20), node(program, options.directory) as broker:
        return measure(broker, *arguments)


def report_load(options: argparse.Namespace) -> None:
    for count in (options.versions // 4, options.versions):
        seconds, memory = map(
            median, zip(*(run(options, options.program, load, count) for _ in range(3)), strict=True)
        )
        print(
            f"{count:,} versions of {len(schema(0))} bytes load in {seconds:.2f} s and {memory:.0f} MiB",
            flush=True,
        )


def report_validation(options: argparse.Namespace) -> None:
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
                {
                    name: run(options, path, produce, rule, codec, options.records)
                    for name, (path, rule) in order
                }
            )
        for name in sides:
            cost, idle = (median(results[name][column] for results in runs) for column in (0, 1))
            ratio = median(results[name][0] / results["no validation"][0] for results in runs)
            print(
                f"{codec:5} {name:14} {cost:5.2f} CPU s/GB, ratio {ratio:.2f}; idle {idle:.1f} MiB",
                flush=True,
            )


def report_imports(options: argparse.Namespace) -> None:
    for kind in shared_imports.FORMATS:
        with node(options.program, options.directory) as broker:
            post = partial(call, broker)
            shared_imports.register_common(post, kind)
            many = {f"t{n}": shared_imports.create_topic(post, kind, f"t{n}") for n in range(options.topics)}
            few = dict(islice(many.items(), 10))
            runs = [
                [write_in_turn(broker, side, len(many)) for side in (few, many)]
                for _ in range(options.repeat)
            ]
            memory = memory_kilobytes(broker.process.pid, "RssAnon") / 1024
        low, high = map(median, zip(*runs, strict=True))
        print(
            f"{kind:8} CPU µs for a batch: {low:.0f} with 10 topics, {high:.0f} with {len(many):,}, "
            f"ratio {median(b / a for a, b in runs):.2f}; {memory:.0f} MiB",
            flush=True,
        )


def report_search(options: argparse.Namespace) -> None:
    with node(options.program, options.directory) as broker:
        fields = [{"name": name, "type": "string"} for name in json.loads(small_record(0, False)[1])]
        text = json.dumps({"type": "record", "name": "Order", "fields": fields})
        call(broker, "/subjects/Avro-value/versions", {"schema": text})
        for topic in ("JSON", "Avro"):
            call(broker, "/api/v1/metadata/topics", {"topicName": topic, "numPartitions": 6})
            write(
                broker, topic, (small_record(number, topic == "Avro") for number in range(options.searched))
            )
            cost = median(search(broker, topic, options.searched) for _ in range(options.repeat))
            print(f"search in {topic}: {cost:.2f} CPU s for a million records", flush=True)


PARTS = {
    "load": report_load,
    "validation": report_validation,
    "imports": report_imports,
    "search": report_search,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", required=True, help="dmq")
    parser.add_argument("--other", help="another build of dmq, to compare without schemas")
    parser.add_argument("--directory", default="/var/tmp", help="on the disk to measure")
    parser.add_argument("--versions", type=int, default=100_000)
    parser.add_argument("--records", type=int, default=300_000)
    parser.add_argument("--repeat", type=int, default=12)
    parser.add_argument("--topics", type=int, default=1_000)
    parser.add_argument("--searched", type=int, default=1_000_000, help="records")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS))
    options = parser.parse_args()
    for part in options.only:
        PARTS[part](options)


if __name__ == "__main__":
    main()
