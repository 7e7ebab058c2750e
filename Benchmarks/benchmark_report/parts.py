"""The tables of the benchmark page: which commands each needs, and which of their figures it shows."""

import os
import shutil
from collections.abc import Callable, Iterable, Sequence

from benchmark_report.measurements import Comparison, Measurements
from common import BenchmarkError, MissingRequirement
from common.rounds import Round, ratio, spread
from common.tables import Spread, cell, table

DMQ, KAFKA = "dmq, synced (default)", "Kafka, page cache (default)"
DMQ_CACHED, KAFKA_SYNCED = "dmq, page cache", "Kafka, synced"
# What `dmq-bench broker workload` calls each side in the names of its result files.
KAFKA_SIDES = {DMQ: "dmq", KAFKA: "kafka", DMQ_CACHED: "dmq-page-cache", KAFKA_SYNCED: "kafka-synced"}
LATENCY_RATE = 1000
_TLS_RATE = 2000

# Follows the figures of a side whose brokers and load have used more than this share of the cores.
FULL = " †"
_BUSIEST_SHARE = 0.8

_BULK = "--total-bytes 512MiB --touch-bytes 2GiB"
_SHORT = "--duration 2s --touch-bytes 0"
_UNLIMITED = "--workload keyed --pace unlimited --warm-up 2s --duration 15s --touch-bytes 3GiB"

# The name and unit of a figure of dmq-bench.
Metric = tuple[str, str]
_THROUGHPUT: Metric = ("throughput", "MB/s")
_LASTING: Metric = ("lasting throughput", "MB/s")
_P50: Metric = ("acknowledged p50", "ms")
_P99: Metric = ("acknowledged p99", "ms")
_DELIVERY: Metric = ("end to end p99", "ms")
_CPU: Metric = ("CPU", "s/GB")
_CORE_SHARE: Metric = ("CPU", "% of a core")
_MEMORY: Metric = ("resident memory", "MiB")
_START: Metric = ("start to metadata", "ms")

# A load, and the cells of each of its figures.
Rows = tuple[str, dict[str, list[str]]]


def _table(measured: Measurements, columns: Sequence[str], loads: Iterable[Rows]) -> str:
    rows = [
        [load if index == 0 else "", figure, *cells]
        for load, figures in loads
        for index, (figure, cells) in enumerate(figures.items())
    ]
    return table([f"load ({measured.versions})", "figure", *columns], rows, text_columns=2)


def _label(metric: Metric) -> str:
    return ", ".join(metric).replace(", us", ", µs")


def mark(used_cores: float) -> str:
    return FULL if used_cores > _BUSIEST_SHARE * len(os.sched_getaffinity(0)) else ""


def _mark_of(run: Comparison, side: str) -> str:
    """Not every comparison knows the CPU time of its load."""
    for name, unit, scale in [("cores", "cores", 1), ("CPU", "% of a core", 100)]:
        if side != "ratio" and run.has(f"{name} of the load"):
            figures = [run.figure(f"{name} of the {user}", unit) for user in ("brokers", "load")]
            return mark(sum(one[side].median for one in figures if side in one) / scale)
    return ""


def _rows(
    load: str, run: Comparison, *metrics: Metric, sides: Sequence[str] = ("dmq", "baseline", "ratio")
) -> Rows:
    def text(values: Spread | None, side: str) -> str:
        return cell(values) + _mark_of(run, side) if values else ""

    return load, {_label(one): [text(run.figure(*one).get(side), side) for side in sides] for one in metrics}


def _beside_kafka(measured: Measurements, load: str, options: str, *metrics: Metric) -> str:
    run = measured.beside_kafka(f"broker workload --nodes 1 {options}")
    rows = _rows(load, run, *metrics, sides=["dmq", "Kafka", "baseline", "Kafka, synced"])
    return _table(measured, list(KAFKA_SIDES), [rows])


def _need_volumes() -> None:
    if not shutil.which("mkfs.xfs") or not all(
        os.access(f"/dev/{one}", os.W_OK) for one in ("fuse", "loop-control")
    ):
        raise MissingRequirement("a limited volume needs root, FUSE, loop devices and mkfs.xfs")


