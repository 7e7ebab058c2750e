"""Faults that close no connection: silence.py --program DMQ --directory D [--fault NAME]... [--victim WHO].

Three nodes run in network namespaces. Each fault hits the leader of a partition in a new cluster, and lasts
until everybody works again. These clients of librdkafka run meanwhile, with its defaults:

- a producer, and an idempotent one, that know only the victim and write to its partition;
- an idempotent producer for a partition that the victim follows;
- a member that commits offsets to the victim as its coordinator.

Prints the time until another broker leads, and the longest pause of each client. A client that waits for a
paused broker cannot know of it, so a new producer is measured there. In the end the victim must lead again,
every acknowledged record must be there, and none of an idempotent producer twice.
"""

import argparse
import contextlib
import os
import threading
import time
from collections import Counter
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

import namespaces
from brokers import ScriptCluster
from group_offsets import ask_coordinator
from topic_creation import create_topics
from waiting import SHORT_PAUSE, wait_for

TOPIC = "numbers"
BROKERS, CONTROLLERS = 9092, 9093
PATIENCE_SECONDS = 90
FAULTS = {
    "pause": "the process is stopped with SIGSTOP",
    "isolate": "all packets between it and the other nodes are dropped",
    "one-way": "its packets to the other nodes are dropped",
    "inbound": "followers cannot connect to it, but its heartbeats pass",
    "outbound": "it cannot connect to other nodes, but they can to it",
    "bridge": "it is cut from one other node",
    "controller": "it is cut from the controllers only, and leads until it is fenced",
    "no-quorum": "controllers cannot reach each other, brokers can: nothing may move",
}


def start_cluster(machines, options, directory):
    voters = ",".join(f"{machine.number}@{machine.address}:{CONTROLLERS}" for machine in machines)
    settings = [
        f"controller.quorum.voters={voters}",
        "controller.listener.names=CONTROLLER",
        "offsets.topic.num.partitions=6",
        *options.set,
    ]
    cluster = ScriptCluster(options.program, directory, settings, 3, starts=False)
    for node, machine in zip(cluster.brokers, machines, strict=True):
        node.machine, node.program = machine, [*machine.prefix, options.program]
        cluster.addresses[node.number] = f"{machine.address}:{BROKERS}"
        node.settings["listeners"] = (
            f"PLAINTEXT://{node.bootstrap},CONTROLLER://{machine.address}:{CONTROLLERS}"
        )
    cluster.start_all()
    return cluster


class Client(threading.Thread):
    """Works until it is told to end, and notes when it has succeeded."""

    def __init__(self, name):
        super().__init__(name=name, daemon=True)
        self.times, self.ending = [], threading.Event()

    def has_worked_since(self, moment):
        return bool(self.times) and self.times[-1] > moment

    def longest_pause(self, since):
        times = [since, *(one for one in self.times if one > since)]
        return max(later - earlier for earlier, later in zip(times, times[1:], strict=False))


class Writer(Client):
    def __init__(self, name, bootstrap, partition, is_idempotent):
        super().__init__(name)
        self.partition, self.is_idempotent = partition, is_idempotent
        self.acknowledged, self.errors = set(), Counter()
        settings = {"bootstrap.servers": bootstrap, "log_level": 0}
        self.producer = Producer({**settings, "enable.idempotence": is_idempotent})

    def note(self, error, message):
        if error:
            self.errors[error.name()] += 1
        else:
            self.acknowledged.add(message.value())
            self.times.append(time.monotonic())

    def run(self):
        number = 0
        while not self.ending.wait(0.02):
            number += 1
            self.producer.produce(
                TOPIC, f"{self.name} {number}", partition=self.partition, callback=self.note
            )
            self.producer.poll(0)
        self.producer.flush(PATIENCE_SECONDS)


class Committer(Client):
    def __init__(self, bootstrap, group):
        super().__init__("commits")
        self.consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0})

    def run(self):
        while not self.ending.wait(0.05):
            try:
                self.consumer.commit(offsets=[TopicPartition(TOPIC, 0, len(self.times))], asynchronous=False)
                self.times.append(time.monotonic())
            except KafkaException:
                pass
        self.consumer.close()


def partitions(node):
    """The leader and the number of in-sync replicas of each partition, as one node knows them."""
    found = node.cluster.http(node.number, f"/api/v1/metadata/topics/{TOPIC}")[1].get("partitions", [])
    return [(partition["leader"], len(partition["isr"])) for partition in found]


def wait_for_preferred_leaders(nodes):
    whole = [(node.number, 3) for node in nodes]
    wait_for(
        "the preferred leaders", lambda: all(partitions(one) == whole for one in nodes), PATIENCE_SECONDS
    )


def group_of(admin, node):
    """A group whose coordinator is the node."""
    for number in range(100):
        name = f"group-{number}"
        described = ask_coordinator(
            lambda name=name: admin.describe_consumer_groups([name])[name].result(PATIENCE_SECONDS)
        )
        if described.coordinator.id == node.number:
            return name
    raise AssertionError(f"node {node.number} coordinates no group")


