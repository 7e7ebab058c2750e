"""The image's entry point, its start scripts, and where its containers keep their data."""

import json
import os
import re
import signal

import pytest

from containers import Host, exchange
from harness import RELEASED

pytestmark = [pytest.mark.release, pytest.mark.containers, pytest.mark.seconds(10)]

CONFLUENT = "/etc/confluent/docker"
KRAFT = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
}
ZOOKEEPER = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_ZOOKEEPER_CONNECT": "localhost:2181",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092",
}
FORMAT = (
    "kafka-storage format --ignore-formatted -t $(kafka-storage random-uuid) -c /etc/kafka/kafka.properties"
)
EDITS = f"sed -i /ZOOKEEPER/d {CONFLUENT}/configure; echo '{FORMAT}' >>{CONFLUENT}/configure"
EDITS += f"; : >{CONFLUENT}/ensure"
STEPS = f". {CONFLUENT}/bash-config; {CONFLUENT}/configure; {CONFLUENT}/launch"
OWN_ZOOKEEPER = "echo clientPort=2181 >zookeeper.properties; zookeeper-server-start zookeeper.properties &"
RUNNING = "Transitioning from RECOVERY to RUNNING"
# The steps that Testcontainers' modules and compose files take, and the messages that they wait for.
STARTS = {
    "apache": (KRAFT, "/etc/kafka/docker/run", RUNNING),
    "confluent": (KRAFT, f"{EDITS}; {CONFLUENT}/run", RUNNING),
    "exports": (
        KRAFT,
        f"echo export CLUSTER_ID=mine >>{CONFLUENT}/bash-config; {CONFLUENT}/run KAFKA_NUM_PARTITIONS=2",
        "dmq node 1, cluster mine",
    ),
    "steps": (KRAFT, f"{EDITS}; {STEPS}", "Kafka Server started"),
    "zookeeper": (ZOOKEEPER, f"{OWN_ZOOKEEPER} {STEPS}", "[KafkaServer id=1] started"),
    "bitnami": (KRAFT, "/opt/bitnami/scripts/kafka/setup.sh; /entrypoint.sh /run.sh", RUNNING),
    "by hand": (
        KRAFT,
        f"{FORMAT} --standalone --add-scram='SCRAM-SHA-512=[name=a,password=b]';"
        "kafka-server-start.sh -daemon /etc/kafka/kafka.properties --override num.partitions=2; sleep 999",
        "started (kafka.server.KafkaServer)",
    ),
}


@pytest.fixture
def host(system):
    return Host(system)


def serve(node, *command):
    node.command = [*node.image.entry_point, *(command or node.image.command)]
    node.start()
    node.wait_until_healthy()


def add_record(node):
    """Returns the number of records."""
    return len(node.run("sh", "-c", "echo a | dmq produce t && dmq consume t --exit").output.split("a\n")) - 1


def test_the_entry_point_runs_all_commands_of_dmq_and_other_programs(host):
    node = host.add("kafka")
    entry = node.image.entry_point
    commands = re.findall(r"^  ([a-z][a-z-]+)  ", node.run(*entry, "--help").output, re.MULTILINE)
    assert {"server", "help", "user", "quota"} <= set(commands)
    for command in commands:
        # The image has a program of this name, which earlier images have run.
        words = ["dmq", command] if command == "top" else [command]
        assert f"dmq {command}" in node.run(*entry, *words, "--help").output
    assert node.run(*entry, "sh", "-c", "exit 7").status == 7
    assert node.run(*entry, "/usr/bin/id", "-u").output == "10092\n"
    assert "topic" in node.run(*entry, "topci").output
    refused = node.run(*entry, "kafka-storage", "format", "--initial-controllers", "1@a:1:b")
    assert refused.status == 1 and "controller.quorum.voters" in refused.output
    for tool in node.path("/usr/bin").glob("kafka-*"):
        assert "A message queue" not in node.run(tool.name, "--help").output, f"dmq does not know {tool.name}"


