"""Measures four producers at their defaults through a bucket in which some requests are slow.

Three brokers in three racks and a bucket in Python run on loopback, with all leaders on one broker. Request
20 to the bucket is the first slow one, so short runs have more than their share. The times are those of
acknowledgements. "Direct" is the share of replicated bytes that bypass the bucket; the exit status is 1 if it
reaches 3 % in a run.
"""

import argparse
import json
import statistics
import sys
import threading
import time
from collections.abc import Sequence
from pathlib import Path

from common.nodes import Site, java_scenario, new_site
from common.options import count, new_parser, positive
from common.tables import row, table
from harness import PROGRAM_SECONDS
from installed_programs import java_class_path
from object_stores import MockStore, Request
from racks import LEADERS_IN_FIRST_RACK, OBJECTS, THROUGH_BUCKET, RackCluster, bucket_settings, hide_cloud
from scripts.waiting import wait_for

_CLIENTS = ["Java", "librdkafka", "aiokafka", "kafka-python"]
_FIGURES = ["records/s", "p50, ms", "p99, ms", "direct", "slow requests", "named by health"]
_WARM_UP_SECONDS = 3
_LARGEST_DIRECT_SHARE = 0.03


class _SlowRequests:
    """Delays all uploads and downloads, and once it `has_begun` one in so many for much longer."""

    # Even a short run has a slow request, and sees all of its consequences.
    FIRST = 20

    def __init__(self, store: MockStore, options: argparse.Namespace) -> None:
        self.store, self.options = store, options
        self.count = self.slow_count = 0
        self.has_begun = False
        self._lock = threading.Lock()
        store.intercept = self._delay

    def _delay(self, request: Request) -> None:
        self.store.requests.clear()
        if request.method == "DELETE" or OBJECTS not in request.path:
            return
        with self._lock:
            self.count += self.has_begun
            is_slow = self.has_begun and (self.count - self.FIRST) % self.options.slow_one_in == 0
            self.slow_count += is_slow
        time.sleep((self.options.slow_ms if is_slow else self.options.delay_ms) / 1000)


def _measure(site: Site, store: MockStore, client: str, partitions: int) -> tuple[float, list[str]]:
    """Returns the share of direct bytes, and the cells of `_FIGURES`."""

    def replicated() -> list[float]:
        samples = 'dmq_traffic_bytes_total{{kind="replication",route="{}"}}'
        return [cluster.total(samples.format(route)) for route in ["other_rack", "bucket"]]

    def has_begun() -> bool:
        assert producer.poll() is None, "the producer has ended"
        return "begun" in log.read_text()

    options, requests = site.options, _SlowRequests(store, site.options)
    cluster = RackCluster(site, bucket_settings(store) | dict(options.set), defaults={})
    cluster.create("load", LEADERS_IN_FIRST_RACK | THROUGH_BUCKET, partitions)
    end = _WARM_UP_SECONDS + options.seconds
    script = [sys.executable, "-B", Path(__file__).with_name("paced_producer.py"), client, cluster.bootstrap]
    command = java_scenario(cluster, {}, "pace") if client == "Java" else script
    producer, log = site.start("producer", *command, "load", options.rate, end)
    wait_for("the producer", has_begun, pause=0.02)
    # The first records of each partition go directly.
    time.sleep(_WARM_UP_SECONDS)
    before, requests.has_begun = replicated(), True
    assert producer.wait(PROGRAM_SECONDS + options.seconds) == 0, "the producer has failed"
    direct, relayed = (new - old for new, old in zip(replicated(), before, strict=True))
    is_named = "producers-held-back" in cluster.dmq("cluster", "health", "--json", status=None)
    cluster.stop(*cluster.nodes, kills=True)

    times = next(json.loads(line) for line in log.read_text().splitlines() if line.startswith("[["))
    waits = [1000 * (done - due) for due, done in times if _WARM_UP_SECONDS <= done < end]
    steps, share = statistics.quantiles(waits, n=100), direct / (direct + relayed)
    cells = [f"{value:,.0f}" for value in (len(waits) / options.seconds, steps[49], steps[98])]
    slow = f"{requests.slow_count} of {requests.count}"
    return share, [*cells, f"{share * 100:.1f} %", slow, "yes" if is_named else "no"]


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("producers", __doc__, _CLIENTS)
    add = parser.add_argument
    add("--partitions", type=count, nargs="+", default=[48, 3])
    add("--rate", type=count, default=3000, help="keyed records of 1 KiB per second [3000]")
    add("--seconds", type=positive, default=15, help="of each run, after a warm-up of 3 s [15]")
    add("--delay-ms", type=float, default=100, help="of an upload or a download [100]")
    add("--slow-ms", type=float, default=5000, help="of a slow one [5000]")
    add("--slow-one-in", type=count, default=400, help="[400]")
    options = parser.parse_args(arguments)
    clients, shares = options.only or _CLIENTS, []
    if "Java" in clients:
        java_class_path()
    hide_cloud()
    print(table(["client", "partitions", *_FIGURES], []))
    for client in clients:
        for partitions in options.partitions:
            with MockStore() as store, new_site(options) as site:
                share, cells = _measure(site, store, client, partitions)
                store.shutdown()
            print(row([client, str(partitions), *cells]), flush=True)
            shares.append(share)
    sys.exit(max(shares) >= _LARGEST_DIRECT_SHARE)
