"""REST: logins, users, ACLs, quotas, transactions and the history, with the permissions of the caller."""

import contextlib
import http.client

import confluent_kafka
import pytest

from clusters import NODES, WITHOUT_BALANCER, Cluster
from harness import SECURED, SECURED_NODES
from rest_client import TIMEOUT_SECONDS, Rest, basic
from scripts.group_offsets import commit_offsets
from scripts.waiting import eventually


@pytest.fixture
def broker(system):
    broker = system.broker(SECURED)
    yield broker
    assert broker.stop() == 0


@pytest.fixture
def admin(broker):
    return Rest(broker.address, basic("admin"))


def audited(system, *words):
    """Waits for a line of the audit log with all these words."""

    def lines():
        return [line for log in system.folder.glob("*broker.log") for line in log.read_text().splitlines()]

    return eventually(lambda: any(all(word in line for word in ("changed", *words)) for line in lines()))


def test_a_session_stands_for_its_user_until_logout_or_a_new_password(broker, admin):
    def session(user):
        login = Rest(broker.address, basic(user)).post("login", status=201)
        assert login["user"] == user
        return Rest(broker.address, {"Authorization": f"Session {login['token']}"})

    plain = session("admin")
    plain.post("users", {"name": "alice", "password": "secret"})
    scram = session("alice")
    assert "User:alice lacks the permission Describe on the cluster" in scram.get("users", 403)["message"]
    assert admin.send("POST", "login", None, basic("alice", "wrong")).status == 401
    plain.post("login", status=401)
    assert Rest(broker.addresses[1]).send("GET", "users", None, plain.headers).status == 401
    plain.post("users", {"name": "alice", "password": "another"})
    scram.get("metadata/topics", 401)
    plain.call("DELETE", "login")
    plain.get("users", 401)
    admin.call("DELETE", "login", status=400)


def test_a_removed_user_loses_an_open_connection_and_the_session_for_good(broker, admin):
    alice = {"name": "alice", "password": "secret"}
    admin.post("users", alice)
    token = Rest(broker.address, basic("alice")).post("login", status=201)["token"]
    connection = http.client.HTTPConnection(broker.address, timeout=TIMEOUT_SECONDS)

    def status():
        connection.request("GET", "/api/v1/groups", headers={"Authorization": f"Session {token}"})
        response = connection.getresponse()
        response.read()
        return response.status

    with contextlib.closing(connection):
        assert status() == 200
        admin.call("DELETE", "users/alice")
        eventually(lambda: status() == 401)
        admin.post("users", alice)
        assert status() == 401


def test_users_are_added_changed_and_removed(system, admin):
    both = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
    assert admin.post("users", {"name": "a/é", "password": "old", "iterations": 5000})["mechanisms"] == both
    admin.call("DELETE", f"users/a%2F%C3%A9?mechanism={both[0]}")
    admin.post("users", {"name": "a/é", "password": "new"})
    credentials = [{"mechanism": both[1], "iterations": 5000}]
    assert admin.get("users")["users"] == [{"name": "a/é", "credentials": credentials}]
    assert admin.send("GET", "groups", None, basic("a/é", "new")).status == 200
    for wrong in (
        {"name": ""},
        {"name": "x" * 40_000},
        {"password": ""},
        {"iterations": 1},
        {"mechanism": "PLAIN"},
    ):
        admin.post("users", {"name": "b", "password": "p", **wrong}, 400)
    admin.call("DELETE", "users/a%2F%C3%A9")
    admin.call("DELETE", "users/a%2F%C3%A9", status=404)
    assert audited(system, "User:admin", "removedPasswordOf")


def test_quotas_are_set_and_removed(system, admin):
    quota = {
        "entity": {"user": "a", "clientId": None},
        "values": {"producer_byte_rate": 1000, "request_percentage": 2.5},
    }
    admin.post("quotas", quota)
    assert admin.get("quotas")["quotas"] == [quota]
    for values in ({}, {"unknown": 1}, {"producer_byte_rate": "1"}, {"producer_byte_rate": -1}):
        admin.post("quotas", {**quota, "values": values}, 400)
    for entity in ({}, {"group": "a"}, {"user": "x" * 40_000}):
        admin.post("quotas", {**quota, "entity": entity}, 400)
    admin.post("quotas", {**quota, "values": dict.fromkeys(quota["values"])})
    assert admin.get("quotas")["quotas"] == []
    assert audited(system, "User:admin", "quotasOf")


