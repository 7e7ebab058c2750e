"""Commands go on at another broker when the one that they wait for is paused."""

import subprocess

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import WITHOUT_BALANCER, Cluster
from harness import suspend
from leaders import partition_leader
from scripts.ports import free_port
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, eventually

# Fencing would remove the broker from the metadata, which ends the requests to it anyway.
SETTINGS = WITHOUT_BALANCER | {"broker.session.timeout.ms": 600_000, "offsets.topic.num.partitions": 1}
# A request that waited for its own time-out would use up all of this.
TIMEOUT = ["--timeout", "30s"]


@pytest.mark.seconds(15)
def test_commands_follow_a_paused_leader_and_coordinator(system):
    cluster = Cluster(system, SETTINGS)
    cluster.dmq("topic", "create", "first", "-p", 1, "-r", 3)
    cluster.dmq("consume", "first", "--group", "readers", "--exit")
    victim = partition_leader(cluster, "__consumer_offsets")
    others = [node for node in cluster.nodes if node != victim]
    admin = AdminClient(cluster.client_settings)
    topics = [NewTopic(name, 1, replica_assignment=[[victim, *others]]) for name in ("events", "trimmed")]
    create_topics(admin, *topics)
    options = ["-b", cluster.addresses[others[0]], *TIMEOUT]

    def start(*words):
        return system.start("command", system.dmq, *words, *options)

    readers = [start("consume", "events", "-n", 2, *group) for group in ([], ["--group", "early"])]
    line = [system.dmq, "produce", "events", *options]
    with subprocess.Popen(line, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as writer:
        try:
            print("before", file=writer.stdin, flush=True)
            eventually(lambda: all("before" in log.read_text() for _, log in readers))
            suspend(cluster.running[victim])
            later = [
                start("consume", "events", "--exit"),
                start("group", "describe", "readers"),
                start("topic", "create", "second", "-r", 1),
                start("topic", "trim", "trimmed", "--before-offset", 0),
            ]
            errors = writer.communicate("during\n", timeout=PATIENCE_SECONDS)[1]
        finally:
            writer.kill()
    assert writer.returncode == 0, errors
    for process, log in readers + later:
        assert process.wait(PATIENCE_SECONDS) == 0, f"{process.args}: {log.read_text()}"
    for _, log in readers:
        records = [line for line in log.read_text().splitlines() if not line.startswith("dmq: ")]
        assert records == ["before", "during"]


@pytest.mark.seconds(8)
def test_the_list_of_brokers_names_one_that_cannot_be_asked_for_its_cordon(system):
    cluster = Cluster(system, voters=1)
    cluster.launch(2, {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{free_port()}"})

    def listed():
        return system.run(system.dmq, "broker", "list", "-b", cluster.addresses[1]).output

    eventually(lambda: "broker 2 does not answer, so it may be cordoned" in listed())
