"""Data that a release of dmq stored, as clients see it.

    stored_data.py write HOST:PORT              writes records, offsets, settings and keys of every kind
    stored_data.py read HOST:PORT FILE          saves all that clients can read as JSON
    stored_data.py compare HOST:PORT FILE       reads it again, prints each difference, then appends to every log
    stored_data.py pack DIRECTORY ARCHIVE       packs a data directory (.tar.zst)
    stored_data.py unpack ARCHIVE DIRECTORY     unpacks it into a new directory

test_earlier_releases.py calls them; docs/internals/testing.md tells how a release is added.
"""

import base64
import json
import sys
import time
import urllib.request

import confluent_kafka
from archives import pack, unpack
from checks import confluent_admin_client, create, eventually
from confluent_kafka import TopicPartition
from confluent_kafka.admin import ConfigResource, ConfigSource
from group_offsets import ask_coordinator
from records import CODECS, PATIENCE_SECONDS

FIRST_TIMESTAMP = 1_700_000_000_000
GROUPS = {"group-classic": "classic", "group-consumer": "consumer"}
TRANSACTIONAL_ID = "released-1"
KEYS = "/api/v1/coordination/keys"


def rest(bootstrap, path, body=None, method="GET"):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{bootstrap}{path}", data=data, method=method)
    with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def produce(producer, topic, records):
    """Writes (partition, fields) pairs, ten to a batch, and waits until all are acknowledged."""
    failures = []
    for number, (partition, fields) in enumerate(records):
        producer.produce(
            topic, partition=partition, on_delivery=lambda error, _: failures.append(error) if error else None, **fields)
        if number % 10 == 9:
            assert producer.flush(PATIENCE_SECONDS) == 0
    assert producer.flush(PATIENCE_SECONDS) == 0 and not failures, failures[:3]


def write_records(bootstrap):
    for codec in CODECS:
        topic = f"plain-{codec}"
        create(bootstrap, topic, 2)
        producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "compression.type": codec, "linger.ms": 50})
        produce(producer, topic, [(number % 2, {
            "key": None if number % 5 == 0 else f"k{number}",
            "value": None if number % 7 == 0 else f"value {number} äöü " * (1 + number % 9),
            "timestamp": FIRST_TIMESTAMP + number * 1000,
            "headers": [("h", b"\x00\xff"), ("n", None)] if number % 3 == 0 else None,
        }) for number in range(40)])
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5})
    create(bootstrap, "rolled", segment_bytes=16384)
    produce(producer, "rolled", [(0, {
        "key": f"{number % 10}", "value": "x" * 300 + str(number), "timestamp": FIRST_TIMESTAMP + number,
    }) for number in range(300)])
    create(
        bootstrap, "compacted", cleanup_policy="compact", segment_bytes=16384, min_cleanable_dirty_ratio=0.01,
        max_compaction_lag_ms=1000)
    produce(producer, "compacted", [(0, {
        "key": f"k{number % 7}", "value": None if number == 393 else "y" * 200 + str(number),
        "timestamp": FIRST_TIMESTAMP + number,
    }) for number in range(400)])
    create(bootstrap, "trimmed")
    produce(producer, "trimmed", [(0, {"value": str(number)}) for number in range(50)])
    eventually(
        "superseded records are gone", lambda: len(read_partition(reader(bootstrap), "compacted", 0, 0)) < 200)
    admin, start = confluent_admin_client(bootstrap), TopicPartition("trimmed", 0, 20)
    admin.delete_records([start])[start].result(PATIENCE_SECONDS)


def write_transactions(bootstrap):
    """Six transactions of five records; the second and the fifth are aborted."""
    create(bootstrap, "txn")
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "transactional.id": TRANSACTIONAL_ID})
    producer.init_transactions(PATIENCE_SECONDS)
    for transaction in range(6):
        producer.begin_transaction()
        produce(producer, "txn", [(0, {"key": str(transaction), "value": f"{transaction}.{number}"}) for number in range(5)])
        end = producer.abort_transaction if transaction % 3 == 1 else producer.commit_transaction
        end(PATIENCE_SECONDS)


def write_offsets(bootstrap):
    """One group of each protocol reads 30 records and commits each."""
    for group, protocol in GROUPS.items():
        consumer = confluent_kafka.Consumer({
            "bootstrap.servers": bootstrap, "group.id": group, "group.protocol": protocol,
            "auto.offset.reset": "earliest", "enable.auto.commit": False})
        consumer.subscribe(["plain-none"])
        deadline = time.monotonic() + PATIENCE_SECONDS
        for _ in range(30):
            while (message := consumer.poll(1)) is None:
                assert time.monotonic() < deadline, f"{group} is given no records"
            assert not message.error(), message.error()
            consumer.commit(message, asynchronous=False)
        consumer.close()


