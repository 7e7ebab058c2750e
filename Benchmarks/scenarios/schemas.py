"""Measures the schema registry on one node with default settings.

load         the time and the memory for loading `_schemas`
validation   the broker's CPU time for keyed Avro records of 1 KiB from librdkafka, beside no validation
imports      its CPU time for a batch of one record if 1,000 topics that check payloads share an import with
             300 types, beside 10 topics
search       its CPU time for the console's search for a name among small records. A search for a number in
             Avro or Protobuf decodes every record, and costs far more
"""

import argparse
import json
import os
import random
import shutil
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from clusters import Cluster
from common.nodes import Site, cpu_seconds, kernel_count, new_site
from common.options import count, new_parser, program
from common.rounds import Figures, alternate, compare, show
from scripts import shared_imports
from scripts.produce_cost import touch_memory

FIELDS = [{"name": f"field{number}", "type": "string"} for number in range(20)]
IDS = {"confluent.value.schema.validation": "true"}
PAYLOADS = IDS | {"dmq.schema.validation.checks": "payload"}


def start(site: Site) -> Cluster:
    # The way in which a program came into the page cache changes its resident size, so each is copied.
    site.dmq = Path(shutil.copy(site.dmq, site.folder))
    return site.nodes({"dmq.log.level": "error"})


def mebibytes(broker: Cluster, field: str) -> float:
    return kernel_count(broker.running[1], "status", field) / 1024


def call(broker: Cluster, path: str, body: object = None) -> Any:
    status, answer = broker.http(1, path, body)
    assert 200 <= status < 300, f"{path}: status {status}, {answer}"
    return answer


def schema(number: int) -> str:
    return json.dumps(
        {"type": "record", "name": "R", "doc": f"{number}", "fields": FIELDS}, separators=(",", ":")
    )


def write(broker: Cluster, topic: str, records: Iterator[tuple[Any, Any]], codec: str = "none") -> None:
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


def load(broker: Cluster, total: int) -> Figures:
    """What the first call takes. Each subject has ten versions."""

    def record(number: int) -> tuple[str, str]:
        place = {"subject": f"topic{number // 10}-value", "version": 1 + number % 10}
        value = place | {"id": number + 1, "schema": schema(number), "deleted": False}
        return json.dumps({"keytype": "SCHEMA", **place, "magic": 1}), json.dumps(value)

    call(broker, "/api/v1/metadata/topics", {"topicName": "_schemas", "numPartitions": 1})
    write(broker, "_schemas", map(record, range(total)))
    memory, began = mebibytes(broker, "RssAnon"), time.monotonic()
    assert call(broker, f"/schemas/ids/{total}")["schema"] == schema(total - 1)
    return {"time, s": time.monotonic() - began, "memory, MiB": mebibytes(broker, "RssAnon") - memory}


def produce(broker: Cluster, settings: dict[str, str], codec: str, total: int) -> Figures:
    idle = mebibytes(broker, "VmRSS")
    call(broker, "/api/v1/metadata/topics", {"topicName": "t", "numPartitions": 6, "config": settings})
    if settings:
        call(broker, "/subjects/t-value/versions", {"schema": schema(0)})
    # Schema 1, and 20 strings of 50 bytes, which compress to about half.
    draw = random.Random(1).randbytes
    values = [
        b"\0\0\0\0\1" + b"".join(b"\x64%-50s" % draw(12).hex().encode() for _ in FIELDS) for _ in range(1000)
    ]
    os.sync()
    before = cpu_seconds(broker.running[1])
    write(broker, "t", ((b"%d" % number, values[number % 1000]) for number in range(total)), codec)
    used = cpu_seconds(broker.running[1]) - before
    return {"CPU, s/GB": used / (total * len(values[0]) / 1e9), "memory of the idle node, MiB": idle}


def write_in_turn(broker: Cluster, values: dict[str, bytes], total: int) -> Figures:
    """Each batch has one record, and is sent when the last one is confirmed."""
    failures: list[object] = []
    producer = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 0})
    for topic, value in values.items():
        producer.produce(topic, value)
    producer.flush()
    before = cpu_seconds(broker.running[1])
    for topic, value in islice(cycle(values.items()), total):
        producer.produce(topic, value, on_delivery=lambda error, _: failures.append(error))
        producer.flush()
    assert not any(failures), next(filter(None, failures))
    used = cpu_seconds(broker.running[1]) - before
    return {"CPU for a batch, µs": used / total * 1e6, "anonymous memory, MiB": mebibytes(broker, "RssAnon")}