@pytest.mark.parametrize("name", STARTS)
def test_a_script_that_is_copied_into_a_waiting_container_starts_the_node_twice(host, name):
    variables, steps, message = STARTS[name]
    node = host.add("0123456789ab")
    node.environment = variables | {
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
        "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    }
    node.command = [
        *node.image.entry_point,
        "sh",
        "-c",
        "until [ -s /start ]; do sleep .1; done; sh -e /start",
    ]
    host.publish(32768, node, 9093)
    node.start()
    addresses = "PLAINTEXT://localhost:32768,BROKER://$(hostname -i):9092"
    node.path("/start").write_text(f"export KAFKA_ADVERTISED_LISTENERS={addresses}\n{steps}\n")
    node.wait_until(message, lambda: message in node.log())
    assert "console at http://localhost:32768/" in node.log()
    assert add_record(node) == 1
    exchange(host, "localhost:32768", "t")
    node.end(signal.SIGKILL)
    node.start()
    node.wait_until(message, lambda: message in node.log())
    assert add_record(node) == 2


@pytest.mark.parametrize(
    "point, data, command, variables",
    [
        ("/var/lib/dmq", "", [], {}),
        ("/var/lib/dmq", "dmq-data", ["server", "--set", "num.partitions=2"], {}),
        ("/var/lib/dmq", "", ["server", "--data-dir", "/var/lib/dmq"], {}),
        ("/bitnami", "kafka/data", [], {"KAFKA_CFG_NODE_ID": "1"}),
        ("/var/lib/kafka/data", "", [], {"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}),
    ],
)
def test_commands_for_the_earlier_image_find_its_data(system, host, point, data, command, variables):
    volume, stored = host.volume(), host.volume()
    assert system.run("tar", "-xf", RELEASED / "acd35c6/killed.tar.zst", "-C", stored).status == 0
    (meta,) = stored.rglob("meta.properties")
    (volume / data).mkdir(parents=True, exist_ok=True)
    topics = {folder.name[:-2] for folder in meta.parent.glob("[a-z]*-0")}
    meta.parent.rename(volume / data)
    assert system.run("chown", "-R", "10092:10092", volume).status == 0
    node = host.add("kafka")
    node.mounts = {"/var/lib/kafka/data": host.volume(), point: volume}
    node.environment = variables
    serve(node, *command)
    listed = json.loads(node.run_client("kcat", "-q", "-b", "127.0.0.1", "-L", "-J").output)["topics"]
    assert topics and topics <= {topic["topic"] for topic in listed}


@pytest.mark.parametrize(
    "point", ["/var/lib/dmq", "/var/lib/kafka", "/tmp/kafka-logs", "/bitnami/kafka/data"]
)
def test_records_stay_in_the_volume_with_each_command(host, point):
    node = host.add("kafka")
    node.mounts = {point: host.volume(), "/own": host.volume({"file": b"num.partitions=6\n"})}
    commands = [[], ["server", "--config", "/own/file"], [f"{CONFLUENT}/run"], ["/etc/kafka/docker/run"], []]
    for count, command in enumerate(commands, 1):
        serve(node, *command)
        assert add_record(node) == count
        node.stop()
        node.create()


def test_a_folder_of_another_user_is_refused_with_the_line_that_helps(host):
    node = host.add("kafka")
    node.mounts["/var/lib/kafka/data"] = host.volume()
    os.chown(node.mounts["/var/lib/kafka/data"], 1234, 100)
    node.start()
    assert node.wait() == 2
    (node.user,) = re.findall(r'user: "(.*)"', node.log())
    serve(node)
    assert add_record(node) == 1
    node.stop()
    node.mounts["/var/lib/kafka/data"].chmod(0o1777)
    node.user = "appuser"
    node.start()
    assert node.wait() == 2 and 'user: "1234:100"' in node.log()


@pytest.mark.parametrize("variables", [{}, {"KAFKA_NODE_ID": "7"}])
def test_edits_of_the_sample_file_apply_beside_variables(host, variables):
    node = host.add("kafka")
    node.environment = variables
    node.mounts = {"/data": host.volume(), "/docker-entrypoint-initdb.d": host.volume({})}
    file = "/opt/kafka/config/server.properties"
    edits = "s|^log.dirs=.*|log.dirs=/data|; s|//localhost:9092|//kafka:9092|"
    serve(node, "sh", "-c", f"sed -i '{edits}' {file} && exec kafka-server-start.sh {file}")
    for text in [
        "data in /data",
        "http://kafka:9092/",
        f"dmq node {7 if variables else 1},",
        "initdb.d runs only",
    ]:
        assert text in node.log()
    assert "is not read" not in node.log()


def test_a_mounted_file_and_the_list_of_topics_are_applied(host):
    node = host.add("kafka")
    node.mounts["/etc/dmq"] = host.volume({"apply.yaml": b"queues: [{name: jobs}]"})
    node.environment["KAFKA_CREATE_TOPICS"] = "events:2:1"
    node.environment["KAFKA_ADVERTISED_LISTENERS"] = "PLAINTEXT://kafka:9092"
    serve(node)
    node.wait_until("the definitions", lambda: "definitions applied" in node.log())
    assert node.run("dmq", "topic", "list").output.split() == ["dlq.jobs", "events", "jobs"]