def write(bootstrap):
    write_records(bootstrap)
    write_transactions(bootstrap)
    write_offsets(bootstrap)
    for name, value in (("colour", "blue"), ("limits.rate", "12")):
        rest(bootstrap, f"{KEYS}/{name}", {"value": value}, "PUT")


def text(data):
    return None if data is None else base64.b64encode(data).decode()


def reader(bootstrap):
    """A consumer that ends at the end of each partition."""
    return confluent_kafka.Consumer({
        "bootstrap.servers": bootstrap, "group.id": "reader", "enable.auto.commit": False, "check.crcs": True,
        "isolation.level": "read_committed", "enable.partition.eof": True, "auto.offset.reset": "error",
        # Requests at the end of a partition wait behind a fetch for so long.
        "fetch.wait.max.ms": 10})


def read_partition(consumer, topic, partition, start):
    """Offset, timestamp, key, value and headers of each committed record."""
    rows = []
    consumer.assign([TopicPartition(topic, partition, start)])
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        assert time.monotonic() < deadline, f"{topic}-{partition} does not end"
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            if message.error().code() != confluent_kafka.KafkaError._PARTITION_EOF:
                rows.append([None, None, None, str(message.error()), []])
            return rows
        headers = [[name, text(value)] for name, value in message.headers() or ()]
        rows.append([message.offset(), message.timestamp()[1], text(message.key()), text(message.value()), headers])


def compacted(rows):
    """The last record of each key, without tombstones: compaction may remove all others at any time."""
    last = {row[2]: row for row in rows}
    return sorted(row for row in last.values() if row[3] is not None)


def read(bootstrap):
    """All that clients can read, but for what compaction may still remove."""
    admin = confluent_admin_client(bootstrap)
    topics = {
        name: topic.partitions for name, topic in admin.list_topics(timeout=PATIENCE_SECONDS).topics.items()
        if not name.startswith("__")}
    consumer = reader(bootstrap)
    found = {"records": {}, "offsets": {}, "groups": {}, "configs": {}}
    for topic, partitions in sorted(topics.items()):
        for partition in partitions:
            bounds = consumer.get_watermark_offsets(TopicPartition(topic, partition), PATIENCE_SECONDS)
            found["offsets"][f"{topic}-{partition}"] = list(bounds)
            rows = read_partition(consumer, topic, partition, bounds[0])
            found["records"][f"{topic}-{partition}"] = compacted(rows) if topic == "compacted" else rows
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
        entries = admin.describe_configs([resource])[resource].result(PATIENCE_SECONDS)
        found["configs"][topic] = {
            name: entry.value for name, entry in sorted(entries.items())
            if entry.source == ConfigSource.DYNAMIC_TOPIC_CONFIG.value}
    consumer.close()
    for group in GROUPS:
        request = [confluent_kafka.ConsumerGroupTopicPartitions(group)]
        offsets = ask_coordinator(lambda: admin.list_consumer_group_offsets(request)[group].result(PATIENCE_SECONDS))
        found["groups"][group] = {f"{place.topic}-{place.partition}": place.offset for place in offsets.topic_partitions}
    found["keys"] = json.loads(rest(bootstrap, KEYS))
    return json.loads(json.dumps(found))


def differences(expected, found, place=""):
    """One line for each value, record or name that is not the same."""
    if isinstance(expected, dict) and isinstance(found, dict):
        for name in sorted(expected.keys() | found.keys()):
            yield from differences(expected.get(name), found.get(name), f"{place}/{name}")
    elif expected != found:
        if isinstance(expected, list) and isinstance(found, list):
            lost = [row for row in expected if row not in found]
            added = [row for row in found if row not in expected]
            first = f"{(lost + added + found)[0]}"[:300]
            yield f"{place}: {len(lost)} of {len(expected)} missing, {len(found)} found, {len(added)} new; {first}"
        else:
            yield f"{place}: {found} instead of {expected}"


def append(bootstrap, offsets):
    """The transactional producer of the data writes to every partition, at its log end offset."""
    producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "transactional.id": TRANSACTIONAL_ID})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    written = {}
    for place in offsets:
        topic, partition = place.rsplit("-", 1)
        producer.produce(
            topic, key="next", value="record", partition=int(partition),
            on_delivery=lambda error, message, place=place: written.update({place: error or message.offset()}))
    producer.commit_transaction(PATIENCE_SECONDS)
    return written


def save(bootstrap, path):
    with open(path, "w") as file:
        json.dump(read(bootstrap), file, sort_keys=True)


def compare(bootstrap, path):
    with open(path) as file:
        expected = json.load(file)
    faults = list(differences(expected, read(bootstrap)))
    ends = {place: end for place, (_, end) in expected["offsets"].items()}
    faults += differences(ends, append(bootstrap, ends), "next offset")
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    COMMANDS = {"write": write, "read": save, "compare": compare, "pack": pack, "unpack": unpack}
    COMMANDS[sys.argv[1]](*sys.argv[2:])
