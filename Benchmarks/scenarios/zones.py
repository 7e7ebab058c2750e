"""Measures replication through the bucket beside direct replication, with three racks in network namespaces.

traffic     bytes between racks: an idempotent librdkafka in the leaders' rack writes 5,000 keyed records a
            second to 6 partitions with linger.ms=50, and a consumer in each rack reads them
throughput  the most that a tuned librdkafka commits with leaders in all racks, and the CPU time for it
latency     acknowledgements of a default librdkafka at --rate, of an idempotent one at 200 records a
            second, and of a third that writes as many to a direct topic on the same brokers
producers   throughput with default and tuned settings; also of Java's client if java is installed
off         direct replication with this build and a bucket, beside the build of --earlier without one

Each run has new nodes, and 2 s to settle. The bucket is MinIO, from micromamba, with
its objects in memory, behind a proxy that delays each request. Unlike a cloud's bucket it takes CPU time from
the brokers, has no TLS, and has a constant delay. The links count one header for up to 64 KiB, fewer than a
real network; dmq's own metrics leave out headers.
"""

import argparse
import contextlib
import multiprocessing
import shutil
import statistics
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from confluent_kafka import TopicPartition
from confluent_kafka.admin import OffsetSpec

from clusters import Settings
from common import MissingRequirement
from common.nodes import cpu_seconds, java_scenario, new_site
from common.options import count, new_parser, positive, program
from common.rounds import Figures, alternate, compare, show
from delayed_store import DelayedStore, LightStore
from installed_programs import installed, java_class_path
from numbered_records import RECORD_BYTES, Writer
from racks import LEADERS_IN_FIRST_RACK, THROUGH_BUCKET, RackCluster, Region, enter_namespace, new_region
from scripts import namespaces
from scripts.waiting import PATIENCE_SECONDS, wait_for
from zone_gates import measure_traffic

PARTS = ["traffic", "throughput", "latency", "producers", "off"]
TOPIC = "load"
WARM_UP_SECONDS = 2

IDEMPOTENT = {"enable.idempotence": "true"}
LARGE_BATCHES = {"linger.ms": 100, "batch.size": 8_000_000, "message.max.bytes": 8_000_000}
LIBRDKAFKA: dict[str, Settings] = {
    "default": {},
    "tuned": {"linger.ms": 50},
    "idempotent": IDEMPOTENT,
    "idempotent, tuned": {**IDEMPOTENT, **LARGE_BATCHES},
}
JAVA: dict[str, Settings] = {
    "default": {},
    "tuned": {
        "linger.ms": 100,
        "batch.size": 10**6,
        "max.request.size": 16 << 20,
        "buffer.memory": 128 << 20,
    },
}

TopicConfig = Mapping[str, str]


def percentiles(namespace: str, settings: Settings, topic: str, rate: int, seconds: float) -> list[float]:
    """Runs in a process of its own, so that no other thread of Python adds to the latency."""
    with namespaces.inside(namespace), Writer(settings, topic, rate) as writer:
        time.sleep(WARM_UP_SECONDS + seconds)
        # On a busy machine the writer is late.
        wait_for("the records", lambda: writer.count >= (WARM_UP_SECONDS + seconds) * rate)
    steps = statistics.quantiles(writer.latencies[WARM_UP_SECONDS * rate :], n=100)
    return [1000 * steps[49], 1000 * steps[98]]


