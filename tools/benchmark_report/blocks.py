"""The generated blocks of the pages: which commands each needs, and which of their figures it shows."""

import re
from collections.abc import Callable, Iterable
from typing import Any

from .measurements import Comparison, Figure, Measurements
from .pages import number, table

_BULK = "--total-bytes 512MiB --repeat 3 --touch-bytes 3GiB"
_SHORT = "--duration 2s --repeat 3 --touch-bytes 0"
KEYED_AT_RATE = "broker keyed --pace rate --repeat 1 --touch-bytes 3GiB"
KEYED_UNLIMITED = "broker keyed --pace unlimited --duration 10s --repeat 1"
_HUNDRED = "broker keyed --partitions 100 --repeat 1 --touch-bytes 0"
_SYNCED = f"broker produce --durability synced --in-flight 64 {_BULK}"
_REPLICATED = f"broker replication-cost --durability synced --in-flight 64 {_BULK}"
_START = f"broker start {_SHORT}"
_FAILOVER = "broker replication-partitions --duration 5s --repeat 1 --touch-bytes 0"

# The name and unit of a figure of dmq-bench.
Metric = tuple[str, str]
THROUGHPUT: Metric = ("throughput", "MB/s")
P50: Metric = ("acknowledged p50", "ms")
_P99: Metric = ("acknowledged p99", "ms")
_WORST_P99: Metric = ("acknowledged p99, worst second", "ms")
_CPU: Metric = ("CPU", "s/GB")
_CORE_SHARE: Metric = ("CPU", "% of a core")
_MEMORY: Metric = ("resident memory", "MiB")
_START_TIME: Metric = ("start to metadata", "ms")
_TAKEOVER: Metric = ("leaders moved, broker killed", "ms")

# The words for the JSON keys of `dmq-bench queue`.
_QUEUE_LABELS = {
    "recordsPerSecond": "records/s",
    "ratio": "relative rate",
    "brokerMicrosecondsPerRecord": "broker's CPU per record, µs",
    "brokerMiB": "growth of the broker's memory, MiB",
    "brokerSeconds": "broker's CPU, s",
    "p50Milliseconds": "lateness p50, ms",
    "p99Milliseconds": "lateness p99, ms",
    "maxMilliseconds": "greatest lateness, ms",
}


def _cells(figure: Figure) -> list[str]:
    return [number(figure.value), number(figure.baseline), number(figure.ratio)]


def _beside(ours: str, baseline: str, loads: Iterable[tuple[str, Comparison, list[Metric]]]) -> str:
    """A table with a row for each metric of each load."""
    rows = [
        [load if index == 0 else "", f"{name}, {unit.replace('us', 'µs')}", *_cells(run.figure(name, unit))]
        for load, run, metrics in loads
        for index, (name, unit) in enumerate(metrics)
    ]
    return table(["load", "figure", ours, baseline, "ratio"], rows, text_columns=2)


def _counts(run: Comparison, *settings: str) -> list[str]:
    return [f"{int(run.settings[name]):,}" for name in settings]


def _keyed_at_rate(measured: Measurements) -> str:
    header = ["nodes", "records/s", "partitions", "p50", "page cache", "ratio", "p99", "page cache", "ratio"]
    rows = [
        _counts(run, "nodes", "rate", "partitions")
        + _cells(run.figure(*P50))
        + _cells(run.figure(*_P99))
        + [number(run.figure(*_WORST_P99).value), number(run.figure(*P50).references.get("C journal"))]
        for run in measured.comparisons(KEYED_AT_RATE)
    ]
    return table([*header, "worst second", "C journal, p50"], rows, text_columns=0)


def _keyed_disk(measured: Measurements) -> str:
    metrics = [(name, "per record") for name in ("write requests", "flushes", "written bytes")]
    rows = [
        _counts(run, "nodes", "partitions")
        # The kernel has no counters for the devices of some file systems.
        + [number(run.figure(*metric).value if run.has(metric[0]) else None) for metric in metrics]
        for run in measured.comparisons(KEYED_AT_RATE)
    ]
    return table(["nodes", "partitions", *(name for name, _ in metrics)], rows, text_columns=0)


def _keyed_cloud(measured: Measurements) -> str:
    load = f"{_HUNDRED} --nodes 3 --rate 2000 --duration 10s --disk cloud --consumers 1"
    metrics = [
        P50,
        ("added to p50", "sync times"),
        _P99,
        ("end to end p50", "ms"),
        ("frames of a journal", "1/s"),
    ]
    rows = [
        [
            lanes,
            *(number(measured.comparison(f"{load} --lanes {lanes}").figure(*one).value) for one in metrics),
        ]
        for lanes in ("2", "8")
    ]
    return table(["lanes", *(", ".join(metric) for metric in metrics)], rows, text_columns=0)


