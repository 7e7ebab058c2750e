"""Mirrors between real brokers, with librdkafka as the client."""

import contextlib
import json
import shutil
import socket
import socketserver
import struct
import subprocess
import threading
import time
import urllib.request

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from harness import AUTHORIZER, BROKER_SECONDS, PLAIN_ADMIN, ROOT
from scripts.ports import free_port

QUICK = {
    "dmq.mirror.metadata.interval.ms": 200,
    "dmq.mirror.offsets.interval.ms": 100,
    "dmq.mirror.promotion.quiet.ms": 200,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.backoff.ms": 100,
    "auto.create.topics.enable": "false",
}
# The newest versions of Kafka 2.1 by API key, for all requests of a mirror.
KAFKA_2_1 = {1: 10, 2: 4, 3: 7, 9: 5, 16: 2, 17: 1, 18: 2, 29: 1, 32: 2, 36: 0}


def wait_for(condition):
    deadline = time.monotonic() + BROKER_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    return result


class Site:
    """A cluster of one broker, which keeps its address when it starts again."""

    def __init__(self, system, settings=None, second_listener=None):
        self.system, self.data = system, system.new_path("data")
        self.address = f"127.0.0.1:{free_port()}"
        self.settings = {**QUICK, "listeners": f"PLAINTEXT://{self.address}", **(settings or {})}
        if second_listener:
            protocol, port, advertised = second_listener
            both = f"PLAINTEXT://{self.address},CLIENTS://127.0.0.1:"
            self.settings |= {
                "listeners": f"{both}{port}",
                "advertised.listeners": f"{both}{advertised}",
                "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CLIENTS:{protocol}",
            }
        self.client = {"bootstrap.servers": self.address, "log_level": 0}
        self.start()

    def start(self):
        self.broker = self.system.broker(self.settings, self.data)
        self.admin = AdminClient(self.client)

    def dmq(self, words, status=0):
        command = [self.system.dmq, *words.split(), "-b", self.address]
        done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=self.system.folder)
        print("$ dmq", words, "\n" + done.stdout + done.stderr)
        assert done.returncode == status
        return done.stdout + done.stderr

    def get(self, path):
        with urllib.request.urlopen(f"http://{self.address}{path}") as response:
            return response.read().decode()

    def status(self):
        return json.loads(self.get("/api/v1/mirrors?name=m&partitions=true"))["mirrors"][0]

    def field(self, name, topic="t"):
        return [p[name] for one in self.status()["topics"] if one["name"] == topic for p in one["partitions"]]

    def create(self, topic="t", config=None):
        self.admin.create_topics([NewTopic(topic, 1, config=config or {})])[topic].result()

    def producer(self, more=None):
        return Producer({**self.client, "enable.idempotence": True, **(more or {})})

    def write(self, values, topic="t", producer=None, key=None):
        """Returns the offsets, or the error codes."""
        producer, results = self.producer() if producer is None else producer, []

        def note(error, message):
            results.append(error.code() if error else message.offset())

        for value in values:
            producer.produce(topic, value, key, partition=0, on_delivery=note)
        producer.list_topics(topic)
        assert producer.flush(BROKER_SECONDS) == 0
        return results

    def transaction(self, values):
        producer = self.producer({"transactional.id": values, "compression.type": "zstd"})
        producer.list_topics()
        producer.init_transactions(BROKER_SECONDS)
        producer.begin_transaction()
        self.write(values, producer=producer)
        return producer

    def consumer(self, group):
        more = {"enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        return Consumer({**self.client, **more, "group.id": group, "auto.offset.reset": "earliest"})

    def read(self, topic="t", group="nobody"):
        with contextlib.closing(self.consumer(group)) as consumer:
            consumer.list_topics(topic)
            consumer.assign([TopicPartition(topic, 0)])
            found = []
            while not (message := consumer.poll(BROKER_SECONDS)).error():
                found.append((message.offset(), message.value().decode(), message.timestamp()))
            return found

    def text(self, **where):
        return "".join(value for _, value, _ in self.read(**where))

    def commit(self, offset, group="g"):
        with contextlib.closing(self.consumer(group)) as consumer:
            consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False)

    def committed(self, group="g"):
        with contextlib.closing(self.consumer(group)) as consumer:
            return consumer.committed([TopicPartition("t", 0)])[0].offset


def mirrored(system):
    east, west = Site(system), Site(system)
    east.create()
    west.dmq(f"mirror create m --source {east.address} --topic t*")
    return east, west