def test_a_user_with_read_sees_the_topic_and_its_records_and_changes_nothing(system, broker, admin):
    bob = Rest(broker.address, basic("bob"))
    assert admin.create_topic("t", config={"cleanup.policy": "compact"})["config"] == {
        "cleanup.policy": "compact"
    }
    admin.post("storage/topics/t/records", {"key": "k"}, 201)
    entry = admin.allow("bob", "Read", "Topic", "t")
    other = {
        **entry,
        "permission": "Deny",
        "operation": "All",
        "patternType": "Prefixed",
        "host": "10.0.0.1",
    }
    admin.post("acls", other, 201)
    assert admin.get("acls") == {"isEnforced": True, "acls": [other, entry]}

    topic = bob.get("metadata/topics/t")
    assert topic["config"] == {} and topic["isConfigHidden"]
    assert len(bob.get("storage/topics/t/records?order=newest")["records"]) == 1
    assert admin.get("rejections")["rejections"] == []
    for path, body, permission in [
        ("history", None, "Describe on the cluster"),
        ("acls", None, "Describe on the cluster"),
        ("quotas", None, "DescribeConfigs on the cluster"),
        ("transactions/x", None, "Describe on transactional ID x"),
        ("metadata/topics/u/groups", None, "Describe on topic u"),
        ("acls", entry, "Alter on the cluster"),
        ("acls/delete", entry, "Alter on the cluster"),
        ("users", {"name": "a", "password": "b"}, "Describe on the cluster"),
        ("quotas", {"entity": {"user": "a"}, "values": {"producer_byte_rate": 1}}, "AlterConfigs"),
        ("storage/topics/t/records", {"key": "k"}, "Write on partition 0 of topic t"),
    ]:
        message = bob.call("POST" if body else "GET", path, body, 403)["message"]
        assert f"User:bob lacks the permission {permission}" in message
    bob.post("metadata/topics/t/partitions", {"numPartitions": 2}, 403)

    for wrong in ({"principal": 1}, {"host": "name"}, {"operation": "Any"}, {"resourceName": None}):
        admin.post("acls", {**entry, **wrong}, 400)
    admin.post("acls/delete", entry)
    admin.post("acls/delete", entry, 404)
    assert admin.get("acls")["acls"] == [other]
    bob.get("metadata/topics/t", 403)
    assert audited(system, "User:admin", "deleteACLs")