def _kafka(measured: Measurements) -> str:
    loads = [
        ("one node, 20,000 records/s", "--nodes 1 --pace rate --duration 20s", [P50, _P99, _CPU, _MEMORY]),
        ("three nodes, 5,000 records/s", "--nodes 3 --pace rate --duration 20s", [P50, _P99, _CPU, _MEMORY]),
        ("one node, no rate limit", "--nodes 1 --pace unlimited --duration 10s", [THROUGHPUT, _CPU, _MEMORY]),
    ]
    rows = []
    for load, options, metrics in loads:
        run = measured.beside_kafka(f"{_HUNDRED} {options}")
        for index, metric in enumerate(metrics):
            figure = run.figure(*metric)
            others = figure.references
            values = [figure.value, others.get("Kafka, synced"), figure.baseline, others.get("Kafka")]
            rows.append([load if index == 0 else "", ", ".join(metric), *map(number, values)])
    header = [
        "load",
        "figure",
        "dmq, synced (default)",
        "Kafka, synced",
        "dmq, page cache",
        "Kafka, page cache (default)",
    ]
    return f"{table(header, rows, text_columns=2)}\n\nKafka's version: {measured.kafka_version}."


def _keyed_unlimited(measured: Measurements) -> str:
    header = ["nodes", "partitions", "MB/s", "page cache", "ratio", "CPU, s/GB", "page cache", "ratio"]
    rows = [
        _counts(run, "nodes", "partitions") + _cells(run.figure(*THROUGHPUT)) + _cells(run.figure(*_CPU))
        for run in measured.comparisons(KEYED_UNLIMITED)
    ]
    return table(header, rows, text_columns=0)


def _backfill(measured: Measurements) -> str:
    run = measured.comparison("broker backfill --repeat 1 --touch-bytes 3GiB")
    loads = [
        ("producer, 1,000 records/s", run, [P50, _P99, _WORST_P99]),
        ("its consumer", run, [("tail consumer p99", "ms")]),
        ("backfill", run, [("backfill", "MB/s")]),
    ]
    return _beside("with a backfill", "without", loads)


def _broker(measured: Measurements) -> str:
    bulk, latency = [THROUGHPUT, _CPU], [P50, _P99]
    loads = [
        ("produce, synced", _SYNCED, bulk),
        ("produce, page cache", f"broker produce {_BULK}", bulk),
        ("the same with 100 B records", f"broker produce --record-bytes 100 {_BULK}", bulk),
        ("consume", f"broker consume {_BULK}", bulk),
        ("1,000 single records/s, synced", f"broker latency --durability synced {_SHORT}", latency),
        ("the same, page cache", f"broker latency {_SHORT}", latency),
        ("empty and idle", _START, [_START_TIME, _MEMORY, _CORE_SHARE]),
    ]
    return _beside("dmq", "C", [(load, measured.comparison(line), shown) for load, line, shown in loads])


def _replication(measured: Measurements) -> str:
    large, small = measured.comparisons(_REPLICATED)
    single = measured.comparison(f"broker replication-latency --durability synced {_SHORT}")
    loads = [
        ("batches of 600 KiB", large, [THROUGHPUT, _CPU, _MEMORY]),
        ("batches of 64 KiB", small, [THROUGHPUT, _CPU]),
        ("1,000 single records/s", single, [P50, _P99, ("CPU per record", "us")]),
    ]
    return _beside("three nodes", "one node", loads)


def _partitions(measured: Measurements) -> str:
    restart = "broker restart --duration 2s --repeat 1 --touch-bytes 0"
    filled = f"{restart} --stored-partitions 1000 --stored-batches 1"
    starts = [_START_TIME, ("start after SIGKILL", "ms"), _MEMORY]
    failover = [_CORE_SHARE, _TAKEOVER, ("leaders moved, controller killed", "ms")]
    loads = [
        ("one node, 1,000 partitions with records", measured.comparison(filled), starts),
        ("one node, 10,000 empty partitions", measured.comparison(restart), [*starts, _CORE_SHARE]),
        ("three idle nodes, 2,000 partitions", measured.comparison(_FAILOVER), failover),
    ]
    return _beside("many partitions", "6 partitions", loads)


