"""Runs 50 clients until it is ended: mixed_clients.py BOOTSTRAP TOPIC.

Most are considerate. `eager` has linger.ms=0, `kafka-python-producer-N` is made for each record, and `capped`
sends more than the quota that the caller has given it.
"""

import sys
import threading
import time
from collections.abc import Callable

import confluent_kafka
import kafka

VALUE = b"v" * 200


def repeat(seconds: float, work: Callable[[], object]) -> None:
    def run() -> None:
        while True:
            work()
            time.sleep(seconds)

    threading.Thread(target=run, daemon=True).start()


def main(bootstrap: str, topic: str) -> None:
    def settings(name: str) -> dict[str, str]:
        return {"bootstrap.servers": bootstrap, "client.id": name, "log_level": "0"}

    def send(producer: confluent_kafka.Producer, count: int, value: bytes = VALUE) -> None:
        # A throttled producer's queue would grow without end.
        for _ in range(count if len(producer) < 1000 else 0):
            producer.produce(topic, value)
        producer.poll(0)

    def send_with_new_producer() -> None:
        producer = kafka.KafkaProducer(bootstrap_servers=bootstrap)
        producer.send(topic, VALUE)
        producer.close()

    def take_turns() -> None:
        for producer in producers:
            send(producer, 10)
        for consumer in consumers:
            consumer.consume(10_000, 0)

    producers = [confluent_kafka.Producer(settings(f"app-{number}")) for number in range(42)]
    consumers = []
    for number in range(5):
        more = {"group.id": f"readers-{number}", "fetch.min.bytes": "100000"}
        consumers.append(confluent_kafka.Consumer(settings(f"reader-{number}") | more))
        consumers[-1].subscribe([topic])
    eager = confluent_kafka.Producer(settings("eager") | {"linger.ms": "0"})
    capped = confluent_kafka.Producer(settings("capped") | {"batch.size": "20000"})
    repeat(0.5, take_turns)
    repeat(0.002, lambda: send(eager, 1))
    repeat(0.1, lambda: send(capped, 20, VALUE * 5))
    repeat(0.1, send_with_new_producer)
    threading.Event().wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