def _latency(measured: Measurements) -> str:
    options = f"--workload keyed --rate {LATENCY_RATE} --warm-up 2s --duration 10s --touch-bytes 0"
    text = _beside_kafka(measured, f"{LATENCY_RATE:,} records/s", options, _P50, _P99, _DELIVERY, _MEMORY)
    if FULL in text and not measured.is_smoke:
        raise BenchmarkError("a broker and its load have filled the cores, so a chart would show the machine")
    return text


def _kafka(measured: Measurements) -> str:
    return _beside_kafka(measured, "no rate limit", _UNLIMITED, _THROUGHPUT, _LASTING, _CPU, _MEMORY)


def _tls_keyed(measured: Measurements) -> str:
    options = f"--workload tls-keyed --tls --rate {_TLS_RATE} --warm-up 3s --duration 8s --touch-bytes 0"
    load = f"TLS, LZ4, three groups, {_TLS_RATE:,} records/s"
    return _beside_kafka(measured, load, options, _P50, _P99, _DELIVERY, _CPU)


def _cloud(measured: Measurements) -> str:
    _need_volumes()
    options = "--workload keyed --disk cloud --pace unlimited --warm-up 2s --duration 8s --touch-bytes 0"
    return _beside_kafka(measured, "a cloud volume, no rate limit", options, _LASTING, _CPU)


def _keyed(measured: Measurements) -> str:
    keyed = "broker keyed --nodes 3 --warm-up 2s --duration 6s --touch-bytes 2GiB"
    loads = [
        ("100 partitions, 5,000 records/s", "--partitions 100 --rate 5000", [_P50, _P99]),
        ("100 partitions, no rate limit", "--partitions 100 --pace unlimited", [_THROUGHPUT, _CPU]),
        ("1,000 partitions, no rate limit", "--partitions 1000 --pace unlimited", [_THROUGHPUT, _CPU]),
    ]
    rows = [_rows(load, measured.comparison(f"{keyed} {options}"), *shown) for load, options, shown in loads]
    return _table(measured, ["synced (default)", "page cache", "ratio"], rows)


def _journal_volume(measured: Measurements) -> str:
    _need_volumes()
    (rounds,) = measured.scenario("volume --journal-volume --only latency --rates 70 --warm-up 3 --seconds 6")
    cores = len(os.sched_getaffinity(0))
    marks = {side: mark(cores * (1 - spread(rounds, side, "idle CPU, %").median / 100)) for side in rounds[0]}
    figures = {
        figure: [
            cell(spread(rounds, side, figure)) + marks[side] for side in ("dmq", "one volume", "page cache")
        ]
        for figure in ("p50, ms", "p99, ms", "bytes written for a byte")
    }
    return _table(measured, ["two volumes", "one volume", "page cache"], [("70 MB/s", figures)])


def _small_batches(measured: Measurements) -> str:
    command = "broker small-batches --beside c --warm-up 2s --duration 4s --touch-bytes 2GiB"
    run = measured.comparison(command)
    rows = _rows("three nodes, 300 partitions", run, ("batches", "1/s"), ("CPU per batch", "us"))
    return _table(measured, ["dmq", "C", "ratio"], [rows])


def _broker(measured: Measurements) -> str:
    loads = [
        (
            "produce, synced",
            f"broker produce --durability synced --in-flight 64 {_BULK}",
            [_THROUGHPUT, _CPU],
        ),
        ("produce, page cache", f"broker produce {_BULK}", [_THROUGHPUT]),
        ("consume", f"broker consume {_BULK}", [_THROUGHPUT]),
        ("1,000 single records/s, synced", f"broker latency --durability synced {_SHORT}", [_P50, _P99]),
        ("empty and idle", f"broker start {_SHORT}", [_START, _MEMORY]),
        ("the storage engine recovers a log", f"storage recover {_BULK}", [_THROUGHPUT]),
    ]
    rows = [_rows(load, measured.comparison(command), *shown) for load, command, shown in loads]
    return _table(measured, ["dmq", "C", "ratio"], rows)


