"""Real idempotent and transactional producers have each record stored once and in order, on eight lanes."""

import os
import random
import signal
import time
from collections import Counter

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import NODES, WITHOUT_BALANCER, Cluster
from numbered_producers import KINDS, NumberedProducer, advance, expect_once_and_in_order, read_numbers
from numbered_records import Background
from scripts.waiting import PATIENCE_SECONDS

pytestmark = [pytest.mark.release, pytest.mark.lanes(8)]


def restart_some(cluster, chance):
    """Ends nodes one after the other, so that a leader can stop with batches that wait for its followers."""
    nodes = chance.sample(NODES, chance.randint(1, len(NODES)))
    ends = {node: chance.choice([signal.SIGTERM, signal.SIGKILL]) for node in nodes}
    print(", ".join(f"{end.name} to {node}" for node, end in ends.items()))
    for node, end in ends.items():
        cluster.running[node].send_signal(end)
        time.sleep(chance.choice([0, 0.1, 0.3]))
    for node, end in ends.items():
        assert cluster.running.pop(node).wait(PATIENCE_SECONDS) == (0 if end == signal.SIGTERM else -end)
    cluster.start(*nodes)


@pytest.mark.seconds(600)
def test_java_and_librdkafka_go_through_restarts_and_kills_of_any_nodes(system):
    """DMQ_ROUNDS and DMQ_FIRST_SEED change the number of rounds, and the choice of nodes and signals."""
    rounds, seed = int(os.environ.get("DMQ_ROUNDS", 200)), int(os.environ.get("DMQ_FIRST_SEED", 1))
    cluster, chance = Cluster(system), random.Random(seed)
    cluster.dmq("topic", "create", "events", "--partitions", 6, "--replicas", 3)
    producers = [
        NumberedProducer(system, library, kind, cluster.bootstrap, "events")
        for library in ("java", "librdkafka")
        for kind in KINDS
    ]
    advance(producers)
    began = time.monotonic()
    for number in range(1, rounds + 1):
        print(f"round {number} of seed {seed}, after {time.monotonic() - began:.0f} s: ", end="")
        restart_some(cluster, chance)
        advance(producers)
        if not any(producer.is_running for producer in producers):
            break
    expect_once_and_in_order(producers, cluster.bootstrap, "events")
    system.expect_no_damage(cluster.bootstrap)


class Overload(Background):
    """Gives a process a small share of the time, as a container's limit of CPU does."""

    def __init__(self, process):
        super().__init__()
        self.process = process

    def step(self):
        self.process.send_signal(signal.SIGSTOP)
        time.sleep(0.15)
        self.process.send_signal(signal.SIGCONT)
        time.sleep(0.03)


@pytest.mark.seconds(60)
def test_a_hundred_producers_begin_on_new_topics_of_an_overloaded_node(system):
    """The producers learn of each topic from the controller's node, often before its leader does."""
    cluster = Cluster(system, {**WITHOUT_BALANCER, "auto.create.topics.enable": "false"}, voters=1)
    cluster.start(2)
    cluster.catch_up()
    client = {"bootstrap.servers": cluster.addresses[1], "log_level": 0}
    admin = AdminClient(client)
    producers = [Producer({**client, "enable.idempotence": True, "linger.ms": 0}) for _ in range(100)]
    topics, count, refused = [f"new-{number}" for number in range(30)], 24, Counter()

    def note(error, _):
        if error:
            refused[error.name()] += 1

    with Overload(cluster.running[2]):
        for topic in topics:
            admin.create_topics([NewTopic(topic, 4, replica_assignment=[[2]] * 4)])[topic].result()
            for number in range(count):
                for name, producer in enumerate(producers):
                    producer.produce(topic, f"{name} {number}", partition=name % 4, on_delivery=note)
            assert [producer.flush(PATIENCE_SECONDS) for producer in producers] == [0] * len(producers)
    found = [read_numbers(cluster.bootstrap, topic) for topic in topics]
    lists = [numbers[str(name)][name % 4] for numbers in found for name in range(len(producers))]
    wrong = [numbers for numbers in lists if numbers != list(range(count))]
    assert (refused, wrong[:3]) == ({}, []), f"{len(wrong)} sequences are incomplete or out of order"
