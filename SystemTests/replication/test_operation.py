"""What an operator does with a cluster: rolling restarts, health, the balancer, drains and replacements."""

import shutil
import threading

import confluent_kafka
import pytest

from clusters import FIXED_LEADERS, Cluster, http
from harness import AUTHORIZER
from leaders import WITHOUT_DEMOTIONS
from scripts.group_offsets import fetch_offsets
from scripts.rest import Client
from scripts.waiting import PATIENCE_SECONDS, wait_for


class Load(threading.Thread):
    """Writes with acks=all, and notes each time that a broker finds too few in-sync replicas."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.ending = threading.Event()
        self.acknowledged = 0
        self.errors = []
        self.producer = confluent_kafka.Producer(
            {"bootstrap.servers": cluster.bootstrap, "acks": "all", "retries": 0, "linger.ms": 20}
        )
        self.start()

    def run(self):
        def delivered(error, _):
            if error:
                self.errors.append(error.name())
            else:
                self.acknowledged += 1

        while not self.ending.wait(0.02):
            self.producer.produce("events", b"x" * 100, on_delivery=delivered)
            self.producer.poll(0)
        self.producer.flush(PATIENCE_SECONDS)

    def end(self):
        self.ending.set()
        self.join()


@pytest.mark.seconds(15)
def test_a_rolling_restart_that_follows_the_probe_keeps_enough_replicas_in_sync(system):
    cluster = Cluster(system, WITHOUT_DEMOTIONS)
    cluster.dmq("topic", "create", "events", "--partitions", "3")
    load = Load(cluster)
    cluster.throttle(1000)
    cluster.stop(3)
    cluster.fill(8000)
    cluster.start(3, waits=False)
    wait_for(
        "the reason", lambda: "not in sync yet" in cluster.http(3, "/health/ready")[1].get("message", "")
    )
    assert cluster.http(3, "/health/serving") == (200, {"status": "SERVING"})
    cluster.throttle(None)
    for node in (3, 2, 1):
        if node != 3:
            cluster.stop(node)
            cluster.start(node, waits=False)
        wait_for("the probe", lambda node=node: cluster.is_ready(node))
        _, topic = cluster.http(node, "/api/v1/metadata/topics/events")
        assert all(node in partition["isr"] for partition in topic["partitions"])
    load.end()
    assert load.acknowledged > 0
    assert not [name for name in load.errors if name.startswith("NOT_ENOUGH_REPLICAS")]

    # The last node stays in its load balancer, and a start of all nodes at once comes to an end.
    cluster.stop(3, kills=True)
    cluster.stop(2, kills=True)
    wait_for(
        "the loss of the quorum", lambda: cluster.http(1, "/api/v1/raft/status")[1].get("leaderId", -1) == -1
    )
    assert cluster.http(1, "/health/ready")[0] == 200
    cluster.stop(1, kills=True)
    cluster.start(1, 2, 3)


@pytest.mark.seconds(10)
def test_health_names_the_way_out_when_the_last_in_sync_replica_returns_empty(system):
    # Without eligible leader replicas only the last in-sync replica is known to have all records.
    cluster = Cluster(system, {**FIXED_LEADERS, "dmq.new.cluster.features": "kafka-3.9"}, voters=1)
    cluster.start(2, 3)
    cluster.dmq("topic", "create", "events")
    cluster.http(1, "/api/v1/metadata/reassignments", {"topic": "events", "partition": 0, "replicas": [2, 3]})
    wait_for("the move", lambda: [sorted(one["isr"]) for one in cluster.partitions("events")] == [[2, 3]])
    cluster.fill(10)
    cluster.stop(3)
    cluster.stop(2)
    cluster.start(3)
    wait_for("the cause", lambda: "records are offline, on broker 2; start broker 2" in cluster.health())
    assert "nothing was changed" in cluster.dmq("broker", "replace", "2", "1", status=1)

    shutil.rmtree(cluster.data(2))
    cluster.start(2)
    command = "dmq topic elect-leaders events --unclean"
    health = wait_for("the loss", lambda: "has lost its log" in (text := cluster.health()) and text)
    assert command in health
    assert any(command in one["hint"] for one in cluster.http(1, "/api/v1/overview")[1]["problems"])
    cluster.dmq(*command.split()[1:])
    wait_for("the report", lambda: "the last records of events-0 may be missing" in cluster.health())
    cluster.dmq("set-aside", "discard", "events", "--execute")
    wait_for("health", lambda: "all is well" in cluster.health())
    assert len(cluster.dmq("consume", "events", "--exit").splitlines()) == 10


def transact(cluster, offset):
    """Writes a record and commits an offset of the group billing, in one transaction."""
    common = {"bootstrap.servers": cluster.bootstrap}
    consumer = confluent_kafka.Consumer({**common, "group.id": "billing"})
    producer = confluent_kafka.Producer({**common, "transactional.id": "biller"})
    producer.init_transactions(PATIENCE_SECONDS)
    (before,) = fetch_offsets(consumer, [confluent_kafka.TopicPartition("events", 0)])
    producer.begin_transaction()
    producer.produce("events", b"bill", partition=0)
    position = [confluent_kafka.TopicPartition("events", 0, offset)]
    producer.send_offsets_to_transaction(position, consumer.consumer_group_metadata(), PATIENCE_SECONDS)
    producer.commit_transaction(PATIENCE_SECONDS)
    consumer.close()
    return before.offset


@pytest.mark.seconds(25)
def test_one_command_replaces_a_dead_voter_and_then_a_live_one(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "events", "--partitions", "6")
    cluster.fill(600)
    transact(cluster, 1)
    cluster.stop(3, kills=True)
    cluster.wait_offline(3)
    assert "broker 4 is not online" in cluster.dmq("broker", "replace", "3", "4", status=1)
    cluster.start(4)
    cluster.catch_up()
    planned = cluster.dmq("broker", "replace", "3", "4", "--dry-run")
    assert "14 replicas of broker 3 would move to broker 4" in planned
    assert (cluster.voters(), cluster.replica_count(3)) == ([1, 2, 3], 14)

    # A pause makes the first run end half-way.
    cluster.balance("--pause")
    assert "paused: " in cluster.dmq("broker", "replace", "3", "4", status=1)
    assert (cluster.voters(), cluster.replica_count(3)) == ([1, 2, 4], 14)
    cluster.balance("--resume")
    assert "broker 3 is unregistered" in cluster.dmq("broker", "replace", "3", "4")
    wait_for("health", lambda: "all is well: 3 brokers, 3 voters" in cluster.health())
    cluster.catch_up()
    assert (cluster.replica_count(3), cluster.replica_count(4)) == (0, 14)
    assert "nothing is left to do" in cluster.dmq("broker", "replace", "3", "4")
    assert transact(cluster, 2) == 1

    cluster.start(5)
    cluster.catch_up()
    assert "stop it, and run this command again" in cluster.dmq("broker", "replace", "2", "5")
    cluster.stop(2)
    cluster.wait_offline(2)
    assert "broker 2 is unregistered" in cluster.dmq("broker", "replace", "2", "5")
    wait_for("health", lambda: "all is well: 3 brokers, 3 voters" in cluster.health())
    assert cluster.voters() == [1, 4, 5]
    assert transact(cluster, 3) == 2
    assert len(cluster.dmq("consume", "events", "--exit").splitlines()) == 603
    assert cluster.balance()["placedByHandCount"] == 0


@pytest.mark.seconds(10)
def test_what_an_unregistered_broker_leaves_behind_is_named_and_can_be_drained(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "events", "--partitions", "3", "--replicas", "2")
    cluster.stop(3)
    cluster.wait_offline(3)
    warnings = cluster.dmq("broker", "unregister", "3")
    assert "still has 2 replicas" in warnings
    assert "still a voter" in warnings
    assert "broker 3 is not registered, but has 2 replicas" in cluster.health()
    cluster.catch_up()
    assert "has no replicas" in cluster.dmq("broker", "drain", "3", "--timeout", "100s")
    cluster.dmq("cluster", "remove-controller", "3")
    health = wait_for("health", lambda: (text := cluster.health()) and "no voter may fail" in text and text)
    assert "advice: two voters tolerate no failure" in health
    # For two fetch time-outs after its stop, node 3 still counts as running, which has advice of its own.
    overview = "/api/v1/overview"
    wait_for("the advice", lambda: "Two voters" in str(cluster.http(1, overview)[1].get("advice", [])[-1:]))


@pytest.mark.seconds(20)
def test_the_balancer_is_shown_paused_cancelled_and_awaited_by_command_and_rest(system):
    cluster = Cluster(system, WITHOUT_DEMOTIONS, voters=1)
    cluster.start(2)
    cluster.dmq("topic", "create", "events", "--partitions", "6", "--replicas", "1")
    cluster.fill(18_000)
    cluster.throttle(1000)
    assert cluster.dmq("cluster", "balance", "--pause").startswith("paused: ")
    cluster.start(3)
    rest = Client(cluster.addresses[2])
    wait_for("all sizes", lambda: sum(one["bytes"] for one in cluster.balance()["brokers"]) >= 18_000_000)
    plan = wait_for("a plan", lambda: (status := cluster.balance("--dry-run"))["remainingBytes"] and status)
    assert {move["target"] for move in plan["moves"]} == {3}
    assert rest.post("/api/v1/balance/start?dryRun=true", None, 200)["moves"] == plan["moves"]
    assert rest.get("/api/v1/balance").keys() == plan.keys()
    assert "paused: " in cluster.dmq("cluster", "balance", "--wait", status=1)
    assert cluster.replica_count(3) == 0

    assert rest.post("/api/v1/balance/resume", None, 200)["state"] != "paused"
    wait_for("a copy", lambda: "running" in cluster.dmq("cluster", "balance"))
    assert "reverted\npaused: " in cluster.dmq("cluster", "balance", "--cancel")
    wait_for("the end of the copies", lambda: rest.get("/api/v1/balance")["runningCount"] == 0)
    cluster.throttle(None)
    assert "balanced: " in cluster.dmq("cluster", "balance", "--resume", "--wait")
    wait_for("the share of broker 3", lambda: cluster.replica_count(3) == 2)

    replicas = cluster.partitions("events")[0]["replicas"]
    rest.post(
        "/api/v1/metadata/reassignments",
        {"topic": "events", "partition": 0, "replicas": [replicas[0] % 3 + 1]},
        200,
    )
    wait_for("a placement by hand", lambda: cluster.balance()["placedByHandCount"] == 1)
    assert cluster.balance("--release", "events")["changedCount"] == 1

    assert "broker 2 is cordoned and has no replicas" in cluster.dmq(
        "broker", "drain", "2", "--timeout", "100s"
    )
    assert [broker["isDraining"] for broker in cluster.balance()["brokers"]] == [False, True, False]
    cluster.dmq("broker", "uncordon", "2")
    assert [broker["isDraining"] for broker in cluster.balance()["brokers"]] == [False] * 3
    assert "write --pause" in cluster.dmq("cluster", "balance", "pause", status=2)
    assert "give one of them" in cluster.dmq("cluster", "balance", "--cancel", "--dry-run", status=2)


def test_seeing_the_balancer_needs_describe_and_steering_it_needs_alter(system):
    users = " ".join(f'user_{name}="secret"' for name in ("admin", "watcher", "stranger"))
    broker = system.broker(
        {
            **AUTHORIZER,
            "listeners": "CLIENTS://127.0.0.1:0",
            "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.clients.plain.sasl.jaas.config": (
                f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};"
            ),
            "super.users": "User:admin",
        }
    )

    def dmq(user, *words):
        login = [
            "security.protocol=SASL_PLAINTEXT",
            "sasl.mechanism=PLAIN",
            f"sasl.username={user}",
            "sasl.password=secret",
        ]
        return system.run(
            system.dmq, *words, "-b", broker.address, *(word for one in login for word in ("-X", one))
        )

    assert dmq("admin", "acl", "add", "watcher", "describe", "cluster").status == 0
    for user, sees, steers in (("stranger", False, False), ("watcher", True, False), ("admin", True, True)):
        assert (dmq(user, "cluster", "balance").status == 0) == sees
        assert (dmq(user, "cluster", "balance", "--pause").status == 0) == steers
        assert http(broker.address, "/api/v1/balance", user=user)[0] == (200 if sees else 403)
        assert http(broker.address, "/api/v1/balance/cancel", {}, user)[0] == (200 if steers else 403)
        assert (dmq(user, "cluster", "scrub", "--status").status == 0) == sees
        assert ("no damage remains" if steers else "lacks the permission") in dmq(
            user, "cluster", "scrub"
        ).output
        assert http(broker.address, "/api/v1/scrub", user=user)[0] == (200 if sees else 403)
        assert http(broker.address, "/api/v1/scrub/start", {}, user)[0] == (200 if steers else 403)
    assert dmq("watcher", "cluster", "health").status == 0
    assert http(broker.address, "/health/ready")[0] == 200
