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
from relays import FETCH, PRODUCE, Relay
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


class Backlog(Relay):
    """Holds the responses of one API back, as the queues of an overloaded node do."""

    request_queue_size = 256

    def __init__(self, key, seconds):
        super().__init__()
        self.key, self.seconds = key, seconds

    def respond(self, request, pass_on):
        response = pass_on(request)
        if int.from_bytes(request[:2]) == self.key:
            time.sleep(self.seconds)
        return response


@pytest.fixture
def overloaded(system):
    """Node 2 learns of a topic later than its producers, and so between two of their batches."""
    with Backlog(FETCH, 0.25) as metadata, Backlog(PRODUCE, 0.15) as batches:
        settings = {**WITHOUT_BALANCER, "auto.create.topics.enable": "false"}
        cluster = Cluster(system, settings, voters=1, starts=False)
        cluster.start_behind(metadata, 1)
        cluster.settings["controller.quorum.bootstrap.servers"] = metadata.address
        cluster.start_behind(batches, 2)
        cluster.catch_up()
        yield cluster


@pytest.mark.seconds(30)
def test_a_hundred_producers_begin_on_new_topics_of_an_overloaded_node(overloaded):
    client = {"bootstrap.servers": overloaded.addresses[1], "log_level": 0}
    admin = AdminClient(client)
    own = {"enable.idempotence": True, "linger.ms": 0, "batch.num.messages": 1}
    producers = [Producer(client | own) for _ in range(100)]
    # A node gives some partitions of so many topics another lane than the one that has refused their batches.
    topics, partitions, count, refused = [f"new-{number}" for number in range(12)], 3, 5, Counter()

    def note(error, _):
        if error:
            refused[error.name()] += 1

    for topic in topics:
        admin.create_topics([NewTopic(topic, partitions, replica_assignment=[[2]] * partitions)])[
            topic
        ].result()
        for name, producer in enumerate(producers):
            for number in range(count):
                producer.produce(topic, f"{name} {number}", partition=name % partitions, on_delivery=note)
        assert [producer.flush(PATIENCE_SECONDS) for producer in producers] == [0] * len(producers)
    found = [read_numbers(overloaded.addresses[1], topic) for topic in topics]
    lists = [numbers[str(name)][name % partitions] for numbers in found for name in range(len(producers))]
    wrong = [numbers for numbers in lists if numbers != list(range(count))]
    assert (refused, wrong[:3]) == ({}, []), f"{len(wrong)} sequences are incomplete or out of order"