def search(broker: Cluster, topic: str, total: int) -> Figures:
    """Sends the console's requests for a rare name."""
    path = f"/api/v1/storage/topics/{topic}/records?decode=true&order=newest&limit=50&value=Olsen"
    before, pages = cpu_seconds(broker.running[1]), [call(broker, path)]
    while not pages[-1]["isAtEnd"]:
        offsets = ",".join(f"{one['partition']}:{one['nextOffset']}" for one in pages[-1]["partitions"])
        pages.append(call(broker, f"{path}&before={offsets}"))
    assert sum(len(page["records"]) for page in pages) == 1
    return {"CPU for a million records, s": (cpu_seconds(broker.running[1]) - before) / total * 1e6}


def small_record(number: int, is_avro: bool) -> tuple[bytes, bytes]:
    fields = {"id": f"order-{number}", "customer": f"Hansen {number % 997}" if number else "Olsen"}
    fields |= {"city": "Copenhagen", "status": "shipped"}
    avro = b"\0\0\0\0\1" + b"".join(b"%c%s" % (2 * len(text), text.encode()) for text in fields.values())
    return b"%d" % number, avro if is_avro else json.dumps(fields).encode()


def run(
    options: argparse.Namespace, build: Path, measure: Callable[..., Figures], *arguments: object
) -> Figures:
    with touch_memory(512 << 20), new_site(options, build) as site:
        return measure(start(site), *arguments)


def report_load(options: argparse.Namespace) -> None:
    for versions in (max(1, options.versions // 4), options.versions):
        rounds = alternate(
            {"dmq": partial(run, options, options.program, load, versions)}, min(3, options.repeat)
        )
        show(options, f"loading {versions:,} versions of {len(schema(0))} bytes", rounds)


def report_validation(options: argparse.Namespace) -> None:
    for codec in ("none", "lz4"):
        rules = {"no validation": (options.program, {}), "IDs": (options.program, IDS)}
        if codec == "none":
            rules["payloads"] = (options.program, PAYLOADS)
            rules |= {"other build": (options.other, {})} if options.other else {}
        sides = {
            name: partial(run, options, build, produce, settings, codec, options.records)
            for name, (build, settings) in rules.items()
        }
        rounds = alternate(sides, options.repeat)
        for name in list(sides)[1:]:
            pairs = [{side: one[side] for side in (name, "no validation")} for one in rounds]
            show(options, f"{name}, codec {codec}", pairs)


def report_imports(options: argparse.Namespace) -> None:
    for kind in shared_imports.FORMATS:
        with new_site(options) as site:
            broker = start(site)
            post = partial(call, broker)
            shared_imports.register_common(post, kind)
            many = {f"t{n}": shared_imports.create_topic(post, kind, f"t{n}") for n in range(options.topics)}
            sides = {"all topics": many, "10 topics": dict(islice(many.items(), 10))}
            runs = {name: partial(write_in_turn, broker, side, len(many)) for name, side in sides.items()}
            compare(options, f"{len(many):,} topics with a shared import, {kind}", runs)


def report_search(options: argparse.Namespace) -> None:
    with new_site(options) as site:
        broker = start(site)
        fields = [{"name": name, "type": "string"} for name in json.loads(small_record(0, False)[1])]
        text = json.dumps({"type": "record", "name": "Order", "fields": fields})
        call(broker, "/subjects/Avro-value/versions", {"schema": text})
        topics = ("Avro", "JSON")
        for topic in topics:
            call(broker, "/api/v1/metadata/topics", {"topicName": topic, "numPartitions": 6})
            write(
                broker, topic, (small_record(number, topic == "Avro") for number in range(options.searched))
            )
        compare(
            options, "search", {topic: partial(search, broker, topic, options.searched) for topic in topics}
        )


PARTS = {
    "load": report_load,
    "validation": report_validation,
    "imports": report_imports,
    "search": report_search,
}


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("schemas", __doc__, PARTS, rounds=12)
    add = parser.add_argument
    add("--other", type=program, help="another build of dmq, to compare without schemas")
    add("--versions", type=count, default=100_000)
    add("--records", type=count, default=300_000)
    add("--topics", type=count, default=1_000)
    add("--searched", type=count, default=1_000_000, help="records")
    options = parser.parse_args(arguments)
    for part in options.only or PARTS:
        PARTS[part](options)
