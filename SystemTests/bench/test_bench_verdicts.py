"""dmq-bench calls a record lost or repeated only if the log says so, whatever happens to its consumers."""

import contextlib
import functools
import random
import re
import struct
import threading
import time
from collections import Counter

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from bench_runs import CLEAN, PROMPT_RETENTION, Run, bench, each, names, write
from cheating_proxy import FETCH, PRODUCE, Cheat, Cheater, RequestProxy, api_key
from commands import dmq
from kafka_installation import KafkaInstallation
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually

LIST_OFFSETS, SHARE_FETCH, SHARE_ACKNOWLEDGE = 2, 78, 79
SMALL = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
SHAPES = {
    "group": [],
    "new protocol": ["-X", "group.protocol=consumer", "--set", "subscriptionsPerTopic=2"],
    "queue": ["--set", "subscriptionType=share"],
    "transactions": ["--set", "transactionDurationMs=100"],
    "transactional queue": ["--set", "transactionDurationMs=100", "--set", "subscriptionType=share"],
}
# Consumers that fetch every 3 s, from logs that keep a fraction of that.
LATE_MILLISECONDS = 3000
LATE = each("-X", {"fetch.min.bytes": 100_000_000, "fetch.max.wait.ms": LATE_MILLISECONDS})
RETENTION = each("--topic-config", {"retention.ms": 300, "segment.ms": 200}) + LATE
KEYS = each("--set", {"keyDistributor": "KEY_ROUND_ROBIN", "keyCount": 10})
COMPACTION = KEYS + LATE + each("--topic-config", {"cleanup.policy": "compact", "segment.ms": 200})
COMPACTION += ["--topic-config", "min.cleanable.dirty.ratio=0.01"]
# What a Cheater needs.
PLAIN_PRODUCER = each("-X", {"acks": 1, "max.in.flight.requests.per.connection": 1, "linger.ms": 20})
PLAIN_PRODUCER += each("--set", {"partitionsPerTopic": 1, "payloadFile": "value"})
# The digits tell how many records a request has.
DIGITS = b"0123456789"


def load(seconds, address, *options):
    times = ["--duration", f"{seconds}s", "--warm-up", "0s", "--rate", 300, "--set", "messageSize=100"]
    return ["run", "latency", *times, "--set", "partitionsPerTopic=2", *options, "--json", "-b", address]


def is_late_fetch(request):
    return api_key(request) == FETCH and struct.pack(">i", LATE_MILLISECONDS) in request[12:48]


def verdict(result):
    return {name: result["check"][name] or 0 for name in CLEAN}


