"""A replicated cluster that a release of dmq stored, and the backup that the release made of it.

    stored_cluster.py record DMQ SCRATCH RELEASE     writes cluster.tar.zst and cluster.json into RELEASE
    stored_cluster.py compare DMQ SCRATCH RELEASE    opens a copy, restores and continues the backup, and
                                                     prints differences

SCRATCH is an empty directory. The three nodes are killed after a change of leaders. They have replicated
transactions, a user, access control entries, a quota and a group.

test_earlier_releases.py calls it; docs/internals/testing.md tells how a release is added.
"""

import json
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import confluent_kafka
from confluent_kafka import TopicPartition

from archives import pack, unpack
from brokers import ScriptCluster
from checks import confluent_admin_client
from group_offsets import ask_coordinator, commit_offsets
from kill import NO_RECOVERY
from ports import free_port, taking_turns
from stored_data import FIRST_TIMESTAMP, differences
from waiting import PATIENCE_SECONDS, wait_for

TOPIC, PARTITIONS, GROUP = "orders", range(3), "billing"
USER, PASSWORD = "alice", "example-password"
ENTRIES = [["read", "topic:ord*"], ["read", f"group:{GROUP}"], ["write", f"topic:{TOPIC}", "--deny"]]
LISTS = ("acl", "quota", "user")
SETTINGS = [
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "super.users=User:ANONYMOUS",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    # The stored records and offsets are older than the default retention times.
    "log.retention.ms=-1",
    "offsets.retention.minutes=100000000",
]


def is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


class Nodes:
    """A cluster of one node for each port, with the data directories 1, 2, ... in `directory`."""

    def __init__(self, program, directory, ports):
        self.program, self.ports = program, ports
        self.sasl_ports = [free_port() for _ in ports]
        self.cluster = ScriptCluster(program, f"{directory}-logs", SETTINGS, len(ports), starts=False)
        self.cluster.folder = Path(directory)
        for node, port, sasl_port in zip(self.cluster.brokers, ports, self.sasl_ports, strict=True):
            # The metadata log has the voters' addresses, so a stored cluster needs its own ports.
            self.cluster.addresses[node.number] = f"127.0.0.1:{port}"
            node.settings["listeners"] = (
                f"PLAINTEXT://127.0.0.1:{port},SASL_PLAINTEXT://127.0.0.1:{sasl_port}"
            )
        self.bootstrap = self.cluster.bootstrap

    def start(self, *numbers):
        """Starts these nodes, or all, and waits until the cluster is complete and healthy."""
        numbers = numbers or self.cluster.founders
        own = [self.ports[number - 1] for number in numbers]
        wait_for(f"the ports {own} are free", lambda: all(is_free(port) for port in own))
        self.cluster.start(*numbers)
        wait_for("the cluster is healthy", self.is_healthy)

    def is_healthy(self):
        is_complete = all(self.cluster.online_count(node) == len(self.ports) for node in self.cluster.nodes)
        return is_complete and self.run("cluster", "health").returncode == 0

    def run(self, *words, text=None):
        return subprocess.run(
            [self.program, *words, "--bootstrap", self.bootstrap],
            input=text,
            capture_output=True,
            text=True,
            timeout=PATIENCE_SECONDS,
            check=False,
        )

    def dmq(self, *words, text=None):
        done = self.run(*words, text=text)
        assert done.returncode == 0, (
            f"dmq {' '.join(words)}: status {done.returncode}\n{done.stdout}{done.stderr}"
        )
        return done.stdout

    def expect_no_damage(self):
        for node in json.loads(self.dmq("cluster", "scrub", "--json"))["nodes"]:
            assert node["foundCount"] == 0 and node["verifiedBytes"] > 0, node


def write_transactions(nodes, numbers):
    """One transaction over all partitions for each number; every fourth is aborted."""
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": nodes.bootstrap, "transactional.id": TOPIC, "log_level": 0, **NO_RECOVERY}
    )
    producer.init_transactions(PATIENCE_SECONDS)
    for number in numbers:
        producer.begin_transaction()
        for partition in PARTITIONS:
            producer.produce(
                TOPIC,
                key=f"k{number}",
                value=f"order {number}",
                partition=partition,
                timestamp=FIRST_TIMESTAMP + number,
            )
        assert producer.flush(PATIENCE_SECONDS) == 0
        end = producer.abort_transaction if number % 4 == 3 else producer.commit_transaction
        end(PATIENCE_SECONDS)


def read_records(bootstrap, **login):
    """Partition, offset, timestamp, key and value of each committed record."""
    consumer = confluent_kafka.Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": GROUP,
            "enable.auto.commit": False,
            "check.crcs": True,
            "enable.partition.eof": True,
            "fetch.wait.max.ms": 10,
            "log_level": 0,
            **login,
        }
    )
    consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in PARTITIONS])
    rows, left = [], set(PARTITIONS)
    while left:
        message = consumer.poll(PATIENCE_SECONDS)
        assert message is not None, f"partitions {left} do not end"
        if message.error():
            assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
            left.discard(message.partition())
            continue
        rows.append(
            [
                message.partition(),
                message.offset(),
                message.timestamp()[1],
                message.key().decode(),
                message.value().decode(),
            ]
        )
    consumer.close()
    return sorted(rows)


