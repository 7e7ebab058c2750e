"""Kafka and the last release open what this build has stored, and join the clusters that it has founded."""

import contextlib
import re
import shutil
import signal
import struct
import time
from datetime import timedelta

import crc32c
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import SMALL_NODES, WITHOUT_BALANCER
from harness import Broker
from journal_loads import SETTINGS, Load, discard_unsynced, expect_each_record_once, use_journal
from kafka_installation import CLUSTER_ID, KafkaInstallation
from numbered_producers import LIBRDKAFKA, read_numbers, repeat
from scripts.group_offsets import commit_offsets, fetch_offsets
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually, wait_for
from single_requests import ask

pytestmark = [
    pytest.mark.release,
    pytest.mark.seconds(60),
    pytest.mark.parametrize("end", [signal.SIGTERM, signal.SIGKILL], ids=["stopped", "killed"]),
]

PROTOCOLS = ("classic", "consumer")
IN_FLIGHT = 5
COMPLAINT = re.compile(r" (ERROR|FATAL) |level=error|Failed to load producer snapshot|[Cc]orrupt")
# Kafka 4.3 logs this for each member that is stored without its new optional field, and uses a default.
HARMLESS = "Size of assignment epochs 0"


@pytest.fixture(
    params=[
        pytest.param("earlier", marks=pytest.mark.earlier),
        pytest.param("kafka", marks=pytest.mark.kafka),
    ]
)
def other(request):
    """The name of the other broker's option, and its value."""
    return request.param, request.config.getoption(request.param) or pytest.skip(f"needs --{request.param}")


@pytest.fixture
def start_other(system, other, monkeypatch):
    """Starts a node of the other broker, and returns its process."""
    monkeypatch.setenv("DMQ_CLUSTER_ID", CLUSTER_ID)
    name, path = other

    def start(settings, data):
        if name == "kafka":
            return KafkaInstallation(system, path).start_node({**settings, "log.dirs": data})
        options = [f"--set={key}={value}" for key, value in (system.lane_settings | settings).items()]
        return Broker(
            *system.start("broker", path.absolute(), "server", "--data-dir", data, *options)
        ).process

    return start


def settings_of(node, roles, controller, replicas, address=None):
    listeners = [f"PLAINTEXT://{address}"] if address else []
    return {
        **SMALL_NODES,
        **WITHOUT_BALANCER,
        "node.id": node,
        "process.roles": roles,
        "listeners": ",".join(listeners + [f"CONTROLLER://{controller}"] * ("controller" in roles)),
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{controller}",
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": 1,
        "min.insync.replicas": 1,
        "auto.leader.rebalance.enable": "false",
    }


def finish(process, end=signal.SIGTERM):
    process.send_signal(end)
    process.wait(PATIENCE_SECONDS)


class Clients:
    """An idempotent producer, a transactional one and two groups, on the only partition of `events`."""

    def __init__(self, addresses, replicas, other):
        # After an orderly stop, Kafka remembers only a producer's last batch.
        self.remembered_batches = 1 if other == "kafka" else IN_FLIGHT
        self.servers = ",".join(addresses)
        self.settings = {"bootstrap.servers": self.servers, "log_level": 0, **LIBRDKAFKA}
        self.admin = AdminClient(self.settings)
        self.admin.create_topics([NewTopic("events", 1, replica_assignment=[replicas])])["events"].result()
        self.transactions = Producer(
            {**self.settings, "transactional.id": "t", "transaction.timeout.ms": 600_000}
        )
        repeat(self.transactions.init_transactions)
        request = {"transactional_id": None, "transaction_timeout": timedelta(minutes=1)}
        self.producer_id = eventually(
            lambda: (answer := ask(addresses[0], "init_producer_id", 1, **request)).error_code == 0 and answer
        ).producer_id
        self.sequence, self.count, self.committed = 0, 0, []

    def send(self, address, sequence):
        """Sends one batch of the idempotent producer, and returns its offset."""
        value, now = b"idempotent %d" % sequence, int(time.time() * 1000)
        record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + b"\0"
        checked = struct.pack(">hiqqqhiiB", 0, 0, now, now, self.producer_id, 0, sequence, 1, 2 * len(record))
        checked += record
        batch = struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c.crc32c(checked)) + checked
        topics = [{"name": "events", "partition_data": [{"index": 0, "records": batch}]}]

        def attempt():
            answer = ask(address, "produce", 9, acks=-1, timeout=timedelta(minutes=1), topic_data=topics)
            (partition,) = answer.responses[0].partition_responses
            assert partition.error_code == 0 or partition.error_code.retriable, partition
            return partition.error_code == 0 and partition

        return eventually(attempt).base_offset

    def begin_transaction(self):
        self.transactions.begin_transaction()
        self.count += 1
        self.transactions.produce("events", f"transactional {self.count}")
        assert self.transactions.flush(PATIENCE_SECONDS) == 0

    def commit_transaction(self):
        repeat(self.transactions.commit_transaction)
        self.committed.append(self.count)

    def consumer(self, protocol):
        own = {"group.id": protocol, "group.protocol": protocol, "enable.auto.commit": False}
        return contextlib.closing(Consumer({**self.settings, **own}))

    def write(self, leader):
        """Leaves a committed, an aborted and an open transaction, and as many batches as can be in flight."""
        self.begin_transaction()
        self.commit_transaction()
        self.begin_transaction()
        repeat(self.transactions.abort_transaction)
        self.begin_transaction()
        for _ in range(IN_FLIGHT):
            self.last_offset = self.send(leader, self.sequence)
            self.sequence += 1
        for protocol in PROTOCOLS:
            with self.consumer(protocol) as member:
                member.subscribe(["events"])
                wait_for("the assignment", lambda: (member.poll(0.1), member.assignment())[1])
                commit_offsets(member, [TopicPartition("events", 0, self.last_offset)])

    def check(self, leader):
        for age in range(self.remembered_batches):
            assert self.send(leader, self.sequence - 1 - age) == self.last_offset - age
        for protocol in PROTOCOLS:
            with self.consumer(protocol) as consumer:
                assert fetch_offsets(consumer, [TopicPartition("events", 0)])[0].offset == self.last_offset
        open_end = read_numbers(leader, "events")["idempotent"][0]
        assert len(open_end) <= self.sequence - IN_FLIGHT, "the open transaction does not hold readers back"
        self.commit_transaction()
        eventually(lambda: self.count in read_numbers(leader, "events")["transactional"][0])
        expected = {"idempotent": {0: list(range(self.sequence))}, "transactional": {0: self.committed}}
        assert read_numbers(leader, "events") == expected

    def wait_in_sync(self, count):
        def is_in_sync():
            topics = self.admin.list_topics(timeout=PATIENCE_SECONDS).topics.values()
            return {len(one.isrs) for topic in topics for one in topic.partitions.values()} == {count}

        wait_for("all replicas", is_in_sync, pause=0.5)