def test_partitions_are_added_and_the_readers_of_a_topic_are_listed(system):
    rest = Rest(
        system.broker({"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}).address
    )
    assert rest.get("acls") == {"isEnforced": False, "acls": []}
    rest.post("acls", {"principal": "User:a", "operation": "All", "resourceType": "Cluster"}, 409)
    assert rest.get("transactions")["transactions"] == []
    rest.get("transactions/x", 404)
    rest.create_topic("t")
    rest.create_topic("unread")
    rest.post("metadata/topics/t/partitions?preview=true", {"numPartitions": 5})
    rest.post("metadata/topics/t/partitions", {"numPartitions": 3})
    for count in (3, 2**31 - 1):
        rest.post("metadata/topics/t/partitions", {"numPartitions": count}, 400)
    assert rest.get("metadata/topics/t")["numPartitions"] == 3

    consumer = confluent_kafka.Consumer({"bootstrap.servers": rest.address, "group.id": "g"})
    consumer.subscribe(["t"])
    eventually(lambda: consumer.poll(0) is None and consumer.assignment())
    (group,) = rest.get("metadata/topics/t/groups")["groups"]
    assert (group["groupId"], group["memberCount"], group["lag"]) == ("g", 1, None)
    assert rest.get("metadata/topics/unread/groups") == {
        "groups": [],
        "missingBrokers": [],
        "isComplete": True,
    }
    consumer.close()


def secured_cluster(system):
    settings = {
        **SECURED_NODES,
        **WITHOUT_BALANCER,
        "sasl.mechanism.controller.protocol": "PLAIN",
        "dmq.lanes": "2",
    }
    return Cluster(system, defaults=settings, listener="CLIENTS")


def client_settings(rest):
    return {
        "bootstrap.servers": rest.address,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "admin",
        "sasl.password": "secret",
    }


def check_abort(system, admin, name):
    producer = confluent_kafka.Producer(
        {**client_settings(admin), "transactional.id": name, "transaction.timeout.ms": 600_000}
    )
    producer.init_transactions(TIMEOUT_SECONDS)
    producer.begin_transaction()
    producer.produce("t", "aborted", partition=0)
    producer.flush(TIMEOUT_SECONDS)
    first = admin.get("transactions")["transactions"][0]
    assert (first["transactionalId"], first["state"]) == (name, "Ongoing")
    assert first["partitions"] == [{"topic": "t", "partition": 0}] and first["startedAt"] > 0

    bob = Rest(admin.address, basic("bob"))
    assert name not in str(bob.get("transactions"))
    admin.allow("bob", "Describe", "TransactionalId", name)
    eventually(lambda: name in str(bob.get("transactions")))
    assert bob.get(f"transactions/{name}")["partitions"] == []
    bob.post(f"transactions/{name}/abort", status=403)
    assert admin.post(f"transactions/{name}/abort")["state"] != "Ongoing"
    admin.post(f"transactions/{name}/abort", status=409)
    with pytest.raises(confluent_kafka.KafkaException):
        producer.commit_transaction(TIMEOUT_SECONDS)
    assert audited(system, "User:admin", f"TransactionalId:{name}", "abort")


def test_a_transaction_is_aborted(system, admin):
    admin.create_topic("t")
    check_abort(system, admin, "stuck")


def commit_everywhere(admin, partitions, offset):
    consumer = confluent_kafka.Consumer({**client_settings(admin), "group.id": "g"})
    places = [confluent_kafka.TopicPartition("t", partition, offset) for partition in range(partitions)]
    commit_offsets(consumer, places)
    consumer.close()


def total(history, rate):
    return round(sum(point[rate] for point in history["points"]) * history["intervalMs"] / 1000)


def history_after_now(admin):
    """Waits for a point that was sampled after this call."""
    now = admin.get("history")["timestamp"]
    eventually(
        lambda: any(point["lag"] is not None for point in admin.get(f"history?since={now + 100}")["points"])
    )
    return admin.get("history")


@pytest.mark.seconds(15)
def test_the_history_has_traffic_latency_lag_and_disk_use(admin):
    for name in ("t", "deleted"):
        admin.create_topic(name)
        admin.post(f"storage/topics/{name}/records", {"records": [{"value": "x" * 100}] * 10}, 201)
    admin.get("storage/topics/t/partitions/0")
    admin.call("DELETE", "metadata/topics/deleted")
    commit_everywhere(admin, 1, 3)
    history = history_after_now(admin)
    assert (total(history, "recordsInPerSecond"), total(history, "recordsOutPerSecond")) == (20, 10)
    assert total(history, "bytesInPerSecond") == 2 * total(history, "bytesOutPerSecond") > 2000
    busy = [point for point in history["points"] if point["produceCount"]]
    assert busy and all(0 < point["produceP50Ms"] <= point["produceP99Ms"] for point in busy)
    last = history["points"][-1]
    assert last["lag"] == 7 and 1000 < last["logBytes"] < last["diskUsedBytes"] <= last["diskTotalBytes"]
    admin.get("history?broker=9", 404)


@pytest.mark.release
@pytest.mark.seconds(40)
def test_each_node_of_a_secured_cluster_answers_for_all_and_names_missing_brokers(system):
    cluster = secured_cluster(system)
    admins = [Rest(cluster.addresses[node], basic("admin")) for node in NODES]
    admin = admins[0]
    eventually(lambda: all(one.get("history")["brokers"] == [1, 2, 3] for one in admins))
    admin.create_topic("t", 3, replicationFactor=3)
    admin.create_topic("single", 3, replicationFactor=1)
    admin.post("storage/topics/t/records", {"records": [{"key": str(key)} for key in range(60)]}, 201)
    commit_everywhere(admin, 3, 1)
    eventually(lambda: history_after_now(admin)["points"][-1]["lag"] == 57)
    for one in admins:
        history = one.get("history")
        assert total(history, "recordsInPerSecond") == 60 and history["points"][-1]["brokerCount"] == 3
        assert [group["lag"] for group in one.get("metadata/topics/t/groups")["groups"]] == [57]
    assert sum(total(admin.get(f"history?broker={node}"), "recordsInPerSecond") for node in NODES) == 60
    for number, one in enumerate(admins):
        check_abort(system, one, f"stuck-{number}")
        one.post("users", {"name": f"user-{number}", "password": "secret"})
        assert audited(system, "User:admin", f"user-{number}")

    # Without HTTP a broker answers as one of an earlier release does.
    system.broker(
        {
            **cluster.settings_of(1),
            "node.id": "4",
            "process.roles": "broker",
            "listeners": "CLIENTS://127.0.0.1:0",
            "dmq.http.enabled": "false",
        }
    )
    eventually(lambda: admin.get("history")["unsupportedBrokers"] == [4])
    cluster.stop(3, kills=True)
    eventually(lambda: admin.get("history")["missingBrokers"] == [3])

    def marks():
        topics = admin.get("metadata/topics")["topics"]
        return [
            (t["offlinePartitions"], t["underReplicatedPartitions"]) for t in topics if not t["isInternal"]
        ]

    eventually(lambda: marks() == [(1, 0), (0, 3)])


def test_rejections_leave_out_nodes_but_not_clients_with_the_name_of_one(broker, admin):
    admin.create_topic("t", config={"max.message.bytes": 100})
    admin.allow("bob", "Write", "Topic", "t")
    for user in ("node", "bob"):
        producer = confluent_kafka.Producer(
            {**client_settings(admin), "sasl.username": user, "client.id": "dmq-node-2"}
        )
        producer.produce("t", "x" * 200)
        producer.flush(TIMEOUT_SECONDS)
    assert {one["details"]["principal"] for one in admin.get("rejections")["rejections"]} == {"User:bob"}
