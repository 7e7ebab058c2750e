"""A fourth broker joins three under load.

Fills a topic, keeps a producer of librdkafka running, starts the broker, and waits for the balancer. Prints
when the first move began and the last ended, the bytes moved against the minimum, and the producer's p99
before and during the moves. The new broker must get its share, and no acknowledged record may be lost or
repeated.
"""

import contextlib
import math
import re
import time
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient

from common.nodes import Site, new_site
from common.options import count, new_parser, positive
from numbered_records import Writer
from scripts.group_offsets import fetch_offsets
from scripts.waiting import wait_for

_TOPIC = "events"
_RECORD_BYTES = 1000
_FILL_RECORD_BYTES = 100_000


def _p99_milliseconds(latencies: list[float]) -> float:
    return sorted(latencies)[len(latencies) * 99 // 100] * 1000 if latencies else math.nan


class _Scenario:
    def __init__(self, site: Site) -> None:
        self.site, self.options = site, site.options
        self.cluster = site.nodes({"dmq.balancer.lost.broker.ms": 5000} if self.options.lose else {}, 3)
        self.client = {**self.cluster.client_settings, "log_level": 2}
        self.admin = AdminClient(self.client)

    def wait(self, what: str, condition: Callable[[], Any]) -> Any:
        return wait_for(what, condition, self.options.patience, pause=0.25)

    def partitions(self) -> list[Any]:
        def ask() -> Any:
            # Brokers that start, or were killed, close the connection.
            with contextlib.suppress(KafkaException):
                return self.admin.list_topics(timeout=10)

        return [
            one for topic in self.wait("metadata", ask).topics.values() for one in topic.partitions.values()
        ]

    def is_healthy(self) -> bool:
        return all(len(one.replicas) == len(one.isrs) == 3 for one in self.partitions())

    def copied_bytes(self) -> list[int]:
        """The sizes of the copies that the controllers have begun."""
        text = "".join(map(self.cluster.log, self.cluster.founders))
        return [int(size) for size in re.findall(r"action=copy .*bytes=(\d+)", text)]

    def fill(self) -> list[Any]:
        """Returns the end of each partition."""
        self.cluster.catch_up()
        self.cluster.dmq("topic", "create", _TOPIC, "--partitions", self.options.partitions, "--replicas", 3)
        self.cluster.catch_up()
        if records := int(self.options.megabytes * 1e6 / _FILL_RECORD_BYTES):
            words = f"produce --topic {_TOPIC} --record-bytes {_FILL_RECORD_BYTES} --records {records}"
            self.site.load(self.cluster, f"{words} --keys {records} --warm-up 0s").finish(
                self.options.patience
            )
        ends = [TopicPartition(_TOPIC, number) for number in range(self.options.partitions)]
        with self.consumer() as consumer:
            # Creates __consumer_offsets.
            fetch_offsets(consumer, ends[:1], self.options.patience)
            self.wait("all replicas in sync", self.is_healthy)
            for end in ends:
                end.offset = consumer.get_watermark_offsets(end, self.options.patience)[1]
        return ends

    def join(self, writer: Writer) -> None:
        time.sleep(self.options.seconds_before)
        # The first second has the producer's connections in it.
        before, start = _p99_milliseconds(writer.latencies[self.options.rate :]), time.monotonic()
        least = (self.options.megabytes * 1e6 + writer.count * _RECORD_BYTES) * 3 / 4
        self.cluster.launch(4, {"process.roles": "broker"})
        self.wait("the first move", self.copied_bytes)
        begun, first = time.monotonic(), len(writer.latencies)
        balanced = 'dmq_balancer_state{state="balanced"}'
        self.wait("the end of the moves", lambda: self.cluster.total(balanced, 1, 2, 3) and self.is_healthy())
        end, during = time.monotonic(), _p99_milliseconds(writer.latencies[first:])

        partitions, moved = self.partitions(), self.copied_bytes()
        replicas = Counter(broker for one in partitions for broker in one.replicas)
        leaders = Counter(one.leader for one in partitions)
        print(f"first move after {begun - start:.1f} s, balanced after {end - start:.1f} s")
        print(f"replicas {dict(sorted(replicas.items()))}, leaders {dict(sorted(leaders.items()))}")
        print(f"{len(moved)} copies of {sum(moved) / 1e6:.1f} MB; the minimum is {least / 1e6:.1f} MB")
        if least:
            print(f"bytes moved: {sum(moved) / least:.2f} times the minimum")
        print(f"p99 before {before:.1f} ms, during the moves {during:.1f} ms: {during / before:.2f} times")
        assert replicas[4] >= len(partitions) * 3 // 4 - 1, "the new broker lacks replicas"
        assert leaders[4] >= len(partitions) // 4 * 0.7, "the new broker lacks leaders"

    def lose(self) -> None:
        start = time.monotonic()
        self.cluster.stop(2, kills=True)
        self.wait("restored replicas", lambda: all(2 not in one.replicas for one in self.partitions()))
        self.wait("all replicas in sync", self.is_healthy)
        print(f"the replicas of a killed broker were restored after {time.monotonic() - start:.1f} s")

    def check(self, ends: list[Any], written: int) -> None:
        keys: list[int] = []

        def has_all() -> bool:
            while messages := consumer.consume(10_000, 1):
                keys.extend(int(message.key()) for message in messages if not message.error())
            return len(keys) >= written

        with self.consumer() as consumer:
            consumer.assign(ends)
            self.wait("all records", has_all)
        assert sorted(keys) == list(range(written)), "records were lost or repeated"
        print(f"all {written} acknowledged records were read once")

    def consumer(self) -> contextlib.closing[Any]:
        return contextlib.closing(Consumer({**self.client, "group.id": "readers"}))

    def run(self) -> None:
        ends = self.fill()
        with Writer({**self.client, "linger.ms": 1}, _TOPIC, self.options.rate, _RECORD_BYTES) as writer:
            self.join(writer)
            if self.options.lose:
                self.lose()
        self.check(ends, writer.count)


def main(arguments: Sequence[str]) -> None:
    parser = new_parser("balancing", __doc__)
    add = parser.add_argument
    add("--megabytes", type=float, default=0, help="in the topic at the start, without replicas [0]")
    add("--rate", type=count, default=2000, help="records of 1,000 bytes per second [2000]")
    add("--partitions", type=count, default=24, help="[24]")
    add("--seconds-before", type=float, default=30, help="of load before the broker joins [30]")
    add("--patience", type=positive, default=3600, help="seconds for each step [3600]")
    add("--lose", action="store_true", help="then kill a broker for good; its replicas must be restored")
    with new_site(parser.parse_args(arguments)) as site:
        _Scenario(site).run()