def _planner(measured: Measurements) -> str:
    plans = re.findall(r"(.+): (\d+) moves, median (\d+) ms", measured.text("planner"))
    rows = [[situation, f"{int(moves):,}", f"{int(time):,}"] for situation, moves, time in plans]
    return table(["situation", "moves", "time, ms"], rows)


def _listed(runs: Iterable[dict[str, Any]], key: str) -> str:
    """A table for commands that print a name under `key`, and figures under their own names."""
    rows = [
        [run[key] if index == 0 else "", name, number(run[name])]
        for run in runs
        for index, name in enumerate(name for name in run if name != key)
    ]
    return table(["load", "figure", "value"], rows, text_columns=2)


def _queues(measured: Measurements) -> str:
    members = measured.objects("queue --scenario members")
    runs = [
        *measured.objects("queue"),
        members[0],
        members[-1],
        *measured.objects("queue --scenario delayed"),
    ]
    labelled = [{_QUEUE_LABELS.get(name, name): value for name, value in run.items()} for run in runs]
    return _listed(labelled, "what")


def _scrub(measured: Measurements) -> str:
    cost, latency, repair = measured.comparisons(f"broker scrub --total-bytes 512MiB {_SHORT}")
    loads = [
        ("a scrub at full speed, beside a backfill", cost, [THROUGHPUT, _CPU]),
        ("a producer during a scheduled scrub, and without", latency, [P50, _P99]),
        ("copied to repair a flipped bit, and the segment", repair, [("bytes", "KiB")]),
    ]
    return _beside("dmq", "baseline", loads)


def _tiering(measured: Measurements) -> str:
    upload, backfill, producer, replica, start = measured.comparisons(
        "broker tiering --total-bytes 512MiB --duration 4s --repeat 1 --touch-bytes 0"
    )
    loads = [
        ("upload, beside plain writes", upload, [THROUGHPUT, _CPU]),
        ("backfill, beside plain reads", backfill, [THROUGHPUT, _CPU, ("first record", "ms")]),
        ("a producer with that backfill, and without", producer, [P50, _P99]),
        ("a new replica, beside one of only the tail", replica, [("time", "ms")]),
        ("a start with 100,000 segments, and with one", start, [_START_TIME, _MEMORY]),
    ]
    return _beside("dmq", "baseline", loads)


def _mirrors(measured: Measurements) -> str:
    runs = measured.objects("broker mirror --durability synced --duration 4s")
    return table(
        ["figure", "value"], [[f"{run['metric']}, {run['unit']}", number(run["value"])] for run in runs]
    )


def _storage(measured: Measurements) -> str:
    runs = {run.title: run for run in measured.comparisons(f"storage all {_BULK}")}
    loads = [
        ("append, page cache", runs["append, page-cache"], [THROUGHPUT, _CPU]),
        ("append, synced, 64 appenders", runs["append, synced"], [THROUGHPUT, _CPU]),
        ("read with sendfile", runs["read"], [THROUGHPUT]),
        ("recover after a crash", runs["recover"], [THROUGHPUT]),
        ("look up an offset", runs["lookup"], [("time per operation", "ns")]),
        ("open 1,000 segments", runs["open"], [("time", "ms")]),
    ]
    return _beside("dmq", "C", loads)


def _requests(measured: Measurements) -> str:
    rows = [
        [run["request"], run["batch"], str(run["partitions"]), number(run["instructions"])]
        + [f"{run['allocations']:.0f}"]
        for run in measured.objects("broker requests")
        if run["request"] in ("produce", "fetch") and run["batch"] != "16 KiB"
    ]
    return table(["request", "batch", "partitions", "instructions", "allocations"], rows, text_columns=2)


def _headline(measured: Measurements) -> str:
    return f"{_kafka(measured)}\nBrokers and load share one disk and {measured.machine}."


BLOCKS: dict[str, Callable[[Measurements], str]] = {
    "machine": lambda measured: f"Machine: {measured.machine}.",
    "keyed-at-rate": _keyed_at_rate,
    "keyed-disk": _keyed_disk,
    "keyed-cloud": _keyed_cloud,
    "keyed-unlimited": _keyed_unlimited,
    "backfill": _backfill,
    "broker": _broker,
    "replication": _replication,
    "partitions": _partitions,
    "planner": _planner,
    "tls": lambda measured: _listed(measured.objects("tls --duration 3s"), "benchmark"),
    "scrub": _scrub,
    "queues": _queues,
    "tiering": _tiering,
    "mirrors": _mirrors,
    "storage": _storage,
    "requests": _requests,
    "headline": _headline,
}