def complaints(system):
    logs = [*system.folder.glob("*-broker.log"), *system.folder.glob("*-kafka.log")]
    lines = [line for log in logs for line in log.read_text().splitlines()]
    return [line for line in lines if COMPLAINT.search(line) and HARMLESS not in line]


def test_producers_transactions_and_groups_continue_on_the_other_broker_and_back(
    system, other, start_other, end
):
    address, controller = (f"127.0.0.1:{free_port()}" for _ in range(2))
    settings, data = settings_of(1, "broker,controller", controller, 1, address), system.new_path("data")
    node = system.broker(settings, data).process
    clients = Clients([address], [1], other[0])
    clients.write(address)
    finish(node, end)
    if end == signal.SIGKILL and other[0] == "kafka":
        # Kafka cannot read journals, so the manual asks for this step.
        assert system.broker(settings, data).stop() == 0

    node = start_other(settings, data)
    clients.check(address)
    clients.write(address)
    finish(node, end)

    system.broker(settings, data)
    clients.check(address)
    clients.write(address)
    system.expect_no_damage(address)
    assert complaints(system) == []


def test_the_other_broker_joins_follows_and_leads(system, other, start_other, end):
    controller, own, foreign = (f"127.0.0.1:{free_port()}" for _ in range(3))
    own_data, foreign_data = system.new_path("data"), system.new_path("data")
    starts = {
        own: lambda: system.broker(settings_of(2, "broker", controller, 2, own), own_data).process,
        foreign: lambda: start_other(settings_of(3, "broker", controller, 2, foreign), foreign_data),
    }
    system.broker(settings_of(1, "controller", controller, 2))
    nodes = {address: start() for address, start in starts.items()}
    eventually(lambda: len(ask(own, "metadata", 1, topics=[]).brokers) == 2)
    clients = Clients([own, foreign], [2, 3], other[0])
    for leader, successor in (own, foreign), (foreign, own):
        clients.write(leader)
        clients.wait_in_sync(2)
        finish(nodes[leader], end)
        clients.check(successor)
        nodes[leader] = starts[leader]()
        clients.wait_in_sync(2)


@pytest.mark.earlier
def test_the_last_release_needs_the_journal_volume_only_after_a_crash(system, request, end):
    earlier = request.config.getoption("earlier") or pytest.skip("needs --earlier")
    data, folder = system.new_path("data"), system.new_path("journals")
    broker = system.broker({**SETTINGS, "dmq.journal.dir": folder}, data)
    with Load(broker, partitions=20) as load:
        use_journal(load, data, 3000)
        finish(broker.process, end)
    if end == signal.SIGKILL:
        discard_unsynced(data)
    else:
        shutil.rmtree(folder)
    command = [earlier.absolute(), "server", "--listen", "127.0.0.1:0", "--data-dir", data]
    expect_each_record_once(Broker(*system.start("broker", *command)), load)
