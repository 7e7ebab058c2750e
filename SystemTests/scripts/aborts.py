"""Transactions of librdkafka whose responses are lost: aborts.py --program DMQ --directory D.

librdkafka gives the sequence numbers of records that it purged in an abort to the records of the next transaction,
although the broker may have written the purged ones. A committed transaction must have its records all the same.
"""

import argparse
import json
import threading
import urllib.request

import confluent_kafka
from confluent_kafka import admin

from brokers import ScriptCluster
from kill import NO_RECOVERY
from links import Links
from waiting import PATIENCE_SECONDS, wait_for

TOPIC = "aborts"
COUNT = 5
FROM_BROKER, TO_BROKER = (1, None), (None, 1)


def high_watermark(broker):
    """Asks the broker itself, not through the link."""
    path = f"http://127.0.0.1:{broker.port}/api/v1/storage/topics/{TOPIC}/partitions/0?offset=0&limit=1"
    with urllib.request.urlopen(path, timeout=PATIENCE_SECONDS) as answer:
        return json.load(answer)["highWatermark"]


def lose_responses(cluster, producer, ended, size):
    """Aborts a transaction whose `size` last records are written, but not known to be."""
    broker = cluster.brokers[0]
    producer.begin_transaction()
    producer.produce(TOPIC, b"aborted")
    producer.flush()
    before = high_watermark(broker)
    cluster.links.cut([FROM_BROKER], False)
    for _ in range(size):
        producer.produce(TOPIC, b"aborted")
    wait_for("the records without a response", lambda: high_watermark(broker) == before + size)
    # librdkafka takes the records back to its queue when the connection ends.
    cluster.links.cut([FROM_BROKER, TO_BROKER], True)
    ended.clear()
    wait_for("the end of the connection", lambda: producer.poll(0.01) or ended.is_set())
    try:
        producer.abort_transaction(0.2)
    except confluent_kafka.KafkaException as error:
        assert error.args[0].retriable(), error
    cluster.links.heal()
    producer.abort_transaction(PATIENCE_SECONDS)


def commit(producer, values):
    """Returns how often the transaction had to be begun."""
    for attempt in range(1, 10):
        try:
            producer.begin_transaction()
            for value in values:
                producer.produce(TOPIC, value)
            producer.commit_transaction(PATIENCE_SECONDS)
            return attempt
        except confluent_kafka.KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            print("aborted:", error.args[0].str())
            producer.abort_transaction(PATIENCE_SECONDS)
    raise AssertionError("the transaction is aborted again and again")


def read_all(bootstrap):
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": bootstrap, "group.id": TOPIC, "isolation.level": "read_committed",
        "enable.partition.eof": True})
    consumer.assign([confluent_kafka.TopicPartition(TOPIC, 0, 0)])
    values = []
    while True:
        message = consumer.poll(PATIENCE_SECONDS)
        if message.error():
            assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
            consumer.close()
            return values
        values.append(message.value())


def run(options):
    cluster = ScriptCluster(options.program, options.directory, links=Links())
    client = admin.AdminClient({"bootstrap.servers": cluster.bootstrap})
    client.create_topics([admin.NewTopic(TOPIC, 1)])[TOPIC].result(PATIENCE_SECONDS)
    ended = threading.Event()
    producer = confluent_kafka.Producer({
        "bootstrap.servers": cluster.bootstrap, "transactional.id": TOPIC, "error_cb": lambda _: ended.set(),
        "reconnect.backoff.max.ms": 200, "log_level": 0, **NO_RECOVERY})
    producer.init_transactions(PATIENCE_SECONDS)
    committed = []
    # The next transaction's batch has as many records as the lost one, fewer, or more.
    for size in (COUNT, COUNT - 2, COUNT + 2):
        lose_responses(cluster, producer, ended, COUNT)
        values = [f"{size}-{number}".encode() for number in range(size)]
        print(f"{size} records after {COUNT} lost ones: committed at attempt", commit(producer, values))
        committed += values
    # A commit returns before the partition has its marker.
    found = wait_for("the last transaction", lambda: committed[-1] in (read := read_all(cluster.bootstrap)) and read)
    assert found == committed, f"found {found}"
    assert cluster.stop_all() == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    run(parser.parse_args())


if __name__ == "__main__":
    main()