class Node:
    """One node that keeps its ports and its data when it is killed, with a listener for each proxy."""

    def __init__(self, system, kafka=None):
        self.system, self.kafka, self.data = system, kafka, system.new_path("data")
        self.address, self.proxies = f"127.0.0.1:{free_port()}", contextlib.ExitStack()
        self.listeners = {"PLAINTEXT": (self.address, self.address)}

    def behind_proxy(self, answer):
        port = free_port()
        address = f"127.0.0.1:{self.proxies.enter_context(RequestProxy(port, answer)).port}"
        self.listeners[f"PROXY{len(self.listeners)}"] = (f"127.0.0.1:{port}", address)
        return address

    def holding_fetches_until_it_cleans(self):
        """An address at which the fetches with the wait time of `LATE` come too late."""

        def answer(request, ask):
            if is_late_fetch(request):
                eventually(
                    lambda: len(re.findall("log compacted|segments deleted", self.log.read_text())) > 1
                )
            return ask(request)

        return self.behind_proxy(answer)

    def start(self):
        own, advertised = (
            ",".join(f"{name}://{pair[side]}" for name, pair in self.listeners.items()) for side in (0, 1)
        )
        settings = {**SMALL, **PROMPT_RETENTION, "listeners": own, "advertised.listeners": advertised}
        settings |= {"group.initial.rebalance.delay.ms": 0, "log.cleaner.backoff.ms": 200}
        protocols = ",".join(f"{name}:PLAINTEXT" for name in [*self.listeners, "CONTROLLER"])
        settings["listener.security.protocol.map"] = protocols
        if self.kafka:
            self.process = self.kafka.start_node(settings | self._kafka_settings(own))
        else:
            broker = self.system.broker(settings, self.data)
            self.process, self.log = broker.process, broker.log

    def _kafka_settings(self, listeners):
        self.controller = getattr(self, "controller", f"127.0.0.1:{free_port()}")
        replicated = ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"]
        return {
            "node.id": 1,
            "process.roles": "broker,controller",
            "listeners": f"{listeners},CONTROLLER://{self.controller}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{self.controller}",
            "log.dirs": self.data,
            "log.initial.task.delay.ms": 0,
            "log.segment.delete.delay.ms": 100,
            "share.coordinator.state.topic.num.partitions": 1,
            **{f"{topic}.replication.factor": 1 for topic in replicated},
            **{f"{topic}.min.isr": 1 for topic in replicated[1:]},
        }

    def kill(self):
        self.process.kill()
        self.process.wait()

    def written_topics(self):
        command = [self.system.dmq, "kafka-get-offsets", "--bootstrap-server", self.address]
        ends = re.findall(r"^([a-z].*):\d+:(\d+)$", self.system.run(*command).output, re.M)
        return {topic for topic, end in ends if int(end)}

    def stored_stamps(self, prefix):
        """How often the log of a run with one partition has each producer's sequence number."""
        (topic,) = [name for name in names(self.system, self.address, "topic") if name.startswith(prefix)]
        reader = Consumer({"bootstrap.servers": self.address, "group.id": "-", "enable.auto.commit": False})
        with contextlib.closing(reader):
            _, end = reader.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)
            reader.assign([TopicPartition(topic, 0, 0)])
            return Counter(record.value()[12:24] for record in reader.consume(end, timeout=60))


@pytest.fixture
def node(system):
    made = Node(system)
    write(system, "value", "." * 90 + DIGITS.decode())
    with made.proxies:
        yield made


@pytest.mark.seconds(20)
def test_records_behind_a_quota_are_unread(system, node):
    node.start()
    dmq(system, f"quota set --client tenant consumer_byte_rate=1000 -b {node.address}")
    result = bench(system, *load(2, node.address, "-X", "client.id=tenant")).result
    assert verdict(result) == CLEAN
    assert result["check"]["unread"] == result["written"]["records"] - result["read"]["records"] > 0
    assert any("a quota holds the consumers back" in note for note in result["notes"])


@pytest.mark.seconds(15)
@pytest.mark.parametrize("cleaning", [RETENTION, COMPACTION], ids=["retention", "compaction"])
def test_records_that_are_deleted_before_they_are_read_are_not_lost(system, node, cleaning):
    address = node.holding_fetches_until_it_cleans()
    node.start()
    result = bench(system, *load(3, address, *cleaning)).result
    assert verdict(result) == CLEAN
    assert result["check"]["deleted"] == result["written"]["records"] - result["read"]["records"] > 0


@pytest.mark.seconds(10)
def test_jobs_that_come_again_after_a_crash_are_not_repeated(system, node):
    """The broker is killed just before the first acknowledgement reaches it."""
    deliveries = []

    def answer(request, ask):
        if api_key(request) in (SHARE_ACKNOWLEDGE, SHARE_FETCH) and len(deliveries) == 1:
            deliveries.append("cut")
            node.kill()
            node.start()
        response = ask(request)
        if api_key(request) == SHARE_FETCH and DIGITS in response:
            deliveries.append(response)
        return response

    address = node.behind_proxy(answer)
    node.start()
    result = bench(system, *load(3, address, *SHAPES["queue"], "--set", "payloadFile=value")).result
    assert verdict(result) == CLEAN
    assert any("delivered again" in note for note in result["notes"])


def test_a_queue_is_read_on_after_an_unexpected_error(system, node):
    fetches = []

    def answer(request, ask):
        response = ask(request)
        if api_key(request) != SHARE_FETCH or fetches:
            return response
        fetches.append(request)
        # The error code follows the header and the throttle time.
        return response[:13] + struct.pack(">h", -1) + response[15:]

    address = node.behind_proxy(answer)
    node.start()
    result = bench(system, *load(1, address, *SHAPES["queue"])).result
    assert verdict(result) == CLEAN and any("UNKNOWN_SERVER_ERROR" in note for note in result["notes"])


