"""The Kafka Streams application in java/streams, with the libraries and the broker of a Kafka release."""

import re
import signal
import time
from collections import defaultdict

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from clusters import NODES, SMALL_NODES, Cluster
from harness import ROOT
from kafka_installation import KafkaInstallation
from scripts.group_offsets import fetch_offsets
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, wait_for

pytestmark = [pytest.mark.release, pytest.mark.kafka, pytest.mark.seconds(120)]

SOURCES = ROOT / "SystemTests/java/streams"
GROUP = "shop"
INPUTS = ("orders", "payments")
PARTITIONS = 2
# The join and the sum have one task each for every partition.
TASKS = 2 * PARTITIONS
WINDOW_MS = 60_000
SESSION_MS = 10_000

# The application has these settings in a classic group, and the brokers in a streams group.
CLASSIC_GROUP = {"num.standby.replicas": 1, "session.timeout.ms": SESSION_MS, "heartbeat.interval.ms": 500}
STREAMS_GROUPS = {
    "group.streams.num.standby.replicas": 1,
    "group.streams.session.timeout.ms": SESSION_MS,
    "group.streams.min.session.timeout.ms": SESSION_MS,
    "group.streams.heartbeat.interval.ms": 500,
    "group.streams.min.heartbeat.interval.ms": 500,
}


@pytest.fixture
def kafka(request, system):
    if not request.config.option.kafka:
        pytest.skip("name a release of Kafka with --kafka")
    installation = KafkaInstallation(system, request.config.option.kafka.absolute())
    installation.compile(*SOURCES.glob("*.java"))
    return installation


class Application:
    """The instances of Revenue.java, their input, and the results that it must give."""

    def __init__(self, kafka, bootstrap, replicas):
        self.kafka, self.bootstrap, self.replicas = kafka, bootstrap, replicas
        self.system = kafka.system
        self.instances = {}
        self.sent = 0
        self.first_time = int(time.time() - 3600) * 1000
        # Both have a list for each customer and window.
        self.amounts, self.totals = defaultdict(list), defaultdict(list)
        for topic in (*INPUTS, "revenue"):
            self.dmq("topic", "create", topic, "--partitions", PARTITIONS, "--replicas", replicas)
        client = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 500, "log_level": 2}
        self.producer = Producer({**client, "enable.idempotence": True})
        self.consumer = Consumer({**client, "group.id": GROUP, "enable.auto.commit": False})
        self.consumer.assign([TopicPartition("revenue", one, OFFSET_BEGINNING) for one in range(PARTITIONS)])

    def dmq(self, *words):
        finished = self.system.run(self.system.dmq, *words, "-b", self.bootstrap, "--timeout", "2m")
        assert finished.status == 0
        return finished.output

    def start(self, protocol, *names):
        for name in names:
            settings = {
                "application.id": GROUP,
                "bootstrap.servers": self.bootstrap,
                "group.protocol": protocol,
                "processing.guarantee": "exactly_once_v2",
                "replication.factor": self.replicas,
                "state.dir": self.system.folder / f"state-{name}",
                "commit.interval.ms": 500,
                # Without a cache every payment gives one result.
                "statestore.cache.max.bytes": 0,
                **(CLASSIC_GROUP if protocol == "classic" else {}),
            }
            command = self.kafka.command("Revenue", *(f"{key}={value}" for key, value in settings.items()))
            self.instances[name] = self.system.start(f"instance-{name}", *command)

    def stop(self, *names, kills=False):
        for name in names:
            process, _ = self.instances.pop(name)
            process.send_signal(signal.SIGKILL if kills else signal.SIGTERM)
            process.wait(PATIENCE_SECONDS)

    def signal_all(self, number):
        for process, _ in self.instances.values():
            process.send_signal(number)

    def send(self, count):
        for order in range(self.sent, self.sent + count):
            customer, moment = f"customer-{order % 7}", self.first_time + 500 * order
            self.producer.produce("orders", customer, str(order), timestamp=moment)
            self.producer.produce("payments", str(order), str(order), timestamp=moment)
            self.amounts[f"{customer} {moment - moment % WINDOW_MS}"].append(order)
        self.sent += count

    def receive(self):
        """Reads committed results, and returns how many there are by now."""
        for name, (process, _) in self.instances.items():
            assert process.poll() is None, f"instance {name} has ended"
        for record in self.consumer.consume(10_000, 0):
            if not record.error():
                self.totals[record.key().decode()].append(tuple(map(int, record.value().split())))
        return sum(map(len, self.totals.values()))

    def has_all_tasks(self):
        """Whether every instance works, and every task has a standby if there is a second instance."""
        actives = standbys = 0
        for _, log in self.instances.values():
            lines = re.findall(r"^state=(\w+) active=(\d+) standby=(\d+)$", log.read_text(), re.M)
            state, active, standby = lines[-1] if lines else ("CREATED", "0", "0")
            if state != "RUNNING" or active == "0":
                return False
            actives, standbys = actives + int(active), standbys + int(standby)
        return (actives, standbys) == (TASKS, TASKS if len(self.instances) > 1 else 0)

    def work(self):
        """Sends until the application has recovered. It returns while transactions are open."""
        goal = self.sent + 50

        def has_recovered():
            self.send(2)
            return self.receive() >= goal and self.has_all_tasks()

        wait_for("new results, and an owner and a standby for each task", has_recovered)

    def committed(self):
        places = [TopicPartition(topic, one) for topic in INPUTS for one in range(PARTITIONS)]
        return sum(place.offset for place in fetch_offsets(self.consumer, places))

    def expect_exact_results(self):
        assert self.producer.flush(PATIENCE_SECONDS) == 0
        wait_for("all results", lambda: self.receive() >= self.sent)
        wait_for("all offsets", lambda: self.committed() == len(INPUTS) * self.sent)
        self.receive()
        assert self.totals.keys() == self.amounts.keys()
        for key, amounts in self.amounts.items():
            counts, sums = zip(*self.totals[key], strict=True)
            assert counts == tuple(range(1, len(amounts) + 1)), key
            steps = [after - before for before, after in zip((0, *sums), sums, strict=False)]
            assert sorted(steps) == amounts, key

    def streams_group(self):
        finished = self.system.run(*self.kafka.command("DescribeGroup", self.bootstrap, GROUP))
        assert finished.status == 0
        return re.findall(r"^fact: (.*)", finished.output, re.M)


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_results_are_exact_while_instances_and_brokers_are_killed(system, kafka, protocol):
    cluster = Cluster(system, STREAMS_GROUPS if protocol == "streams" else {})
    application = Application(kafka, cluster.bootstrap, replicas=3)
    application.start(protocol, "a", "b")
    application.work()
    application.stop("a", kills=True)
    application.work()
    application.start(protocol, "a")
    application.work()
    # Every node is killed once, and so are the coordinators and the controller.
    for node in NODES:
        cluster.stop(node, kills=True)
        if node == NODES[-1]:
            application.stop("b", kills=True)
        application.work()
        cluster.start(node)
        wait_for("replicas in sync", lambda: "all is well" in cluster.health(), pause=1)
        application.work()
    application.expect_exact_results()


