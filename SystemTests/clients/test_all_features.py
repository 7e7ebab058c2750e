"""All features together, with TLS, ACLs and librdkafka, while an operator changes the cluster."""

import contextlib
import glob
import itertools
import json
import os
import re
import ssl
import threading
import time
import urllib.error
import urllib.request
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from statistics import median

import pytest
from confluent_kafka import AcknowledgeType, Consumer, KafkaException, Producer, ShareConsumer

from clusters import Cluster
from harness import AUTHORIZER
from scripts.waiting import PATIENCE_SECONDS, wait_for

SECONDS = float(os.environ.get("DMQ_ENDURANCE_SECONDS", "1"))
# Memory follows the number of segments and the size of moved replicas, so the stored data must level off too.
RETENTION_SECONDS = 300
EXPIRING_TOPICS = ["events", "jobs", "dlq.jobs"]
# Time-outs are the defaults. Segments are small, so that tiering and compaction have work within minutes.
SETTINGS = {
    **AUTHORIZER,
    "super.users": "User:CN=localhost",
    "ssl.client.auth": "required",
    "auto.create.topics.enable": "false",
    "dmq.lanes": 2,
    "log.roll.ms": 30_000,
    "log.retention.check.interval.ms": 10_000,
    "share.coordinator.state.topic.num.partitions": 4,
}


class SecuredCluster(Cluster):
    """The operator has the nodes' certificate. Applications have the client's, and so need their ACLs."""

    def __init__(self, system, certificates, settings, voters):
        self.folder, self.certificates = system.new_path("nodes"), certificates
        self.seen = defaultdict(dict)
        self.context = ssl.create_default_context(cafile=certificates / "ca.pem")
        self.context.load_cert_chain(certificates / "node.pem")
        stores = {
            "ssl.keystore.location": certificates / "node.pem",
            "ssl.truststore.location": certificates / "ca.pem",
        }
        super().__init__(system, SETTINGS | stores | settings, voters)

    def data(self, node):
        return self.folder / str(node)

    def settings_of(self, node):
        return super().settings_of(node) | {"listeners": f"SSL://{self.addresses[node]}"}

    def http(self, node, path, body=None):
        data = body and json.dumps(body).encode()
        try:
            with urllib.request.urlopen(
                f"https://{self.addresses[node]}{path}", data, context=self.context
            ) as answer:
                return answer.status, json.load(answer)
        except OSError:
            return None, {}

    def do(self, line):
        return self.dmq(*line.split(), "--timeout", "100s")

    def client(self, **settings):
        lines = (self.certificates / "librdkafka.properties").read_text().splitlines()
        own = dict(line.split("=", 1) for line in lines if "=" in line and line[0] != "#")
        more = {name.replace("_", "."): value for name, value in settings.items()}
        return {**own, **more, "bootstrap.servers": self.bootstrap, "log_level": 0}

    def note(self, record):
        """Remembers a record's number and time, which must never change. Returns its place."""
        place, content = (record.partition(), record.offset()), (int(record.value()), record.timestamp()[1])
        assert self.seen[record.topic()].setdefault(place, content) == content
        return place

    def watch(self, stops):
        """Sees the records before retention deletes them."""
        settings = self.client(
            group_id=f"watch-{self.folder.name}",
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            topic_metadata_refresh_interval_ms=10_000,
        )
        with Consumer(settings) as consumer:
            consumer.subscribe(EXPIRING_TOPICS)
            while not stops.is_set():
                for record in consumer.consume(1000, 0.5):
                    record.error() or self.note(record)

    def numbers(self, topic):
        """The numbers of all committed records. Those that have not expired must still be there."""
        settings = self.client(
            group_id=f"check-{time.time()}", auto_offset_reset="earliest", enable_partition_eof=True
        )
        found, ended, count = set(), set(), len(self.partitions(topic))
        with Consumer(settings) as consumer:
            consumer.subscribe([topic])
            while len(ended) < count:
                record = consumer.poll(PATIENCE_SECONDS)
                ended.add(record.partition()) if record.error() else found.add(self.note(record))
        seen, expired = self.seen[topic], 1000 * (time.time() - RETENTION_SECONDS)
        assert {place for place, (_, timestamp) in seen.items() if timestamp > expired} <= found
        return sorted(number for number, _ in seen.values())

    def repeats(self, topic):
        """The numbers that were seen more than once, with the partitions and offsets."""
        places = defaultdict(list)
        for place, (number, _) in self.seen[topic].items():
            places[number].append(place)
        return {number: each for number, each in places.items() if len(each) > 1}

    def usage(self):
        """Of node 1, which runs all the time: MiB of memory, open files, and MiB in internal topics."""
        process = Path(f"/proc/{self.running[1].pid}")
        memory = int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1])
        stored = 0
        # Path.glob fails if a node deletes a replica meanwhile.
        for file in map(Path, glob.glob(f"{self.folder}/*/__*/*.log")):
            with contextlib.suppress(FileNotFoundError):
                stored += 0 if "metadata" in file.parent.name else file.stat().st_size
        return round(memory / 1024, 1), len(os.listdir(process / "fd")), stored >> 20