@pytest.mark.seconds(8)
@pytest.mark.parametrize("shape", ["group", "transactions"])
def test_records_that_the_log_loses_after_they_were_read_are_lost(system, node, shape):
    is_read, is_cut = threading.Event(), threading.Event()
    responses = []

    def answer(request, ask):
        # The run cannot end before it has looked at the log.
        if api_key(request) == LIST_OFFSETS and is_read.is_set():
            is_cut.wait(PATIENCE_SECONDS)
        response = ask(request)
        if api_key(request) == FETCH and DIGITS in response:
            responses.append(response)
            if len(responses) > 1:
                is_read.set()
        return response

    address = node.behind_proxy(answer)
    node.start()
    options = [*each("--set", {"partitionsPerTopic": 1, "payloadFile": "value"}), *SHAPES[shape]]
    run = Run(system, *load(4, address, *options, "--keep-topics", "--prefix", "cut"))
    assert is_read.wait(PATIENCE_SECONDS)
    node.process.terminate()
    node.process.wait()
    (segment,) = node.data.glob("cut-*/*0.log")
    content = segment.read_bytes()
    segment.write_bytes(content[: 12 + struct.unpack_from(">i", content, 8)[0]])
    node.start()
    is_cut.set()
    result = run.wait(1).result
    assert result["check"]["lost"] > 0
    if shape == "group":
        assert result["check"]["lost"] == result["written"]["records"] - len(node.stored_stamps("cut"))


@pytest.mark.release
@pytest.mark.seconds(85)
def test_records_that_a_fetch_has_skipped_fail_the_run_but_are_not_lost(system, node):
    responses = []

    def answer(request, ask):
        response = ask(request)
        if api_key(request) != FETCH or DIGITS not in response:
            return response
        responses.append(response)
        if len(responses) != 2:
            return response
        # The first batch gets the offset 0, which its checksum does not cover, so the consumer passes it.
        batch_header, record_header = 61, 8
        start = response.index(DIGITS) - 90 - record_header - batch_header
        return response[:start] + bytes(8) + response[start + 8 :]

    address = node.behind_proxy(answer)
    node.start()
    result = bench(system, *load(12, address, *PLAIN_PRODUCER, *LATE), status=1).result
    assert result["check"]["lost"] == 0 < result["check"]["unread"]
    assert "but not lost" in result["firstError"]


@pytest.mark.parametrize("reading", [[], ["--group", "g"]], ids=["assigned", "group"])
def test_consume_ends_if_the_records_of_a_partition_are_deleted_before_it_has_them(system, node, reading):
    @functools.cache
    def delete_records():
        admin = AdminClient({"bootstrap.servers": node.address})
        for deletion in admin.delete_records([TopicPartition("t", 0, 50)]).values():
            deletion.result()

    def answer(request, ask):
        if api_key(request) == FETCH:
            delete_records()
        return ask(request)

    address = node.behind_proxy(answer)
    node.start()
    dmq(system, f"topic create t --partitions 2 -b {node.address}")
    producer = Producer({"bootstrap.servers": node.address})
    for number in range(100):
        producer.produce("t", "record", partition=number % 2)
    assert producer.flush(PATIENCE_SECONDS) == 0
    consume = ["consume", "--topic", "t", "--timeout", 100, *reading, "--json", "-b", address]
    assert bench(system, *consume).result["read"]["records"] == 50


@pytest.mark.release
@pytest.mark.seconds(100)
def test_the_wait_for_consumers_counts_from_the_end_of_an_outage(system, node):
    """The brokers are silent for 40 s after the load, and the consumers get nothing for 55 s more."""
    writes = []

    def answer(request, ask):
        response = ask(request)
        if api_key(request) == PRODUCE:
            writes.append(time.monotonic())
        elif writes and api_key(request) in (FETCH, LIST_OFFSETS):
            time.sleep(max(0, writes[0] + (95 if is_late_fetch(request) else 40) - time.monotonic()))
        return response

    address = node.behind_proxy(answer)
    node.start()
    result = bench(system, *load(1, address, *LATE)).result
    assert result["read"]["records"] == result["written"]["records"]