def test_an_application_moves_from_a_classic_to_a_streams_group_with_its_offsets(system, kafka):
    cluster = Cluster(system, STREAMS_GROUPS)
    application = Application(kafka, cluster.bootstrap, replicas=3)
    application.start("classic", "a")
    application.work()
    application.stop("a")
    wait_for("an empty group", lambda: "empty" in application.dmq("group", "list").lower(), pause=1)
    # Without its offsets the application would repeat the earlier orders, or skip these.
    application.send(100)
    application.start("streams", "a", "b")
    application.work()
    application.expect_exact_results()
    # The coordinator now reads the records of both types of group.
    cluster.crash()
    application.work()
    application.expect_exact_results()
    assert sum(fact.startswith("subtopology") for fact in application.streams_group()) == 2


@pytest.mark.parametrize("first, second", [("kafka", "dmq"), ("dmq", "kafka")])
def test_kafka_and_dmq_open_each_other_s_streams_groups(system, kafka, first, second):
    address, controller = (f"127.0.0.1:{free_port()}" for _ in range(2))
    data = system.new_path("data")
    settings = {
        **SMALL_NODES,
        **STREAMS_GROUPS,
        "node.id": 1,
        "process.roles": "broker,controller",
        "listeners": f"PLAINTEXT://{address},CONTROLLER://{controller}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{controller}",
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "group.streams.session.timeout.ms": 60_000,
    }
    start = {
        "kafka": lambda: kafka.start_node({**settings, "log.dirs": data}),
        "dmq": lambda: system.broker(settings, data).process,
    }
    node = start[first]()
    application = Application(kafka, address, replicas=1)
    application.start("streams", "a", "b")
    application.work()
    application.expect_exact_results()
    for program in (second, first):
        # Running instances would join again, and so hide the loss of their group.
        application.signal_all(signal.SIGSTOP)
        group = application.streams_group()
        assert sum(" process " in fact for fact in group) == 2
        node.terminate()
        node.wait(PATIENCE_SECONDS)
        node = start[program]()
        assert application.streams_group() == group
        application.signal_all(signal.SIGCONT)
        application.work()
        application.expect_exact_results()
