"""dmq among nodes that have only the request versions and feature levels of a Kafka release."""

import json
import struct

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from harness import BROKER_SECONDS, Broker
from kafka_listener import FEATURES, FETCH, HEARTBEAT, VOTE, KafkaListener
from rest_client import Rest
from scripts.frames import request
from scripts.ports import free_port
from scripts.waiting import eventually

SMALL = {"dmq.lanes": 1, "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
REASSIGNMENT, UPDATE_FEATURES, CONTROLLER_REGISTRATION, ADD_VOTER, UNREGISTER_CONTROLLER = 45, 57, 70, 80, 94


@pytest.fixture
def kafka():
    """Makes listeners, and fails the test if one has got a request that Kafka would refuse."""
    made = []

    def make(release, role):
        made.append(KafkaListener(release, role, free_port()))
        return made[-1]

    yield make
    for listener in made:
        listener.close()
    assert {violation for listener in made for violation in listener.violations} == set()


def start_controller(system, number, listeners):
    own = listeners[number - 1]
    voters = ",".join(f"{index + 1}@{listener.address}" for index, listener in enumerate(listeners))
    settings = {
        "node.id": number,
        "process.roles": "controller",
        "listeners": f"CONTROLLER://127.0.0.1:{own.target}",
        "advertised.listeners": f"CONTROLLER://{own.address}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": voters,
        "dmq.new.cluster.features": "kafka-3.9" if own.release == "3.9" else "kafka-4.0",
        "dmq.balancer.enable": "false",
        "min.insync.replicas": 1,
        # As in Kafka, a majority of the voters founds the cluster.
        "dmq.quorum.founding.wait.ms": 5000,
    }
    return system.start_broker(SMALL | settings, system.folder / f"controller-{number}")


def start_broker(system, number, controllers, listener=None):
    settings = {
        "node.id": number,
        "process.roles": "broker",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": ",".join(controller.address for controller in controllers),
        "min.insync.replicas": 1,
    }
    if listener:
        settings["listeners"] = f"PLAINTEXT://127.0.0.1:{listener.target}"
        settings["advertised.listeners"] = f"PLAINTEXT://{listener.address}"
    log = system.new_path("broker.log")
    broker = Broker(system.start_broker(SMALL | settings, log=log), log)
    eventually(lambda: "unfenced by the controller" in log.read_text())
    return broker


def dmq(system, address, line, status=0):
    finished = system.run(system.dmq, *line.split(), "-b", address, "--timeout", "2m")
    assert finished.status == status
    return finished.output


def offered_versions(address):
    entries = struct.iter_unpack(">hhh", request(address, 18, 0, b"")[6:])
    return {key: range(oldest, newest + 1) for key, oldest, newest in entries}


def put_key(rest):
    return rest.send("PUT", "coordination/keys/k", {"value": "1"})


def commit(producer, values):
    producer.begin_transaction()
    for value in values:
        producer.produce("events", str(value), partition=0)
    producer.commit_transaction(BROKER_SECONDS)


@pytest.mark.parametrize("release", FEATURES)
def test_a_broker_joins_follows_and_leads(system, kafka, release):
    controller, old = kafka(release, "controller"), kafka(release, "broker")
    start_controller(system, 1, [controller])
    first = start_broker(system, 2, [controller], old)
    if release == "4.4":
        dmq(system, old.address, "cluster features --set metadata.version=33 --set share.version=2")
    dmq(system, old.address, "topic create events --partitions 1")
    producer = Producer({"bootstrap.servers": old.address, "transactional.id": "t"})
    producer.init_transactions(BROKER_SECONDS)
    commit(producer, range(5))
    dmq(system, old.address, "topic trim events --before-offset 3")

    listener = kafka(release, "broker")
    start_broker(system, 3, [controller], listener)
    new = f"127.0.0.1:{listener.target}"
    offered = offered_versions(new)
    for key in (REASSIGNMENT, UPDATE_FEATURES, ADD_VOTER, UNREGISTER_CONTROLLER):
        assert offered.get(key) == controller.versions.get(key)
    if release == "3.9":
        # A client that has not asked for the versions again loses its connection.
        with pytest.raises((struct.error, ConnectionError)):
            request(new, UPDATE_FEATURES, 2, struct.pack(">bibbb", 0, 1000, 1, 0, 0))
    rest = Rest(new)
    assert b"node 1 was last seen running Kafka" in put_key(rest).body
    assert b"the balancer cannot be used" in rest.send("GET", "balance").body
    assert "mirrors cannot be used" in dmq(system, new, f"mirror create m --source {new} --topic t", 1)
    refusal = b"share groups cannot be used" if release == "4.4" else b"Share groups are off"
    if release == "4.4":
        dmq(system, new, "config set --group q share.auto.offset.reset=latest")
        rest.get("metadata/topics/events?consistency=linearizable")
    assert refusal in rest.send("POST", "queues/q/topics/events/receive", {}).body
    rest.get("metadata/topics/events?consistency=linearizable")

    def in_sync():
        topics = producer.list_topics(timeout=BROKER_SECONDS).topics.values()
        return all(len(topic.partitions[0].isrs) == 2 for topic in topics)

    dmq(system, new, "topic alter events --replicas 2")
    eventually(in_sync)
    commit(producer, range(5, 10))
    assert first.stop() == 0
    commit(producer, range(10, 15))

    consumer = Consumer({"bootstrap.servers": new, "group.id": "g", "enable.auto.commit": False})
    consumer.assign([TopicPartition("events", 0, 3)])
    assert [int(record.value()) for record in consumer.consume(12, BROKER_SECONDS)] == list(range(3, 15))
    consumer.close()
    assert {(key, controller.versions[key][-1]) for key in (FETCH, HEARTBEAT)} <= controller.seen
    assert (FETCH, old.versions[FETCH][-1]) in old.seen
    assert not any("request not possible" in log.read_text() for log in system.folder.glob("*broker.log"))


@pytest.mark.parametrize("release", FEATURES)
def test_own_features_wait_for_the_last_controller(system, kafka, release):
    controllers = [kafka(release, "controller") for _ in range(3)]

    # The third voter starts later, so that it cannot lead.
    def start_two(is_kafka):
        for listener in controllers[:2]:
            listener.switch(is_kafka=is_kafka)
        return [start_controller(system, number, controllers) for number in (1, 2)]

    # dmq founds no cluster with voters that lack pre-votes.
    founders = start_two(is_kafka=False)
    broker = start_broker(system, 4, controllers[:2])
    for process in founders:
        process.kill()
        process.wait()
    start_two(is_kafka=True)
    registration = struct.pack(">bi16sbbbb", 0, 3, b"incarnation", 0, 1, 1, 0)
    eventually(lambda: request(broker.address, CONTROLLER_REGISTRATION, 0, registration)[5:7] == b"\0\0")
    assert any((VOTE, listener.versions[VOTE][-1]) in listener.seen for listener in controllers)

    for listener in controllers[:2]:
        listener.switch(is_kafka=False)
    rest = Rest(broker.address)
    eventually(lambda: b"node 3 was last seen running Kafka" in put_key(rest).body)
    assert "running Kafka" in dmq(system, broker.address, "cluster features --set metadata.version=30", 1)
    small = "topic create small -c segment.bytes=100000"
    assert "segment.bytes below" in dmq(system, broker.address, small, 1)
    report = json.loads(dmq(system, broker.address, "migrate check --json", status=1))
    assert report["kafkaControllers"]
    assert "3" in report["findings"][0]["names"]

    start_controller(system, 3, controllers)
    eventually(lambda: system.run(system.dmq, "migrate", "check", "-b", broker.address).status == 0)
    assert b"node 3 was last seen running Kafka" in put_key(rest).body
    controllers[2].switch(is_kafka=False)
    eventually(lambda: put_key(rest).status < 300)
    assert "all nodes run dmq" in dmq(system, broker.address, "migrate check")
    dmq(system, broker.address, small)
    assert "topic small: Kafka 4 does not start" in dmq(system, broker.address, "migrate check")
