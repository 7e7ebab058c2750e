"""What REST says of other brokers and of failed ones, and that it agrees with the commands."""

import json
import signal
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
import pytest

from clusters import FIXED_LEADERS, NODES, SMALL_NODES, Cluster
from commands import dmq
from harness import suspend
from rest_client import Rest
from scripts.waiting import PATIENCE_SECONDS, wait_for


def with_one_voter(system, settings=None):
    """Three brokers. Node 1 is the controller, so that the others can fail."""
    cluster = Cluster(system, FIXED_LEADERS | (settings or {}), voters=1)
    cluster.start(2, 3)
    cluster.catch_up()
    return cluster, Rest(cluster.addresses[1])


def reassign(rest, topic, replicas):
    rest.post("metadata/reassignments", {"topic": topic, "partition": 0, "replicas": replicas})


def elect(rest, topic):
    return rest.send("POST", "metadata/elections", {"topic": topic, "partition": 0, "type": "PREFERRED"})


def place(cluster, rest, topic, replicas):
    """Moves the only partition of a topic, and waits until the first replica leads it."""

    def is_placed():
        elect(rest, topic)
        (partition,) = cluster.partitions(topic)
        return partition["leader"] == replicas[0] and sorted(partition["isr"]) == sorted(replicas)

    reassign(rest, topic, replicas)
    wait_for(f"{topic} on {replicas}", is_placed)


def test_lag_and_the_latest_offset_include_an_open_transaction_as_in_kafkas_tools(system):
    address = system.broker(SMALL_NODES).address
    rest = Rest(address)
    rest.create_topic("t")
    dmq(system, f"group reset-offsets g -t t --to-earliest --execute -b {address}")
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": address, "transactional.id": "writer", "transaction.timeout.ms": 600_000}
    )
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce("t", b"a")
    assert producer.flush(PATIENCE_SECONDS) == 0

    def first_object(line):
        return json.loads(dmq(system, f"{line} --json -b {address}").splitlines()[0])

    assert first_object("group describe g")["offsets"][0]["lag"] == 1
    assert rest.get("groups/g")["totalLag"] == rest.get("lag/g")["totalLag"] == 1
    assert rest.get("lag")["groups"][0]["totalLag"] == 1
    assert first_object("group reset-offsets g --to-latest")["to"] == 1
    assert rest.post("groups/g/offsets/preview", {"to": "LATEST"})["changes"][0]["to"] == 1


@pytest.mark.seconds(15)
def test_each_node_has_what_others_have_acknowledged_and_the_groups_of_all_brokers(system):
    cluster = Cluster(system)
    cluster.catch_up()

    def get(node, path):
        return cluster.http(node, f"/api/v1/{path}")

    for number in range(6):
        dmq(system, f"topic create t{number} -p 1 -b {cluster.addresses[number % 3 + 1]}")
        for node in NODES:
            # An election may delay a linearizable read, but the answer must never be stale.
            path = f"metadata/topics/t{number}?consistency=linearizable"
            assert wait_for(path, lambda n=node, p=path: {get(n, p)[0]} - {503}) == {200}

    groups = [f"readers-{number}" for number in range(6)]
    for group in groups:
        cluster.dmq("group", "reset-offsets", group, "-t", "t0", "--to-earliest", "--execute")

    def complete_list(node):
        """A coordinator that is still loading counts as missing."""
        status, answer = get(node, "groups")
        assert status == 200
        return answer["missingBrokers"] == [] and answer

    for node in NODES:
        answer = wait_for("all coordinators", lambda node=node: complete_list(node))
        assert [one["groupId"] for one in answer["groups"]] == groups
        assert [get(node, f"groups/{group}")[0] for group in groups] == [200] * len(groups)

    cluster.stop(2, 3, kills=True)
    assert get(1, "metadata/topics/t0")[0] == 200
    assert get(1, "metadata/topics/t0?consistency=linearizable")[0] == 503


def test_questions_about_other_brokers_cause_no_rejections_and_show_a_full_directory(system):
    cluster, rest = with_one_voter(system)
    cluster.dmq("topic", "create", "t", "--replicas", 3)
    assert len(rest.get("overview")["directories"]) == 3
    assert rest.get("metadata/brokers/2/settings")["settings"]
    for node in (2, 3):
        rejections = cluster.http(node, "/api/v1/rejections")[1]["rejections"]
        assert [one for one in rejections if "the node is starting" not in str(one)] == []

    cluster.launch(4, {"dmq.disk.reserve.bytes": 1 << 60})
    wait_for("health", lambda: "of broker 4 is full" in (text := cluster.health()) and "offline" not in text)
    errors = wait_for(
        "the overview",
        lambda: [one["message"] for one in rest.get("overview")["problems"] if one["severity"] == "ERROR"],
    )
    assert [one.endswith("of broker 4 is full and accepts no records.") for one in errors] == [True], errors


@pytest.mark.seconds(10)
def test_a_search_and_a_preview_of_offsets_name_the_partitions_that_are_offline(system):
    cluster, rest = with_one_voter(system, {"offsets.topic.num.partitions": 1})
    cluster.dmq("topic", "create", "t", "-p", 3, "-r", 1)
    cluster.dmq("group", "reset-offsets", "g", "-t", "t", "--to-earliest", "--execute")
    place(cluster, rest, "__consumer_offsets", [1])
    (lost,) = (one["id"] for one in cluster.partitions("t") if one["leader"] == 3)
    for number in range(3):
        assert rest.post(f"storage/topics/t/partitions/{number}", {"value": "a"}, 201)["offset"] == 0
    assert rest.get("storage/topics/t/records")["missingPartitions"] == []
    cluster.dmq("group", "describe", "g")
    cluster.stop(3, kills=True)
    found = rest.get("storage/topics/t/records?value=a")
    assert found["missingPartitions"] == [lost] and len(found["records"]) == 2
    preview = rest.post("groups/g/offsets/preview", {"to": "LATEST", "topic": "t"})
    assert [one["partition"] for one in preview["missingPartitions"]] == [lost]


def test_a_record_whose_leader_changes_after_the_append_may_be_written_and_is_not_sent_again(system):
    # The paused broker must stay in sync, or the record is committed without it.
    cluster, rest = with_one_voter(system, {"broker.session.timeout.ms": 600_000})
    path = "storage/topics/t/partitions/0"
    cluster.dmq("topic", "create", "t", "-p", 1, "-r", 3)
    place(cluster, rest, "t", [1, 2, 3])
    reassign(rest, "t", [2, 1, 3])
    suspend(cluster.running[3])
    with ThreadPoolExecutor() as pool:
        write = pool.submit(rest.send, "POST", path, {"value": "only-once"})
        segment = cluster.data(2) / "t-0/00000000000000000000.log"

        def has_record():
            with segment.open("rb") as file:
                return b"only-once" in file.read(4096)

        wait_for("the record at broker 2", lambda: segment.exists() and has_record())
        assert elect(rest, "t").status == 200
        assert cluster.http(2, "/api/v1/metadata/topics/t?consistency=linearizable")[0] == 200
        cluster.running[3].send_signal(signal.SIGCONT)
        assert write.result().json["mayBeWritten"] is True
    assert rest.post(path, {"value": "next"}, 201)["offset"] == 1