def _replication(measured: Measurements) -> str:
    bulk = "--in-flight 64 --total-bytes 256MiB --touch-bytes 2GiB"
    _, batches = measured.comparisons(f"broker replication-cost --durability synced {bulk}")
    single = measured.comparison(f"broker replication-latency --durability synced {_SHORT}")
    rows = [
        _rows("batches of 64 KiB", batches, _THROUGHPUT, _CPU),
        _rows("1,000 single records/s", single, _P50, _P99),
    ]
    return _table(measured, ["three nodes", "one node", "ratio"], rows)


def _partitions(measured: Measurements) -> str:
    restart = measured.comparison(f"broker restart {_SHORT}")
    failover = measured.comparison(f"broker replication-partitions {_SHORT}")
    moves = [(f"leaders moved, {node} killed", "ms") for node in ("broker", "controller")]
    rows = [
        _rows("one node, 10,000 empty partitions", restart, _START, _MEMORY, _CORE_SHARE),
        _rows("three idle nodes, 2,000 partitions", failover, *moves),
    ]
    return _table(measured, ["many partitions", "6 partitions", "ratio"], rows)


def _tls(measured: Measurements) -> str:
    rounds = measured.repeated("tls --duration 1s --touch-bytes 2GiB", "benchmark")
    rows = []
    for load in ("produce", "consume"):
        sides = f"{load}, TLS", f"{load}, plain text"
        figures = {
            _label(metric): [
                *(cell(spread(rounds, side, key)) for side in sides),
                cell(ratio(rounds, *sides, key)),
            ]
            for metric, key in [(_THROUGHPUT, "MB/s"), (_CPU, "s/GB of the broker's CPU time")]
        }
        rows.append((load, figures))
    return _table(measured, ["TLS", "plain text", "ratio"], rows)


def _backfill(measured: Measurements) -> str:
    sizes = "--total-bytes 512MiB --warm-up 1s --duration 4s --touch-bytes 0"
    loads = {"from the disk": "broker backfill", "from tiered storage": "broker tiering --part latency"}
    rows = [
        _rows(load, measured.comparison(f"{command} {sizes}"), _P50, _P99, ("backfill", "MB/s"))
        for load, command in loads.items()
    ]
    return _table(measured, ["with a backfill", "without", "ratio"], rows)


def _queues(measured: Measurements) -> str:
    rounds = measured.repeated("queue --records 1000000", "what")
    keys = {"records, 1/s": "recordsPerSecond", "CPU per record, µs": "brokerMicrosecondsPerRecord"}
    sides = ["share group", "share group, one stuck record", "consumer group"]
    figures = {figure: [cell(spread(rounds, side, key)) for side in sides] for figure, key in keys.items()}
    return _table(measured, sides, [("records of 100 bytes", figures)])


def _zones(measured: Measurements) -> str:
    traffic, latency = measured.scenario("zones --light --only traffic latency --rate 10000 --seconds 4")

    def cells(rounds: list[Round], figure: str) -> list[str]:
        return [cell(spread(rounds, side, figure)) for side in ("bucket", "direct")]

    rows = [
        ("5,000 records/s", {"bytes between racks, % of the produced": cells(traffic, "by the interfaces")}),
        (
            "10,000 records/s",
            {f"acknowledged {rank}": cells(latency, rank) for rank in ("p50, ms", "p99, ms")},
        ),
    ]
    return _table(measured, ["through the bucket", "direct"], rows)


BESIDE_KAFKA = {"latency": _latency, "kafka": _kafka, "tls-keyed": _tls_keyed, "cloud": _cloud}
# Each part fills the block of its name.
PARTS: dict[str, Callable[[Measurements], str]] = {
    **BESIDE_KAFKA,
    "journal-volume": _journal_volume,
    "zones": _zones,
    "keyed": _keyed,
    "small-batches": _small_batches,
    "broker": _broker,
    "replication": _replication,
    "tls": _tls,
    "backfill": _backfill,
    "queues": _queues,
    "partitions": _partitions,
}
