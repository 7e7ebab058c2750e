"""The balancer's reasons with real processes: traffic, lanes, disks, sizes, racks, and a secured cluster."""

import contextlib
import re
import threading
import time
import urllib.request
from collections import Counter

import confluent_kafka
import pytest

from clusters import Cluster, http
from harness import AUTHORIZER, PLAIN_ADMIN
from leaders import WITHOUT_DEMOTIONS
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, wait_for
from volumes import tmpfs

MIB = 1 << 20
QUICK = {
    "dmq.balancer.delay.ms": 200,
    "dmq.balancer.load.window.ms": 2000,
    # A broker whose disk was slow on a busy machine holds moves up until its probation ends.
    "dmq.broker.probation.ms": 1000,
    **WITHOUT_DEMOTIONS,
}


class Traffic:
    """An idempotent producer that writes numbered records to some partitions, and a consumer behind it.

    Both run during the `with` block. At its end each record must have been read once, and in order.
    """

    RECORD_BYTES = 20_000

    def __init__(self, cluster, partitions, bytes_per_second, login=None):
        """The rate is that of each partition."""
        common = {"bootstrap.servers": cluster.bootstrap, "log_level": 2, **(login or {})}
        self.producer = confluent_kafka.Producer({**common, "enable.idempotence": True})
        self.consumer = confluent_kafka.Consumer(
            {**common, "group.id": "unused", "enable.auto.commit": False}
        )
        self.consumer.assign([confluent_kafka.TopicPartition("events", one, 0) for one in partitions])
        self.rate = bytes_per_second / self.RECORD_BYTES
        self.sent = 0
        self.read = {partition: [] for partition in partitions}
        self.errors = []
        self.ending = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        self.thread.start()
        self.wait_for_progress()
        return self

    def __exit__(self, failure, *_):
        if not failure:
            self.wait_for_progress()
        self.ending.set()
        self.thread.join()
        with contextlib.closing(self.consumer):
            if not failure:
                self.check()

    def run(self):
        start, value = time.monotonic(), bytes(self.RECORD_BYTES)
        while not self.ending.is_set():
            while self.sent < (time.monotonic() - start) * self.rate and len(self.producer) < 1000:
                for partition in self.read:
                    self.producer.produce("events", value, str(self.sent), partition, on_delivery=self.note)
                self.sent += 1
            self.producer.poll(0)
            self.receive()

    def note(self, error, _):
        if error:
            self.errors.append(error)

    def receive(self):
        """Returns the least number of records that a partition has delivered so far."""
        for message in self.consumer.consume(1000, 0.02):
            if message.error():
                self.errors.append(message.error())
            else:
                self.read[message.partition()].append(int(message.key()))
        return min(map(len, self.read.values()))

    def wait_for_progress(self):
        sent = self.sent
        wait_for("new records", lambda: all(len(keys) > sent for keys in self.read.values()))

    def check(self):
        assert self.producer.flush(PATIENCE_SECONDS) == 0
        assert not self.errors
        wait_for("the last records", lambda: self.receive() >= self.sent)
        for partition, keys in self.read.items():
            assert keys == list(range(self.sent)), f"partition {partition} has lost or repeated records"
            ends = self.consumer.get_watermark_offsets(
                confluent_kafka.TopicPartition("events", partition), PATIENCE_SECONDS
            )
            assert ends == (0, self.sent)


def log_lines(system, text):
    logs = [file.read_text(errors="replace") for file in sorted(system.folder.glob("*-broker.log"))]
    return [line for log in logs for line in log.splitlines() if text in line]


def moves(system, reason):
    """The fields of the moves of the topic events that controllers have logged."""
    lines = log_lines(system, "balancer moves")
    found = [dict(re.findall(r"(\w+)=(\S+)", line)) for line in lines]
    return [move for move in found if move["reason"] == reason and move["partition"].startswith("events-")]


def replicas(cluster):
    return [partition["replicas"] for partition in cluster.partitions("events")]