class Benchmark:
    def __init__(self, region: Region, options: argparse.Namespace) -> None:
        self.region, self.options = region, options

    def traffic(self) -> None:
        def measure(cluster: RackCluster, config: TopicConfig) -> Figures:
            own = {**LEADERS_IN_FIRST_RACK, **config}
            found = measure_traffic(cluster, TOPIC, own, self.options.seconds)
            return {
                "by the interfaces": 100 * found.by_interfaces,
                "by dmq's metrics": 100 * found.by_metrics,
            }

        self.compare_ways("bytes between racks for 100 produced bytes", measure, rounds=1)

    def throughput(self) -> None:
        self.compare_ways("throughput", self.saturate, self.options.repeat)

    def latency(self) -> None:
        def measure(cluster: RackCluster, config: TopicConfig) -> Figures:
            cluster.create(TOPIC, config, self.options.partitions)
            cluster.create("other", {})
            client = {**cluster.client_settings, "enable.idempotence": False}
            loads = {
                "": (client, TOPIC, self.options.rate),
                "idempotent, ": ({**client, **IDEMPOTENT}, TOPIC, 200),
                "a direct topic beside it, ": ({**client, "linger.ms": 0}, "other", 200),
            }
            with ProcessPoolExecutor(len(loads), multiprocessing.get_context("spawn")) as pool:
                runs = {
                    name: pool.submit(percentiles, cluster.machines[1].namespace, *load, self.options.seconds)
                    for name, load in loads.items()
                }
            return {
                f"{name}{rank}, ms": value
                for name, run in runs.items()
                for rank, value in zip(["p50", "p99"], run.result(), strict=True)
            }

        self.compare_ways(f"latency at {self.options.rate} records/s", measure, self.options.repeat)

    def producers(self) -> None:
        def measure(settings: Settings, is_java: bool) -> Figures:
            with self.new_cluster() as cluster:
                return {"MB/s": self.saturate(cluster, THROUGH_BUCKET, settings, is_java)["MB/s"]}

        for client, table in {"librdkafka": LIBRDKAFKA, "Java": JAVA if shutil.which("java") else {}}.items():
            for name, settings in table.items():
                words = "".join(f" {key}={value}" for key, value in settings.items())
                rounds = [{name: measure(settings, client == "Java")}]
                show(self.options, f"{client} through the bucket{words}", rounds)

    def off(self) -> None:
        def measure(earlier: Path | None) -> Figures:
            with self.new_cluster(earlier) as cluster:
                # Small batches show what each append costs.
                found = self.saturate(cluster, {}, {"batch.size": 16_384})
            return {name: found[name] for name in ["MB/s", "CPU of the brokers, s/GB"]}

        if self.options.earlier:
            sides = {"this": partial(measure, None), "earlier": partial(measure, self.options.earlier)}
            compare(self.options, "switched off, batches of 16 KiB", sides)

    def compare_ways(
        self, title: str, measure: Callable[[RackCluster, TopicConfig], Figures], rounds: int
    ) -> None:
        def run(config: TopicConfig) -> Figures:
            with self.new_cluster() as cluster:
                return measure(cluster, config)

        sides = {"bucket": partial(run, THROUGH_BUCKET), "direct": partial(run, {})}
        show(self.options, title, alternate(sides, rounds))

    @contextlib.contextmanager
    def new_cluster(self, earlier: Path | None = None) -> Iterator[RackCluster]:
        region, settings = self.region, dict(self.options.set)
        with new_site(self.options, earlier) as region.system:
            if earlier:
                yield RackCluster(region.system, settings, region.machines, defaults={})
            else:
                yield region.cluster(settings)
        region.drop_objects()

    def saturate(
        self,
        cluster: RackCluster,
        config: TopicConfig,
        settings: Settings = LIBRDKAFKA["tuned"],
        is_java: bool = False,
    ) -> Figures:
        partitions = [TopicPartition(TOPIC, number) for number in range(self.options.partitions)]
        cluster.create(TOPIC, {**config, "max.message.bytes": str(8 << 20)}, len(partitions))

        def committed_bytes() -> int:
            assert producer.poll() is None, log.read_text()
            ends = cluster.admin.list_offsets(dict.fromkeys(partitions, OffsetSpec.latest())).values()
            return RECORD_BYTES * sum(int(end.result(PATIENCE_SECONDS).offset) for end in ends)

        def counters() -> Figures:
            return {
                "GB": committed_bytes() / 1e9,
                "seconds": time.monotonic(),
                "CPU of the brokers, s/GB": sum(map(cpu_seconds, cluster.running.values())),
                "CPU of MinIO, s/GB": cpu_seconds(self.region.server.process),
                "CPU of the delay, s/GB": time.process_time(),
                "CPU of the producer, s/GB": cpu_seconds(producer),
                # It reveals a run whose bytes went directly after all.
                "between racks, GB/GB": cluster.bytes_between_racks() / 1e9,
                "PUTs/GB": len(self.region.store.uploads),
                "GETs/GB": self.region.store.download_count,
            }

        command = (
            java_scenario(cluster, settings, "load", TOPIC)
            if is_java
            else librdkafka_producer(cluster, settings)
        )
        with cluster.in_rack(1):
            producer, log = cluster.system.start("producer", *command)
        wait_for("the first records", committed_bytes)
        time.sleep(WARM_UP_SECONDS)
        before = counters()
        time.sleep(self.options.seconds)
        used = {name: value - before[name] for name, value in counters().items()}
        producer.kill()
        gigabytes, seconds = used.pop("GB"), used.pop("seconds")
        assert gigabytes, "no record was committed: raise --seconds"
        return {"MB/s": 1000 * gigabytes / seconds} | {
            name: value / gigabytes for name, value in used.items()
        }


def librdkafka_producer(cluster: RackCluster, settings: Settings) -> list[object]:
    # The example has other defaults than the library. Without stickiness records scatter as with keys.
    own: dict[str, object] = {"acks": -1, "linger.ms": 5, "sticky.partitioning.linger.ms": 0}
    own |= {"queue.buffering.max.messages": 100_000, **settings}
    words = ["-P", "-q", "-b", cluster.bootstrap, "-t", TOPIC, "-s", RECORD_BYTES]
    return [
        installed("tools/rdkafka-performance"),
        *words,
        *(f"-X{key}={value}" for key, value in own.items()),
    ]


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("zones", __doc__, PARTS, rounds=3)
    add = parser.add_argument
    add("--earlier", type=program, help="another build of dmq")
    add("--delay-ms", type=float, default=100, help="of each request to the bucket [100]")
    add("--light", action="store_true", help="the proxy keeps the objects, and MinIO rests")
    add("--partitions", type=count, default=12, help="[12]")
    add("--rate", type=count, default=10_000, help="records per second, for latency [10000]")
    add("--seconds", type=positive, default=5, help="of each run, after its warm-up [5]")
    options = parser.parse_args(arguments)
    if "off" in (options.only or []) and not options.earlier:
        parser.error("off needs --earlier")
    parts = options.only or PARTS
    if not shutil.which("micromamba"):
        raise MissingRequirement("micromamba is missing, which installs MinIO")
    if {"throughput", "producers", "off"} & set(parts):
        installed("tools/rdkafka-performance")
    if "producers" in parts and shutil.which("java"):
        java_class_path()
    enter_namespace()
    proxy = LightStore if options.light else DelayedStore
    with (
        new_site(options) as site,
        new_region(options.program, site.folder, options.delay_ms / 1000, proxy) as region,
    ):
        for part in parts:
            getattr(Benchmark(region, options), part)()