@pytest.mark.seconds(10)
def test_promote_reverse_and_promote_again_keep_the_offsets(system):
    east, west = mirrored(system)
    east.write("abc")
    east.transaction("no").abort_transaction()
    unfinished = east.transaction("de")
    east.commit(2)
    wait_for(lambda: west.field("endOffset") == [8] and west.committed() == 2)
    assert west.write("x") == [KafkaError.POLICY_VIOLATION]
    west.transaction("x").abort_transaction()
    assert 'dmq_mirror_lag_records{mirror="m",topic="t"} 0' in west.get("/metrics")
    assert "would become writable" in west.dmq("mirror promote m --dry-run")
    assert "promote it first" in west.dmq("mirror delete m", status=1)
    assert "the brokers go on" in west.dmq("mirror promote m --wait 1ms", status=1)
    wait_for(lambda: "a transaction is open" in str(west.status()["blockers"]))
    unfinished.commit_transaction()
    west.dmq("mirror promote m")
    assert west.read() == east.read()
    assert west.write("f") == [9]
    assert west.text(group="g") == "cdef"

    east.write(["forgotten"])
    assert "offsets 9 to 9 would be saved" in west.dmq("mirror reverse m --dry-run")
    west.dmq("mirror reverse m")
    west.dmq("mirror reverse m")
    assert b"forgotten" in (system.folder / f"dmq-cut-records/m-1/t-0/{9:020}.log").read_bytes()
    west.commit(9)
    east.dmq("mirror promote m")
    assert east.write("g") == [10]
    assert east.text(group="g") == "fg"
    assert "exists already" in west.dmq("mirror reverse m", status=1)
    east.dmq("mirror reverse m")
    west.dmq("mirror promote m")
    assert west.read() == east.read()
    assert "promoted" in west.dmq("mirror list")
    west.dmq("mirror delete m")
    assert west.write("h") == [11]


@pytest.mark.seconds(6)
def test_failover_aborts_transactions_and_keeps_equal_producer_ids_apart(system):
    east, west = Site(system), Site(system)
    # The first producer of each cluster has the ID 0, and its first batch the sequence 0.
    local = west.producer()
    west.create("own")
    west.write("x", "own", local)
    east.create()
    east.write("a")
    unfinished = east.transaction("no")
    east.commit(1000)
    west.dmq(f"mirror create m --source {east.address} --topic t")
    wait_for(lambda: west.field("endOffset") == [3] and west.committed() == 3)
    west.dmq("mirror pause m")
    east.write("lost", producer=unfinished)
    wait_for(lambda: west.status()["lagRecords"] == 4)
    east.broker.kill()
    assert "would be aborted in 1 partition" in west.dmq("mirror failover m --dry-run")
    assert "at least 4 records" in west.dmq("mirror failover m")
    west.broker.kill()
    west.start()
    assert west.write("b", producer=local) == [4]
    assert west.text() == "ab"
    east.start()
    assert "offsets 3 to 6 are saved" in west.dmq("mirror reverse m")
    east.dmq("mirror delete m --failover --dry-run")
    wait_for(lambda: east.text() == "ab")
    east.dmq("mirror delete m --failover")


@pytest.mark.seconds(6)
def test_partitions_settings_retention_and_compaction_follow(system):
    east, west = mirrored(system)
    producer = east.producer()
    east.write("ab", producer=producer)
    east.admin.create_partitions([NewPartitions("t", 2)])["t"].result()
    east.dmq("config set --topic t retention.ms=123456789")
    wait_for(lambda: west.field("endOffset") == [2, 0])
    wait_for(lambda: "123456789" in west.get("/api/v1/metadata/topics/t"))
    assert "mirrored" in str(west.admin.create_partitions([NewPartitions("t", 3)])["t"].exception())
    assert "cannot be tiered" in west.dmq("config set --topic t remote.storage.enable=true", status=1)
    west.dmq("mirror pause m")
    east.write("cd", producer=producer)
    east.write("efg", producer=producer)
    for deletion in east.admin.delete_records([TopicPartition("t", 0, 5)]).values():
        deletion.result()
    east.create("table", {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0})
    for value in "1234":
        east.write(value, "table", producer, key="k")
        time.sleep(0.01)
    wait_for(lambda: east.text(topic="table") == "34")
    west.dmq("mirror resume m")
    wait_for(lambda: west.text() == "fg")
    west.dmq("mirror promote m")
    assert [west.read(topic) for topic in ("t", "table")] == [east.read(topic) for topic in ("t", "table")]


