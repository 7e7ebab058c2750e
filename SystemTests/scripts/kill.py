"""Kills a broker under load again and again: kill.py --program DMQ --directory D [--rounds N] [--seed S].

An idempotent producer of librdkafka with acks=all writes numbered records to several partitions all the time, while
the broker is killed at a random moment and started again on the same data and port. In the end every record that
was acknowledged has to be there, none twice, each producer's in the order in which they were sent.

A second producer writes without idempotence: its acknowledged records have to be there, at least once.
"""

import argparse
import random
import sys
import threading
import time

import confluent_kafka
from confluent_kafka import admin

import access
from brokers import single_node
from waiting import PATIENCE_SECONDS, wait_for

PARTITIONS = 3
# Where all brokers are down, librdkafka 2.16 begins anew from the bootstrap addresses. Requests to a coordinator, such as
# TxnOffsetCommit, then go on waiting for the connection that it has given up (its issue 5511), and it may crash.
NO_RECOVERY = {"metadata.recovery.strategy": "none"}


class Load(threading.Thread):
    """Writes numbered records until told to end; knows which were acknowledged, and where.

    It sends `burst` records each millisecond at most."""

    def __init__(self, bootstrap, topic, name, idempotent, burst=50):
        super().__init__(daemon=True)
        self.topic, self.label, self.burst = topic, name, burst
        self.ending = threading.Event()
        self.acknowledged = {}
        self.failed = []
        self.sent = 0
        self.producer = confluent_kafka.Producer({
            **access.librdkafka(bootstrap), "acks": "all", "enable.idempotence": idempotent, "linger.ms": 2,
            "message.timeout.ms": PATIENCE_SECONDS * 1000, "reconnect.backoff.ms": 5, "reconnect.backoff.max.ms": 50,
            "retry.backoff.ms": 10, "log_level": 0, "compression.type": "lz4" if idempotent else "none",
            **NO_RECOVERY,
        })

    def run(self):
        while not self.ending.is_set():
            number = self.sent
            self.sent += 1
            try:
                self.producer.produce(
                    self.topic, b"%s %d %s" % (self.label, number, b"x" * (number % 800)), partition=number % PARTITIONS,
                    on_delivery=lambda error, message, number=number: self.delivered(number, error, message),
                )
            except BufferError:
                self.sent -= 1
                self.producer.poll(0.01)
            self.producer.poll(0)
            if number % self.burst == 0:
                time.sleep(0.001)
        assert self.producer.flush(PATIENCE_SECONDS) == 0, "records are neither delivered nor given up"

    def delivered(self, number, error, message):
        if error:
            self.failed.append((number, error))
        else:
            self.acknowledged[number] = (message.partition(), delivered_offset(message))


def delivered_offset(message, otherwise=None):
    """librdkafka names no offset if it infers the delivery of a batch from the acknowledgement of a later one."""
    offset = message.offset()
    return otherwise if offset is None or offset < 0 else offset


def end_offset(consumer, place):
    """Leaders move back some time after a fault, and librdkafka does not repeat this query at the new one."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            return consumer.get_watermark_offsets(place, PATIENCE_SECONDS)[1]
        except confluent_kafka.KafkaException as error:
            if error.args[0].name() != "NOT_LEADER_FOR_PARTITION" or time.monotonic() > deadline:
                raise
        time.sleep(0.1)
        consumer.list_topics(place.topic, PATIENCE_SECONDS)


def read_all(bootstrap, topic):
    """The numbers of each label, by partition, in the order of the log."""
    consumer = confluent_kafka.Consumer({
        **access.librdkafka(bootstrap), "group.id": "none", "enable.auto.commit": False, "check.crcs": True,
    })
    found = {}
    for partition in range(PARTITIONS):
        place = confluent_kafka.TopicPartition(topic, partition, 0)
        end = end_offset(consumer, place)
        consumer.assign([place])
        expected = 0
        while expected < end:
            for message in consumer.consume(min(5000, end - expected), PATIENCE_SECONDS):
                assert not message.error(), message.error()
                assert message.offset() == expected, f"offset {message.offset()} instead of {expected}"
                expected += 1
                label, number, padding = message.value().split(b" ")
                assert len(padding) == int(number) % 800
                found.setdefault(label, {}).setdefault(partition, []).append((int(number), message.offset()))
    consumer.close()
    return found


def check(load, found, exactly_once):
    assert not load.failed, f"{len(load.failed)} records failed: {load.failed[:3]}"
    assert len(load.acknowledged) == load.sent
    partitions = found.get(load.label, {})
    numbers = sorted(number for records in partitions.values() for number, _ in records)
    missing = set(load.acknowledged) - set(numbers)
    assert not missing, f"{len(missing)} acknowledged records of {load.label} are lost: {sorted(missing)[:10]}"
    doubled = len(numbers) - len(set(numbers))
    if exactly_once:
        assert doubled == 0, f"{doubled} records of {load.label} are there twice"
        for partition, records in partitions.items():
            assert records == sorted(records), f"partition {partition} is out of order"
            for number, offset in records:
                place = load.acknowledged[number]
                assert place[0] == partition and place[1] in (offset, None), (number, offset, place)
    return len(numbers), doubled


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--set", action="append", default=[])
    options = parser.parse_args()
    draw = random.Random(options.seed)
    broker = single_node(options.program, options.directory, options.set)
    broker.start()
    client = admin.AdminClient({**access.librdkafka(broker.bootstrap), "log_level": 0})
    config = {"segment.bytes": "4000000"}
    new = admin.NewTopic("kills", PARTITIONS, 1, config=config)
    client.create_topics([new])["kills"].result(PATIENCE_SECONDS)
    loads = [Load(broker.bootstrap, "kills", b"idempotent", True), Load(broker.bootstrap, "kills", b"plain", False)]
    for load in loads:
        load.start()
    for number in range(options.rounds):
        time.sleep(draw.uniform(0.02, 0.6))
        broker.kill()
        broker.start()
        if sys.stdout.isatty():
            print(f"\rround {number + 1} of {options.rounds}", end="", flush=True)
    counts = [load.sent for load in loads]
    wait_for("records after the last start", lambda: all(
        load.failed or len(load.acknowledged) > count for load, count in zip(loads, counts)))
    for load in loads:
        load.ending.set()
    for load in loads:
        load.join(PATIENCE_SECONDS)
        assert not load.is_alive(), f"the producer {load.label} does not end"
    found = read_all(broker.bootstrap, "kills")
    for load in loads:
        count, doubled = check(load, found, exactly_once=load.label == b"idempotent")
        print(f"ok: {load.label.decode()}: {len(load.acknowledged)} acknowledged, {count} found, {doubled} twice, "
              f"{options.rounds} kills")
    status = broker.stop()
    assert status == 0, f"the broker stopped with status {status}"


if __name__ == "__main__":
    main()
