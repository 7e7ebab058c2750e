"""Measures replication through the bucket beside direct replication, with three racks in network namespaces.

traffic     bytes between racks for each produced byte
throughput  the most that a tuned librdkafka writes, and the CPU time for it
latency     acknowledgements at a fixed rate, also of a direct topic on the same brokers
producers   throughput with default and tuned settings; also of Java's client if java is installed
off         direct replication with this build and a bucket, beside the build of --earlier without one
"""

import argparse
import contextlib
import functools
import multiprocessing
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from confluent_kafka import TopicPartition
from confluent_kafka.admin import OffsetSpec

from clusters import Settings
from delayed_store import DelayedStore, LightStore
from harness import ROOT, System
from numbered_records import RECORD_BYTES, Writer
from racks import (
    LEADERS_IN_FIRST_RACK,
    THROUGH_BUCKET,
    RackCluster,
    Region,
    enter_namespace,
    new_region,
)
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

Figures = dict[str, float]
TopicConfig = Mapping[str, str]


@functools.cache
def installed(tool: str) -> str:
    return subprocess.check_output([ROOT / tool], text=True).strip()


def cpu_seconds(process: subprocess.Popen[bytes]) -> float:
    # The clock that clock_getcpuclockid(3) returns.
    return time.clock_gettime(~process.pid << 3 | 2)


def percentiles(namespace: str, settings: Settings, topic: str, rate: int, seconds: float) -> list[float]:
    """Runs in a process of its own, so that no other thread of Python adds to the latency."""
    with namespaces.inside(namespace), Writer(settings, topic, rate) as writer:
        time.sleep(WARM_UP_SECONDS + seconds)
    steps = statistics.quantiles(writer.latencies[WARM_UP_SECONDS * rate :], n=100)
    return [1000 * steps[49], 1000 * steps[98]]


class Benchmark:
    def __init__(self, region: Region, options: argparse.Namespace) -> None:
        self.region, self.options = region, options

    def traffic(self) -> None:
        def measure(cluster: RackCluster, config: TopicConfig) -> Figures:
            found = measure_traffic(cluster, TOPIC, {**LEADERS_IN_FIRST_RACK, **config}, self.options.seconds)
            return {"by the interfaces": found.by_interfaces, "by dmq's metrics": found.by_metrics}

        self.compare_ways("bytes between racks per produced byte", measure, rounds=1)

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
        print(f"\n{'producers through the bucket':40}{'MB/s':>10}")
        for client, table in {"librdkafka": LIBRDKAFKA, "Java": JAVA if shutil.which("java") else {}}.items():
            for name, settings in table.items():
                with self.new_cluster() as cluster:
                    rate = self.saturate(cluster, THROUGH_BUCKET, settings, client == "Java")["MB/s"]
                words = " ".join(f"{key}={value}" for key, value in settings.items())
                print(f"  {f'{client}, {name}':38}{rate:10.1f}  {words}", flush=True)

    def off(self) -> None:
        def measure(program: Path | None) -> Figures:
            with self.new_cluster(program) as cluster:
                # Small batches show what each append costs.
                found = self.saturate(cluster, {}, {"batch.size": 16_384})
            return {name: found[name] for name in ["MB/s", "CPU of the brokers, s/GB"]}

        if self.options.earlier:
            runs = [(measure(self.options.earlier), measure(None)) for _ in range(self.options.repeat)]
            report("switched off, batches of 16 KiB", ("earlier", "this"), runs)

    def compare_ways(
        self, title: str, measure: Callable[[RackCluster, TopicConfig], Figures], rounds: int
    ) -> None:
        def run(config: TopicConfig) -> Figures:
            with self.new_cluster() as cluster:
                return measure(cluster, config)

        report(title, ("direct", "bucket"), [(run({}), run(THROUGH_BUCKET)) for _ in range(rounds)])

    @contextlib.contextmanager
    def new_cluster(self, earlier: Path | None = None) -> Iterator[RackCluster]:
        region, settings = self.region, dict(pair.split("=", 1) for pair in self.options.set)
        with contextlib.ExitStack() as stack:
            if earlier:
                folder = Path(tempfile.mkdtemp(dir=region.system.folder))
                system = stack.enter_context(contextlib.closing(System(earlier.absolute(), folder)))
                cluster = RackCluster(system, settings, region.machines, defaults={})
            else:
                cluster = region.cluster(settings)
            yield cluster
            cluster.stop(*cluster.nodes, kills=True)
        shutil.rmtree(cluster.folder)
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

        command = (java_producer if is_java else librdkafka_producer)(cluster, settings)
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


def java_producer(cluster: RackCluster, settings: Settings) -> list[object]:
    file = cluster.system.new_path("client.properties")
    file.write_text(
        "".join(f"{key}={value}\n" for key, value in {**cluster.client_settings, **settings}.items())
    )
    return [
        "java",
        "-XX:+UseSerialGC",
        "-cp",
        installed("tools/java-client"),
        "Scenario",
        file,
        "load",
        TOPIC,
    ]


def report(title: str, sides: tuple[str, str], runs: list[tuple[Figures, Figures]]) -> None:
    """Prints medians, and the ratios of neighbouring runs."""
    print(f"\n{title:40}{sides[0]:>10}{sides[1]:>10}{'ratio':>10}")
    for name in runs[0][0]:
        line = "".join(f"{statistics.median(run[side][name] for run in runs):10.3f}" for side in (0, 1))
        # What only the bucket costs has no ratio.
        if all(first[name] > 0.1 for first, _ in runs):
            ratios = [second[name] / first[name] for first, second in runs]
            line += f"{statistics.median(ratios):10.3f} ({min(ratios):.3f}..{max(ratios):.3f})"
        print(f"  {name:38}{line}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--program", type=Path, required=True, help="dmq")
    parser.add_argument("--earlier", type=Path, help="another build of dmq")
    parser.add_argument("--only", nargs="+", choices=PARTS)
    parser.add_argument("--directory", default="/var/tmp", help="on the disk to measure")
    parser.add_argument("--delay-ms", type=float, default=100, help="of each request to the bucket")
    parser.add_argument("--light", action="store_true", help="the proxy keeps the objects, and MinIO rests")
    parser.add_argument("--partitions", type=int, default=12)
    parser.add_argument("--rate", type=int, default=10_000, help="records per second, for latency")
    parser.add_argument("--seconds", type=float, default=5, help="of each run, after its warm-up")
    parser.add_argument("--repeat", type=int, default=3)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="for all nodes")
    options = parser.parse_args()
    if "off" in (options.only or []) and not options.earlier:
        parser.error("off needs --earlier")
    parts = options.only or PARTS
    installed("tools/rdkafka-performance")
    if "producers" in parts and shutil.which("java"):
        installed("tools/java-client")
    enter_namespace()
    proxy = LightStore if options.light else DelayedStore
    with (
        tempfile.TemporaryDirectory(dir=options.directory) as folder,
        new_region(options.program, Path(folder), options.delay_ms / 1000, proxy) as region,
    ):
        for part in parts:
            getattr(Benchmark(region, options), part)()


if __name__ == "__main__":
    main()