@pytest.mark.seconds(5)
def test_a_diverged_or_recreated_source_stops_the_partition(system):
    east, west = mirrored(system)
    east.create("t2")
    east.write("a")
    east.broker.stop()
    earlier = shutil.copytree(east.data, system.new_path("data"))
    east.start()
    east.write("b")
    wait_for(lambda: west.field("endOffset") == [2] and west.field("endOffset", "t2") == [0])
    # What an unclean election does: a replica without the last record leads.
    east.broker.kill()
    east.data = earlier
    east.start()
    east.write("XY")
    east.admin.delete_topics(["t2"])["t2"].result()
    east.create("t2")
    east.write("new", "t2")
    wait_for(lambda: west.field("state") + west.field("state", "t2") == ["stopped"] * 2)
    health = west.dmq("cluster health", status=1)
    assert "has diverged" in health
    assert "created again" in health
    assert "has diverged" in west.dmq("mirror describe m --partitions")
    assert west.text() == "ab"
    west.admin.delete_topics(["t2"])["t2"].result()
    wait_for(lambda: west.field("endOffset", "t2") == [3])
    west.dmq("mirror promote m --topic t2")
    west.dmq("mirror failover m")
    assert "offsets 1 to 2 are saved" in west.dmq("mirror reverse m")
    wait_for(lambda: east.text() == "ab")


def test_tls_sasl_acls_and_the_throttle(system):
    stores, port = ROOT / "SystemTests/keystores", free_port()
    guarded = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin"}
    keys = {
        "ssl.keystore.location": stores / "node.p12",
        "ssl.keystore.password": "store-secret",
        "ssl.key.password": "key-secret",
        "sasl.enabled.mechanisms": "PLAIN",
    }
    east, west = Site(system, guarded | keys | PLAIN_ADMIN, ("SASL_SSL", port, port)), Site(system, guarded)
    east.create()
    west.create("own")
    east.dmq("acl add alice read topic:*")
    east.dmq("acl add bob read topic:other")
    east.write(["x" * 10_000] * 5, producer=east.producer({"batch.num.messages": 1}))
    (system.folder / "east").write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={stores}/root.pem\n"
        "sasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=secret\n"
    )
    create = f"mirror create m --source 127.0.0.1:{port} --source-config east --topic t --throttle 10"
    assert "refuses to authenticate" in west.dmq(f"{create} --source-property sasl.password=no", status=1)
    assert "this cluster itself" in west.dmq(f"mirror create m --source {west.address} --topic t", status=1)
    west.dmq(create)
    wait_for(lambda: "alice" in west.dmq("acl list"))
    assert json.loads(west.dmq("acl list --json"))["resource"] == "topic:t"
    east.dmq("acl remove alice read topic:*")
    wait_for(lambda: "alice" not in west.dmq("acl list"))
    wait_for(lambda: west.status()["lagRecords"] == 4 and west.status()["lagMs"] > 1000)
    west.dmq("mirror alter m --throttle 0")
    wait_for(lambda: west.field("endOffset") == [5])
    assert "secret" not in west.dmq("mirror describe m --json") + str(system.logs())


class OldBroker(socketserver.StreamRequestHandler):
    """Answers ApiVersions as Kafka 2.1 does, and passes other requests on."""

    def handle(self):
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self.server.port)) as broker,
        ):
            responses = broker.makefile("rb")
            while request := self.rfile.read(int.from_bytes(self.rfile.read(4))):
                key, version = struct.unpack(">hh", request[:4])
                if key != 18:
                    self.server.seen.add((key, version))
                    broker.sendall(len(request).to_bytes(4) + request)
                    response = responses.read(int.from_bytes(responses.read(4)))
                elif version > KAFKA_2_1[key]:
                    response = request[4:8] + struct.pack(">hi", 35, 0)
                else:
                    table = b"".join(struct.pack(">hhh", api, 0, last) for api, last in KAFKA_2_1.items())
                    response = request[4:8] + struct.pack(">hi", 0, len(KAFKA_2_1)) + table
                    response += bytes(4 if version else 0)
                self.wfile.write(len(response).to_bytes(4) + response)


def test_a_source_with_the_request_versions_of_kafka_2_1(system):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), OldBroker) as old:
        old.daemon_threads, old.port, old.seen = True, free_port(), set()
        threading.Thread(target=old.serve_forever, daemon=True).start()
        east, west = Site(system, None, ("PLAINTEXT", old.port, old.server_address[1])), Site(system)
        east.create()
        east.transaction("abc").commit_transaction()
        east.commit(1)
        west.dmq(f"mirror create m --source 127.0.0.1:{old.server_address[1]} --topic t")
        west.dmq("mirror promote m")
        old.shutdown()
    assert west.text(group="g") == "bc"
    assert old.seen == {(key, KAFKA_2_1[key]) for key in (1, 2, 3, 9, 16, 29, 32)}