def inject(fault, victim, others, router):
    """Returns a context, whose end ends the fault."""
    lasting = contextlib.ExitStack()
    lasting.callback(router.heal)
    if fault == "pause":
        lasting.enter_context(victim.paused())
    for other in others[: 1 if fault == "bridge" else None]:
        if fault in ("isolate", "bridge", "one-way", "outbound"):
            for port in [BROKERS, CONTROLLERS] if fault == "outbound" else [None]:
                router.drop(victim.machine, other.machine, port)
        if fault in ("isolate", "bridge", "inbound"):
            router.drop(other.machine, victim.machine, BROKERS if fault == "inbound" else None)
    if fault in ("controller", "no-quorum"):
        for one in [victim, *others]:
            for other in [victim, *others]:
                if one is not other and (fault == "no-quorum" or victim in (one, other)):
                    router.drop(one.machine, other.machine, CONTROLLERS)
    return lasting


def read_all(bootstrap):
    settings = {"group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True}
    consumer = Consumer({"bootstrap.servers": bootstrap, "log_level": 0, **settings})
    consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in range(3)])
    values, ended = Counter(), set()

    def read():
        for message in consumer.consume(10_000, 0.05):
            if not message.error():
                values[message.value()] += 1
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ended.add(message.partition())
        return len(ended) == 3

    wait_for("the ends of all partitions", read, PATIENCE_SECONDS, SHORT_PAUSE)
    consumer.close()
    return values


def check_records(bootstrap, writers):
    values = read_all(bootstrap)
    for writer in writers:
        assert not writer.errors, f"{writer.name}: {writer.errors}"
        lost = writer.acknowledged - set(values)
        assert not lost, f"{writer.name}: lost {sorted(lost)}"
        repeated = [value for value in writer.acknowledged if values[value] > 1]
        assert not (writer.is_idempotent and repeated), f"{writer.name}: repeated {sorted(repeated)}"
    count = sum(len(writer.acknowledged) for writer in writers)
    repeats = values.total() - len(values)
    print(f"  {count} acknowledged, none lost; {repeats} repeated by the producer without idempotence")


def run(fault, options, cluster, router):
    nodes = cluster.brokers
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    topic = NewTopic(TOPIC, 3, replica_assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    create_topics(admin, topic)
    controller = admin.list_topics(timeout=PATIENCE_SECONDS).controller_id
    victim = nodes[controller - 1 if options.victim == "controller" else controller % 3]
    # A bridge cuts the first of them: the controller, unless that is the victim.
    others = sorted((node for node in nodes if node is not victim), key=lambda n: n.number != controller)
    led, followed = victim.number - 1, others[1].number - 1
    writers = [
        Writer("producer", victim.bootstrap, led, False),
        Writer("idempotent producer", victim.bootstrap, led, True),
        Writer("producer at another leader", others[1].bootstrap, followed, True),
    ]
    clients = [*writers, Committer(victim.bootstrap, group_of(admin, victim))]
    for client in clients:
        client.start()
    wait_for("the first writes", lambda: all(len(client.times) > 10 for client in clients), PATIENCE_SECONDS)

    wait_for_preferred_leaders(nodes)
    logged = {node: len(cluster.log(node)) for node in cluster.nodes}
    began = time.monotonic()
    lasting = inject(fault, victim, others, router)
    print(f"{fault}, {options.victim}: {FAULTS[fault]}")
    watched = clients
    if fault == "no-quorum":
        time.sleep(5)
    else:

        def has_moved():
            leaders = {leader for leader, _ in partitions(others[1])}
            return len(leaders) == 2 and -1 not in leaders

        wait_for("another leader", has_moved, PATIENCE_SECONDS, 0.02)
        print(f"  new leader after {time.monotonic() - began:.2f} s")
    if fault == "pause":
        writers.append(Writer("new producer", others[1].bootstrap, led, True))
        writers[-1].start()
        clients.append(writers[-1])
        watched = writers[2:]
    moved = time.monotonic()
    for client in watched:
        # Answers that were on their way do not count.
        wait_for(client.name, lambda: client.has_worked_since(moved + 1), PATIENCE_SECONDS)  # noqa: B023
        print(f"  {client.name}: longest pause {client.longest_pause(began):.2f} s")

    lasting.close()
    healed = time.monotonic()
    wait_for_preferred_leaders(nodes)
    print(f"  all in sync and led as before {time.monotonic() - healed:.1f} s after the fault")
    for client in clients:
        client.ending.set()
    for client in clients:
        client.join()
    check_records(others[1].bootstrap, writers)
    if fault == "no-quorum":
        logs = "".join(cluster.log(node)[length:] for node, length in logged.items())
        assert "steps down" not in logs and "broker demoted" not in logs, "a leader has given up"


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True, type=Path)
    parser.add_argument("--fault", action="append", choices=FAULTS, help="default: all")
    parser.add_argument("--victim", choices=["controller", "other"], default="other")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="for all nodes")
    options = parser.parse_args()
    namespaces.enter()
    os.environ["no_proxy"] = "*"
    machines, router = [namespaces.Machine(number) for number in (1, 2, 3)], namespaces.Router()
    for fault in options.fault or FAULTS:
        cluster = start_cluster(machines, options, options.directory / fault)
        run(fault, options, cluster, router)
        cluster.kill_all()


if __name__ == "__main__":
    main()