def read_group(nodes):
    admin, request = (
        confluent_admin_client(nodes.bootstrap),
        [confluent_kafka.ConsumerGroupTopicPartitions(GROUP)],
    )
    group = ask_coordinator(
        lambda: admin.list_consumer_group_offsets(request)[GROUP].result(PATIENCE_SECONDS)
    )
    return sorted([place.partition, place.offset] for place in group.topic_partitions)


def read_list(nodes, name, like=None):
    """The objects that `dmq NAME list` prints, with the fields of `like` only: later releases add some."""
    rows = [json.loads(line) for line in nodes.dmq(name, "list", "--json").splitlines()]
    if like:
        rows = [{field: row.get(field) for field in like[0]} for row in rows]
    return sorted(rows, key=lambda row: json.dumps(row, sort_keys=True))


def read(nodes, like):
    """All that clients see. The records are read by the user, with the stored password and permissions."""
    login = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": USER,
        "sasl.password": PASSWORD,
    }
    admin = confluent_admin_client(nodes.bootstrap)
    partitions = admin.list_topics(timeout=PATIENCE_SECONDS).topics[TOPIC].partitions
    return {
        "records": read_records(f"127.0.0.1:{nodes.sasl_ports[0]}", **login),
        "replicas": [partitions[partition].replicas for partition in PARTITIONS],
        "group": read_group(nodes),
        **{name: read_list(nodes, name, like.get(name)) for name in LISTS},
    }


def record(program, scratch, release):
    nodes = Nodes(program, f"{scratch}/stored", [free_port() for _ in range(3)])
    nodes.start()
    nodes.dmq("topic", "create", TOPIC, "-p", str(len(PARTITIONS)), "-r", "3")
    nodes.dmq("user", "add", USER, "--password-file", "-", text=f"{PASSWORD}\n")
    for entry in ENTRIES:
        nodes.dmq("acl", "add", USER, *entry)
    nodes.dmq("quota", "set", "--user", USER, "consumer_byte_rate=5MB")
    write_transactions(nodes, range(5))
    nodes.cluster.stop(1, kills=True)
    write_transactions(nodes, range(5, 10))
    nodes.start(1)
    write_transactions(nodes, range(10, 15))
    consumer = confluent_kafka.Consumer(
        {"bootstrap.servers": nodes.bootstrap, "group.id": GROUP, "log_level": 0}
    )
    commit_offsets(
        consumer, [TopicPartition(TOPIC, partition, 10 + 2 * partition) for partition in PARTITIONS]
    )
    consumer.close()
    wait_for_markers(nodes, 14)
    content = read(nodes, {})
    nodes.dmq("backup", f"{scratch}/stored/backup")
    nodes.cluster.kill_all()
    pack(f"{scratch}/stored", f"{release}/cluster.tar.zst", "stored")
    with open(f"{release}/cluster.json", "w") as file:
        json.dump({"ports": nodes.ports, "content": content}, file, sort_keys=True)


def wait_for_markers(nodes, number):
    """A commit returns before the partitions have its markers."""
    wait_for(
        f"transaction {number} is visible",
        lambda: sum(row[3] == f"k{number}" for row in read_records(nodes.bootstrap)) == len(PARTITIONS),
    )


def renumbered(content):
    """What a restored cluster has: offsets count the records before, and there are no users."""

    def new_offset(partition, offset):
        return sum(row[0] == partition and row[1] < offset for row in content["records"])

    return {
        "records": [[row[0], new_offset(*row[:2]), *row[2:]] for row in content["records"]],
        "group": [[partition, new_offset(partition, offset)] for partition, offset in content["group"]],
        "acl": content["acl"],
        "quota": content["quota"],
    }


def restore(program, backup, content):
    """The differences between a new node that gets the backup, and the cluster that had `content`."""
    node = Nodes(program, f"{backup}-restored", [free_port()])
    node.start()
    node.dmq("restore", backup, "--check")
    done = node.run("restore", backup)
    assert done.returncode == 0 and "1 replica instead of 3" in done.stderr, done
    found = {
        "records": read_records(node.bootstrap),
        "group": read_group(node),
        **{name: read_list(node, name, content[name]) for name in ("acl", "quota")},
    }
    node.expect_no_damage()
    node.cluster.kill_all()
    return differences(renumbered(content), found, backup.rsplit("/", 1)[1])


def compare(program, scratch, release):
    with open(f"{release}/cluster.json") as file:
        stored = json.load(file)
    expected = stored["content"]
    for name in LISTS:
        expected[name].sort(key=lambda row: json.dumps(row, sort_keys=True))
    unpack(f"{release}/cluster.tar.zst", scratch)
    backup, continued = f"{scratch}/stored/backup", f"{scratch}/continued-backup"
    shutil.copytree(backup, continued)
    nodes = Nodes(program, f"{scratch}/stored", stored["ports"])
    with taking_turns(stored["ports"][0]):
        nodes.start()
        faults = list(differences(expected, read(nodes, expected), "cluster"))
        write_transactions(nodes, range(102, 105))
        wait_for_markers(nodes, 104)
        later = read(nodes, expected)
        nodes.dmq("backup", continued)
        nodes.expect_no_damage()
        nodes.cluster.kill_all()
    faults += restore(program, backup, expected)
    faults += restore(program, continued, later)
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    {"record": record, "compare": compare}[sys.argv[1]](*sys.argv[2:])