def create_events(cluster, count, factor):
    cluster.dmq("topic", "create", "events", "--partitions", count, "--replicas", factor)
    wait_for(
        "the topic", lambda: [len(one["isr"]) for one in cluster.partitions("events")] == [factor] * count
    )


def wait_balanced(cluster):
    wait_for("the end of the moves", lambda: cluster.balance()["state"] == "balanced")


def write(cluster, partitions, mebibytes):
    """Writes so much to each of the partitions, in records of a quarter MiB."""
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    value = bytes(MIB // 4)
    for number in range(mebibytes * 4):
        for partition in partitions:
            producer.produce("events", value, str(number), partition)
        if number % 8 == 7:
            assert producer.flush(PATIENCE_SECONDS) == 0
    assert producer.flush(PATIENCE_SECONDS) == 0


def expect_written(cluster, partitions, mebibytes):
    """Reads what `write` has written."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "check.crcs": True}
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, **settings})
    consumer.assign([confluent_kafka.TopicPartition("events", one, 0) for one in partitions])
    read = {partition: [] for partition in partitions}

    def has_all():
        while messages := consumer.consume(100, 0.2):
            for message in messages:
                assert not message.error()
                read[message.partition()].append(int(message.key()))
        return all(len(keys) >= mebibytes * 4 for keys in read.values())

    with contextlib.closing(consumer):
        wait_for("all records", has_all)
    assert read == {partition: list(range(mebibytes * 4)) for partition in partitions}


@pytest.mark.seconds(10)
def test_leaders_move_away_from_a_broker_with_most_of_the_traffic(system):
    cluster = Cluster(system, QUICK)
    create_events(cluster, 9, 3)
    wait_balanced(cluster)
    before = replicas(cluster)
    busy = [number for number, brokers in enumerate(before) if brokers[0] == 1]
    assert len(busy) == 3

    def leaders():
        partitions = cluster.partitions("events")
        return sorted(partitions[number]["leader"] for number in busy)

    with Traffic(cluster, busy, MIB):
        wait_for("a busy leader on each broker", lambda: leaders() == [1, 2, 3])
        # The idle partitions even out the counts again.
        wait_for("even counts", lambda: set(Counter(one[0] for one in replicas(cluster)).values()) == {3})
        wait_balanced(cluster)
    assert {move["action"] for move in moves(system, "leader-traffic")} == {"leader"}
    assert [sorted(one) for one in replicas(cluster)] == [sorted(one) for one in before]


def lane_bytes(cluster, node):
    with urllib.request.urlopen(f"http://{cluster.addresses[node]}/metrics", timeout=60) as answer:
        return [int(size) for size in re.findall(r"(?m)^dmq_log_bytes\{.*\} (\d+)", answer.read().decode())]


# A leader's lane has the producer, the consumer and each follower. It needs over 4 MiB/s for each partition.
@pytest.mark.parametrize(("nodes", "rate"), [(1, 4 * MIB), (3, 2 * MIB)], ids=["alone", "replicated"])
@pytest.mark.seconds(10)
def test_two_busy_partitions_on_one_lane_are_separated_while_they_serve(system, nodes, rate):
    # Another leader would be the cheaper remedy.
    settings = {"dmq.lanes": 2, "auto.leader.rebalance.enable": "false"}
    cluster = Cluster(system, QUICK | settings, nodes)
    create_events(cluster, 12, nodes)
    # The partitions of a topic alternate between the lanes.
    busy = [number for number, brokers in enumerate(replicas(cluster)) if brokers[0] == 1 and number % 2][:2]
    assert len(busy) == 2
    with Traffic(cluster, busy, rate):
        wait_for("records on both lanes", lambda: min(lane_bytes(cluster, 1)) > MIB)
        wait_balanced(cluster)
    (move,) = [move for move in moves(system, "lane-traffic") if move["broker"] == "1"]
    assert move["partition"] in [f"events-{number}" for number in busy]
    assert not log_lines(system, "balancer move postponed")


@pytest.mark.seconds(10)
def test_replicas_leave_a_log_directory_that_fills_up(system):
    with tmpfs(system, 64) as small, tmpfs(system, 256) as large:
        settings = {
            "metadata.log.dir": system.new_path("metadata"),
            "dmq.disk.reserve.bytes": MIB,
            "dmq.segment.preallocate": "false",
            "log.segment.delete.delay.ms": 100,
        }

        class TwoDisks(Cluster):
            def data(self, node):
                return f"{small}/data,{large}/data"

        cluster = TwoDisks(system, {**QUICK, **settings}, voters=1)
        create_events(cluster, 8, 1)

        def residents(disk):
            folders = (re.fullmatch(r"events-(\d+)", one.name) for one in (disk / "data").iterdir())
            return sorted(int(found[1]) for found in folders if found)

        cluster.dmq("broker", "move-logs", 1, "--topic", "events", "--to", small / "data")
        wait_for("all replicas on the small disk", lambda: len(residents(small)) == 8)
        write(cluster, range(1, 8), 6)
        wait_balanced(cluster)
        assert not moves(system, "disk-space"), "the disk is two thirds full"

        with Traffic(cluster, [0], 2 * MIB):
            wait_for("a replica on the large disk", lambda: residents(large))
        wait_balanced(cluster)
        assert {move["action"] for move in moves(system, "disk-space")} == {"directory"}
        assert len(residents(small)) >= 4, "more has moved than was needed"
        assert sorted(residents(small) + residents(large)) == list(range(8))
        expect_written(cluster, range(1, 8), 6)


@pytest.mark.release
@pytest.mark.seconds(30)
def test_sizes_are_evened_out_only_on_request(system):
    cluster = Cluster(system, QUICK, voters=1)
    cluster.start(2)
    create_events(cluster, 8, 1)
    wait_balanced(cluster)
    before = replicas(cluster)
    large = [number for number, brokers in enumerate(before) if brokers == [1]]
    assert len(large) == 4
    # Brokers within 256 MiB of the mean count as even.
    write(cluster, large, 140)

    def planned():
        return [move["reason"] for move in cluster.balance("--load", "--dry-run")["moves"]]

    wait_for("a plan for sizes", lambda: "replica-size" in planned() and "replica-traffic" not in planned())
    assert "--load" in cluster.dmq("cluster", "balance")
    assert "balanced: " in cluster.dmq("cluster", "balance", "--start", "--wait")
    assert replicas(cluster) == before

    assert "balanced: " in cluster.dmq("cluster", "balance", "--start", "--load", "--wait")
    after = replicas(cluster)
    assert sorted(after[number] for number in large) == [[1], [1], [2], [2]]
    assert len(moves(system, "replica-size")) == 2
    assert sorted(after) == sorted(before), "the counts are uneven"
    expect_written(cluster, large, 140)


class RackedCluster(Cluster):
    """Brokers 1 and 2 are in one rack, the others in a second."""

    def settings_of(self, node):
        return {**super().settings_of(node), "broker.rack": "east" if node <= 2 else "west"}


@pytest.mark.seconds(10)
def test_partitions_spread_to_a_second_rack(system):
    # With the default, the partitions would get a third replica on the third broker.
    cluster = RackedCluster(system, {**QUICK, "default.replication.factor": 2}, voters=1)
    cluster.start(2)
    create_events(cluster, 6, 2)
    with Traffic(cluster, range(6), 50_000):
        cluster.start(3)
        wait_for("both racks", lambda: all(len(one) == 2 and 3 in one for one in replicas(cluster)))
        wait_balanced(cluster)
    assert Counter(broker for one in replicas(cluster) for broker in one) == {1: 3, 2: 3, 3: 6}
    assert len(moves(system, "rack-spread")) == 6


LOGIN = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.username": "admin",
    "sasl.password": "secret",
}


class SecuredCluster(Cluster):
    """Has an authorizer, and a listener NODES with certificates or SCRAM. Clients log in as admin."""

    def __init__(self, system, protocol):
        self.inner = {node: f"127.0.0.1:{free_port()}" for node in range(1, 5)}
        settings = {
            **QUICK,
            **AUTHORIZER,
            **PLAIN_ADMIN,
            "listener.security.protocol.map": f"NODES:{protocol},CLIENTS:SASL_PLAINTEXT",
            "inter.broker.listener.name": "NODES",
            "listener.name.clients.sasl.enabled.mechanisms": "PLAIN",
            "super.users": "User:admin;User:node;User:CN=127.0.0.1",
        }
        self.has_passwords = protocol != "SSL"
        if self.has_passwords:
            settings["listener.name.nodes.scram-sha-256.sasl.jaas.config"] = (
                "org.apache.kafka.common.security.scram.ScramLoginModule required "
                'username="node" password="secret";'
            )
        else:
            folder = system.new_path("certificates")
            made = system.run(system.dmq, "tls", "make-test-certificates", folder, "--host", "127.0.0.1")
            assert made.status == 0
            settings |= {
                "ssl.keystore.type": "PEM",
                "ssl.keystore.location": folder / "node.pem",
                "ssl.truststore.location": folder / "ca.pem",
                "listener.name.nodes.ssl.client.auth": "required",
            }
        super().__init__(system, settings)

    def settings_of(self, node):
        own = {"node.id": node, "listeners": f"NODES://{self.inner[node]},CLIENTS://{self.addresses[node]}"}
        if node in self.founders:
            own["controller.quorum.voters"] = ",".join(f"{one}@{self.inner[one]}" for one in self.founders)
        else:
            own["controller.quorum.bootstrap.servers"] = self.inner[1]
        return {**self.settings, **own}

    def start(self, *nodes, waits=True):
        for node in nodes:
            if self.has_passwords and node in self.founders:
                self.format(node)
        super().start(*nodes, waits=waits)

    def format(self, node):
        file = self.system.new_path("server.properties")
        settings = {**self.settings_of(node), "log.dirs": self.data(node)}
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        options = ["--config", file, "--add-scram", "SCRAM-SHA-256=[name=node,password=secret]"]
        assert self.system.run(self.system.dmq, "cluster", "format", *options).status == 0

    def http(self, node, path, body=None):
        return http(self.addresses[node], path, body, "admin")

    def dmq(self, *words, status=0):
        login = [word for key, value in LOGIN.items() for word in ("-X", f"{key}={value}")]
        return super().dmq(*words, *login, status=status)


@pytest.mark.parametrize("protocol", ["SSL", "SASL_PLAINTEXT"])
@pytest.mark.seconds(10)
def test_a_new_broker_is_filled_where_nodes_authenticate_each_other(system, protocol):
    cluster = SecuredCluster(system, protocol)
    create_events(cluster, 8, 3)
    with Traffic(cluster, range(8), 50_000, LOGIN):
        cluster.start(4)
        wait_for("the share of broker 4", lambda: sum(4 in one for one in replicas(cluster)) == 6)
        wait_balanced(cluster)
        # Each node forwards the question to the controller, which has the load reports of all.
        for node in cluster.running:

            def has_all_reports(node=node):
                brokers = cluster.http(node, "/api/v1/balance")[1].get("brokers", [])
                return [one["bytes"] > 0 for one in brokers] == [True] * 4

            wait_for("the sizes of all brokers", has_all_reports)
    assert len(moves(system, "new-broker")) == 6
    assert not log_lines(system, "AUTHORIZATION_FAILED")


@pytest.mark.seconds(10)
def test_an_excluded_topic_stays_where_it_is_until_it_is_included_again(system):
    cluster = Cluster(system, QUICK)
    create_events(cluster, 8, 3)
    cluster.dmq("config", "set", "--topic", "events", "dmq.balancer.exclude=true")
    cluster.dmq("topic", "create", "others", "--partitions", 8, "--replicas", 3)
    before = replicas(cluster)
    cluster.start(4)
    wait_for("the other topic", lambda: any(4 in one["replicas"] for one in cluster.partitions("others")))
    wait_for("the end of the moves", lambda: cluster.balance()["state"] != "moving")
    assert replicas(cluster) == before
    cluster.dmq("config", "set", "--topic", "events", "dmq.balancer.exclude=false")
    wait_for("the topic", lambda: any(4 in one for one in replicas(cluster)))