class Applications:
    """Each method is a client that runs until it is stopped. Every hundredth job fails for good."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.stops_writing, self.stops_reading = threading.Event(), threading.Event()
        self.written = {"events": [], "jobs": []}
        self.committed, self.consumed, self.worked = [], set(), set()

    def produce(self, topic, burst):
        producer = Producer(
            self.cluster.client(enable_idempotence=True, topic_metadata_refresh_interval_ms=10_000)
        )
        errors, numbers = [], self.written[topic]
        while not self.stops_writing.wait(0.2):
            for number in range(len(numbers), len(numbers) + burst):
                numbers.append(number)
                producer.produce(
                    topic,
                    f"{number:<200}",
                    str(number),
                    on_delivery=lambda error, _: error and errors.append(error),
                )
            producer.poll(0)
        assert (producer.flush(PATIENCE_SECONDS), errors) == (0, [])

    def transact(self):
        producer, numbers = Producer(self.cluster.client(transactional_id="writer")), itertools.count()
        producer.init_transactions()
        while not self.stops_writing.wait(0.3):
            number = next(numbers)
            producer.begin_transaction()
            producer.produce("state", str(number), str(number % 101))
            producer.flush()
            try:
                if number % 5:
                    producer.commit_transaction()
                    self.committed.append(number)
                    continue
            except KafkaException as error:
                assert error.args[0].txn_requires_abort(), error
            producer.abort_transaction()

    def consume(self):
        settings = self.cluster.client(
            group_id="readers", group_protocol="consumer", auto_offset_reset="earliest"
        )
        with Consumer(settings) as consumer:
            consumer.subscribe(["events"])
            while not self.stops_reading.is_set():
                self.consumed.update(
                    int(one.value()) for one in consumer.consume(1000, 0.5) if not one.error()
                )

    def work(self):
        with ShareConsumer(
            self.cluster.client(group_id="jobs", share_acknowledgement_mode="explicit")
        ) as consumer:
            consumer.subscribe(["jobs"])
            while not self.stops_reading.is_set():
                for job in consumer.poll(0.5):
                    self.worked.add(number := int(job.value()))
                    consumer.acknowledge(
                        job, AcknowledgeType.ACCEPT if number % 100 else AcknowledgeType.RELEASE
                    )

    def check(self, cluster):
        for topic, numbers in self.written.items():
            assert cluster.numbers(topic) == numbers, (topic, cluster.repeats(topic))
        newest = {number % 101: number for number in self.committed}
        assert set(newest.values()) <= set(cluster.numbers("state")) <= set(self.committed)
        assert set(self.written["jobs"][::100]) <= set(cluster.numbers("dlq.jobs"))


class Operator:
    """Actions that give records up or stop producers are done to the queues tasks and orders."""

    def __init__(self, east, west, properties):
        self.east, self.west, self.properties = east, west, properties
        self.numbers = itertools.count()

    def send(self, cluster, topic):
        values = {f"task-{next(self.numbers)}" for _ in range(5)}
        path, body = (
            f"/api/v1/storage/topics/{topic}/partitions/0",
            {"records": [{"value": one} for one in values]},
        )
        wait_for("a write", lambda: cluster.http(1, path, body)[0] == 201)
        return values

    def finish(self, cluster, topic, values):
        def work():
            values.difference_update(cluster.do(f"consume {topic} --share {topic} --exit").split())
            return not values

        wait_for(f"the jobs of {topic}", work)

    def pass_tasks(self):
        self.finish(self.east, "tasks", self.send(self.east, "tasks"))

    def reassign(self, topic, replicas):
        body = {"topic": topic, "partition": 0, "replicas": replicas}
        wait_for(
            "a reassignment", lambda: self.east.http(1, "/api/v1/metadata/reassignments", body)[0] == 200
        )
        wait_for("the copy", lambda: self.east.partitions(topic)[0]["replicas"] == replicas)

    def change_topics(self, turn):
        east = self.east
        if turn < 4:
            east.do(f"topic alter jobs --partitions {turn + 3}")
        east.do(f"config set --topic events segment.bytes={1 + turn % 2}MiB")
        east.do(f"config set --group jobs dmq.share.fetch.max.records={4 + turn % 2}")
        self.reassign("events", [[1, 2, 4], [3, 1, 2]][turn % 2])
        east.do("topic delete tasks")
        east.do("topic create tasks -c min.insync.replicas=1")
        self.pass_tasks()
        self.send(east, "tasks")
        east.do("topic trim tasks --all")

    def elect_uncleanly(self):
        self.reassign("tasks", [2, 4])
        self.east.stop(4)
        self.pass_tasks()
        self.east.stop(2, kills=True)
        self.east.start(4, waits=False)

        def elect():
            self.east.dmq("topic", "elect-leaders", "tasks", "--unclean", status=None)
            return self.east.partitions("tasks")[0]["leader"] == 4

        wait_for("an unclean election", elect)
        self.east.start(2)
        self.pass_tasks()

    def move_brokers(self, turn):
        lines = (
            ["broker replace 3 4", "broker uncordon 3", "broker replace 4 3"]
            if turn % 2 == 0
            else ["broker drain 4"]
        )
        for line in [*lines, "broker uncordon 4", "cluster balance --release", "cluster scrub"]:
            wait_for("the end of a probation", partial(self.do_unless_demoted, line), seconds=600, pause=5)

    def do_unless_demoted(self, line):
        """A stall of the machine can demote a broker, which then takes no replicas."""
        system, options = self.east.system, ["--timeout", "100s", "-b", self.east.bootstrap]
        finished = system.run(system.dmq, *line.split(), *options, seconds=PATIENCE_SECONDS)
        assert finished.status == 0 or "is demoted" in finished.output, finished.output
        return finished.status == 0

    def switch_sites(self):
        for source, target in (self.east, self.west), (self.west, self.east):
            waiting = self.send(source, "orders")
            target.do("mirror promote orders --wait 100s")
            self.finish(target, "orders", waiting)
            access = f"--source-config {self.properties} --old-source-config {self.properties}"
            target.do(f"mirror reverse orders {access} --save {source.folder}/cut")

    def recover_quorum(self):
        east = self.east
        for node in 4, 3, 2, 1:
            east.stop(node, kills=True)
        settings = [f"--set={name}={value}" for name, value in east.settings_of(1).items()]
        command = [
            east.system.dmq,
            "cluster",
            "recover-quorum",
            "--data-dir",
            east.data(1),
            "--timeout",
            "2s",
        ]
        assert east.system.run(*command, *settings).status == 0
        east.start(1, waits=False)
        wait_for("the survivor", lambda: east.http(1, "/api/v1/metadata/brokers")[0] == 200)
        east.start(2, 3, 4)
        for node in 2, 3:
            east.do(f"cluster add-controller {node}")


@pytest.fixture
def operator(system, monkeypatch):
    certificates, bucket, properties = (
        system.new_path(name) for name in ("tls", "bucket", "operator.properties")
    )
    bucket.mkdir()
    assert system.run(system.dmq, "tls", "make-test-certificates", certificates).status == 0
    properties.write_text((certificates / "client.properties").read_text().replace("client.pem", "node.pem"))
    monkeypatch.setenv("DMQ_CONFIG", str(properties))
    east = SecuredCluster(system, certificates, {"dmq.remote.storage.url": bucket.as_uri()}, voters=3)
    west = SecuredCluster(system, certificates, {}, voters=1)
    east.start(4)
    for line in [
        "topic create events -p 6 -c remote.storage.enable=true -c local.retention.ms=20s",
        "topic create state -p 2 -c cleanup.policy=compact",
        "queue create jobs -p 2 --backoff 100ms --lock 30s",
        "queue create tasks",
        "config set --group tasks share.auto.offset.reset=latest",
        "queue create orders",
        *[
            f"config set --topic {name} retention.ms={RETENTION_SECONDS}s"
            for name in [*EXPIRING_TOPICS, "orders"]
        ],
        *[
            f"acl add CN=client {right}"
            for right in ["read topic:*", "write topic:*", "read group:*", "write transactional-id:writer"]
        ],
    ]:
        east.do(line)
    source = f"--source {east.bootstrap} --source-config {properties}"
    west.do(f"mirror create main {source} --topic events --topic state --topic *jobs")
    west.do(f"mirror create orders {source} --topic *orders --acls false")
    return Operator(east, west, properties)


def check_levels(samples):
    """The last third of a long run needs little more than the middle one."""
    print("MiB, files and internal MiB of both clusters:", *samples, sep="\n")
    third = len(samples) // 3
    if third < 3:
        return
    # A single sample may fall into a burst, so the medians show a slow rise and the maxima a growing peak.
    bounds = [(1.5, 8), (15, 30), (4, 4)] * 2
    for series, (rise, peak) in zip(zip(*samples, strict=True), bounds, strict=True):
        middle, last = series[third:-third], series[-third:]
        assert median(last) <= median(middle) + rise, series
        assert max(last) <= 1.1 * max(middle) + peak, series


@pytest.mark.release
@pytest.mark.seconds(120)
def test_all_features_lose_nothing_and_level_off(operator):
    east, west, applications = operator.east, operator.west, Applications(operator.east)
    end, samples = time.monotonic() + SECONDS, []
    with ThreadPoolExecutor(8) as pool:
        writers = [pool.submit(applications.produce, *load) for load in [("events", 60), ("jobs", 4)]]
        writers.append(pool.submit(applications.transact))
        readers = [pool.submit(read) for read in (applications.consume, applications.work, applications.work)]
        readers += [pool.submit(cluster.watch, applications.stops_reading) for cluster in (east, west)]
        try:
            for turn in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count()):
                operator.change_topics(turn)
                operator.elect_uncleanly()
                operator.move_brokers(turn)
                operator.switch_sites()
                assert not [client.result() for client in writers + readers if client.done()]
                samples.append(east.usage() + west.usage())
            operator.recover_quorum()
            operator.pass_tasks()
            applications.stops_writing.set()
            for writer in writers:
                writer.result()
            wait_for(
                "the consumer", lambda: len(applications.consumed) == len(applications.written["events"])
            )
            wait_for("the workers", lambda: " 0 unfinished" in east.do("queue describe jobs"))
        finally:
            applications.stops_writing.set()
            applications.stops_reading.set()
    for reader in readers:
        reader.result()
    assert sorted(applications.worked) == applications.written["jobs"]
    west.do("mirror promote main --wait 100s")
    assert " 0 unfinished" in west.do("queue describe jobs")
    for cluster in east, west:
        applications.check(cluster)
    print(
        {topic: len(numbers) for topic, numbers in applications.written.items()},
        len(applications.committed),
        "commits",
    )
    check_levels(samples)