@pytest.mark.seconds(12)
def test_machines_agree_on_what_was_deleted(system, node):
    address = node.holding_fetches_until_it_cleans()
    node.start()
    options = [*RETENTION, "--machines", 2, "--set", "consumerPerSubscription=2"]
    runs = [Run(system, *load(3, address, *options), "-o", f"{number}.json") for number in range(2)]
    first, second = (run.wait().result for run in runs)
    assert first["check"] == second["check"] and verdict(first) == CLEAN
    assert first["check"]["deleted"] == first["written"]["records"] - first["read"]["records"] > 0


def has_kafka_failed(system, shape, error):
    """After a kill, Kafka can refuse a transaction's batch, or never write the markers of its commit."""
    logs = "".join(log.read_text(errors="replace") for log in system.folder.glob("*-kafka.log"))
    skipped = rf"send transaction markers for {shape.replace(' ', '-')}-.* can be skipped"
    return "was aborted" in error or ("unread, but not lost" in error and re.search(skipped, logs))


@pytest.mark.release
@pytest.mark.seconds(60)
@pytest.mark.parametrize("seed", range(10))
@pytest.mark.parametrize("product", ["dmq", pytest.param("kafka", marks=pytest.mark.kafka)])
def test_no_verdict_is_false_under_kills_quotas_and_retention(system, node, request, product, seed):
    """Five sound runs, one that loses a batch and one that repeats one share a node, which is killed."""
    if product == "kafka":
        if not request.config.option.kafka:
            pytest.skip("name a release of Kafka with --kafka")
        node.kafka = KafkaInstallation(system, request.config.option.kafka.absolute())
    chance = random.Random(seed)
    cheaters = {cheat: Cheater(cheat, victim=3) for cheat in (Cheat.DROP, Cheat.REPEAT)}
    addresses = {cheat: node.behind_proxy(cheater.answer) for cheat, cheater in cheaters.items()}
    node.start()
    for client, rate in (("tight", 1000), ("loose", 20_000)):
        dmq(system, f"quota set --client {client} consumer_byte_rate={rate} -b {node.address}")
    tight, loose = (["-X", f"client.id={client}"] for client in ("tight", "loose"))
    troubles = [[], tight, RETENTION, RETENTION + loose, COMPACTION]
    chance.shuffle(troubles)

    def start(name, address, *options):
        own = ["--prefix", name.replace(" ", "-"), "--keep-topics", "-o", system.new_path("result.json")]
        # A busy machine may take more than a minute to start Kafka again.
        own += each("-X", {"default.api.timeout.ms": 500_000, "delivery.timeout.ms": 500_000})
        return Run(system, *load(25 if node.kafka else 12, address, *own, *options))

    sound = {
        name: start(name, node.address, *shape, *trouble, "--set", f"consumerPerSubscription={seed % 3 + 1}")
        for (name, shape), trouble in zip(SHAPES.items(), troubles, strict=True)
    }
    cheated = {
        cheat: start(cheat.value, address, *PLAIN_PRODUCER, *SHAPES[chance.choice(["group", "queue"])])
        for cheat, address in addresses.items()
    }
    eventually(lambda: all(cheater.request for cheater in cheaters.values()))
    eventually(lambda: len(node.written_topics()) == len(sound) + len(cheated))
    for _ in range(chance.randint(1, 2)):
        time.sleep(chance.uniform(2, 5))
        node.kill()
        node.start()

    for name, run in sound.items():
        outcome = run.wait(None)
        print(name, outcome.status, outcome.result["check"], outcome.result["notes"])
        assert verdict(outcome.result) == CLEAN and outcome.result["check"]["lost"] == 0, name
        error = outcome.result.get("firstError", "")
        assert outcome.status == 0 or (node.kafka and has_kafka_failed(system, name, error)), error
    for cheat, run in cheated.items():
        result, stored = run.wait(1).result, node.stored_stamps(cheat.value)
        # Without idempotence, a kill can repeat a batch too.
        truth = {"lost": result["written"]["records"] - len(stored), "repeated": stored.total() - len(stored)}
        print(cheat.value, result["check"], truth)
        assert verdict(result) == CLEAN | truth
        assert truth[cheat.value] >= cheaters[cheat].request.count(DIGITS) > 0
