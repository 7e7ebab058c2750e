"""`dmq.delete.grace.ms` and `dmq topic undelete`."""

import contextlib
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import FIXED_LEADERS, Cluster
from harness import BROKER_SECONDS, SECURED
from mirror_sites import Site, restart_with
from queue_commands import SMALL, Queue
from rest_client import Rest, basic
from scripts.group_offsets import commit_offsets
from scripts.topic_creation import create_topics
from scripts.waiting import eventually
from single_requests import ask
from volumes import tmpfs

GRACE = {"dmq.delete.grace.ms": "1h"}


def test_a_deleted_topic_is_hidden_keeps_its_name_and_comes_back_whole(system):
    site = Site(system, {**GRACE, "offsets.retention.check.interval.ms": 100})
    site.create(config={"retention.ms": "86400000"})
    # It gives up at the first refusal. A short time-out would also end a good write on a busy machine.
    impatient = {"retries": 0, "topic.metadata.propagation.max.ms": 0, "enable.idempotence": False}
    site.write("ab")
    producer = site.producer(impatient)
    assert site.write("c", producer=producer) == [2]
    site.dmq("topic trim t --before-offset 1")
    site.commit(2)
    transaction = site.transaction("d")
    assert "dmq topic undelete" in site.dmq("topic delete t")

    assert site.write("x", producer=producer)[0] != 4
    transaction.commit_transaction(BROKER_SECONDS)
    assert site.dmq("topic list") == ""
    for line in ("topic describe t", "topic delete t", "topic alter t -c retention.ms=1", "config list -t t"):
        site.dmq(line, 1)
    Rest(site.address).get("storage/topics/t/partitions/0?offset=1", 404)
    site.dmq("group describe g")
    assert "dmq topic purge t" in site.dmq("topic create t", 1)
    # A producer that lives on would create the topic anew after the purge.
    del producer, transaction
    site.broker.kill()
    site.start()

    site.dmq("topic undelete t")
    assert [record[:2] for record in site.read()] == [(1, "b"), (2, "c"), (3, "d")]
    assert (site.committed(), site.dmq("config get -t t retention.ms")) == (2, "86400000\n")
    assert "no deleted topic t" in site.dmq("topic purge t", 1)

    site.dmq("topic delete t")
    site.dmq("topic purge t")
    assert "it was purged" in site.dmq("topic undelete t", 1)
    site.create()
    assert "no earlier topic of this name" in site.dmq("topic undelete t", 1)
    assert site.text() == ""
    assert site.committed() < 0


def test_a_running_group_loses_the_topic_and_gets_it_again(system):
    beats = {"group.consumer.heartbeat.interval.ms": 200, "group.consumer.min.heartbeat.interval.ms": 200}
    site = Site(system, {**GRACE, **beats})
    site.create()
    site.write("a")
    site.commit(1)
    member = {"group.id": "g", "group.protocol": "consumer", "auto.offset.reset": "earliest"}
    with contextlib.closing(Consumer({**site.client, **member})) as consumer:
        consumer.subscribe(["t"])
        eventually(lambda: consumer.poll(0.1) is None and consumer.assignment())
        site.dmq("topic delete t")
        eventually(lambda: consumer.poll(0.1) is None and not consumer.assignment())
        site.dmq("topic undelete t")
        site.write("b")
        assert eventually(lambda: (one := consumer.poll(0.1)) and not one.error() and one.value()) == b"b"


@pytest.mark.seconds(25)
def test_a_deleted_topic_outlasts_failovers_and_a_new_disk_until_its_time_ends(system):
    cluster = Cluster(system, {**GRACE, **SMALL})
    eventually(lambda: "all is well: 3 brokers" in cluster.health())
    queue = Queue(system, cluster.addresses[1]).create()
    cluster.catch_up()
    queue.write("ab")
    assert queue.drain() == "ab"
    queue.write("cd")
    cluster.dmq("topic", "delete", "jobs")
    for node in (1, 2, 3):
        cluster.stop(node, kills=True)
        if node == 1:
            shutil.rmtree(cluster.data(node))
        cluster.start(node)
        eventually(lambda: "all is well" in cluster.health())
    queue.dmq("queue list")
    cluster.dmq("topic", "undelete", "jobs")
    # The command waits for a late node only briefly.
    cluster.catch_up()
    assert queue.drain() == "cd"
    eventually(lambda: len(cluster.partitions("jobs")[0]["isr"]) == 3)

    cluster.dmq("topic", "alter", "jobs", "-c", "dmq.delete.grace.ms=1s")
    cluster.dmq("topic", "delete", "jobs")
    eventually(lambda: not list(cluster.folder.glob("*/jobs-0*")))


def test_no_request_reads_a_deleted_topic_or_moves_its_groups(system):
    site = Site(system, {**GRACE, **SMALL})
    site.create()
    site.write("abc")
    site.commit(2)
    site.dmq("topic delete t")

    def code(api, version, topic, **fields):
        return ask(site.address, api, version, topics=[topic], **fields).topics[0].partitions[0].error_code

    def named(**fields):
        return {"name": "t", "partitions": [{"partition_index": 0, **fields}]}

    epoch = {"topic": "t", "partitions": [{"partition": 0, "leader_epoch": 0}]}
    producer = {"transactional_id": "x", "producer_id": 1, "producer_epoch": 0}
    commit = named(committed_offset=3, committed_metadata="")
    assert [
        code("offset_delete", 0, named(), group_id="g"),
        code("txn_offset_commit", 2, commit, group_id="g", **producer),
        code("offset_for_leader_epoch", 3, epoch, replica_id=-1),
        code("describe_producers", 0, {"name": "t", "partition_indexes": [0]}),
        code("list_offsets", 1, named(timestamp=-1), replica_id=-2),
        site.committed(),
    ] == [KafkaError.UNKNOWN_TOPIC_OR_PART] * 5 + [2]


def test_no_request_moves_a_queue_in_a_deleted_topic(system):
    site = Site(system, {**GRACE, **SMALL})
    queue = Queue(system, site.address).create()
    queue.write("ab")
    assert queue.drain() == "ab"
    queue.write("c")
    site.dmq("topic delete jobs")
    start = {"topic_name": "jobs", "partitions": [{"partition_index": 0, "start_offset": 0}]}
    for api, topic in (("alter", start), ("delete", {"topic_name": "jobs"})):
        answer = ask(site.address, f"{api}_share_group_offsets", 0, group_id="workers", topics=[topic])
        assert "unknown_topic_or_partition" in str(answer.responses)
    site.dmq("topic undelete jobs")
    assert queue.drain() == "c"


def test_a_mirror_says_how_to_free_the_name_of_a_deleted_topic(system):
    east, west = Site(system), Site(system, GRACE)
    east.create()
    west.create()
    west.dmq("topic delete t")
    creation = f"mirror create m --source {east.address} --topic t"
    assert "dmq topic purge" in west.dmq(creation, 1)
    west.dmq("topic purge t")
    west.dmq(creation)


def flood(address, topic, mebibytes):
    """Sends as fast as it can and never again. Returns the offsets in the order of sending, or the errors."""
    producer = Producer({"bootstrap.servers": address, "retries": 0, "log_level": 0})
    producer.list_topics(topic)
    record, results = os.urandom(1 << 19), {}
    for number in range(2 * mebibytes):

        def note(error, message, number=number):
            results[number] = error.name() if error else message.offset()

        producer.produce(topic, record, partition=0, on_delivery=note)
    assert producer.flush(2 * BROKER_SECONDS) == 0
    return [result for _, result in sorted(results.items())]


@pytest.mark.parametrize("reserve", ["0", "4MiB"])
def test_the_oldest_deleted_topic_gives_way_before_an_append_is_refused(system, reserve):
    with tmpfs(system, 96) as folder:
        site = Site(system, {**GRACE, "dmq.disk.reserve.bytes": reserve}, data=folder / "data")
        site.dmq("topic create large small t")
        flood(site.address, "large", 60)
        site.write("a", "small")
        site.dmq("topic delete large")
        site.dmq("topic delete small")
        assert "large" in site.dmq("topic list --deleted")
        assert flood(site.address, "t", 55) == list(range(110))
        site.dmq("topic undelete small")


@pytest.mark.seconds(15)
def test_replicas_keep_their_roles_while_a_deleted_topic_gives_way(system):
    cluster = Cluster(system, {**GRACE, **FIXED_LEADERS, "dmq.disk.reserve.bytes": "4MiB"}, starts=False)
    with tmpfs(system, 96) as second, tmpfs(system, 96) as third:
        cluster.launch(1)
        cluster.launch(2, {"log.dirs": second / "data"})
        cluster.launch(3, {"log.dirs": third / "data"})
        eventually(lambda: all(cluster.is_ready(node) for node in (1, 2, 3)))
        admin = AdminClient(cluster.client_settings)
        for name, mebibytes in (("large", 60), ("small", 1), ("t", 55)):
            topic = NewTopic(name, 1, replica_assignment=[[2, 3, 1]])
            create_topics(admin, topic)
            cluster.catch_up()
            assert flood(cluster.bootstrap, name, mebibytes) == list(range(2 * mebibytes))
            if name != "t":
                cluster.dmq("topic", "delete", name)
        cluster.dmq("topic", "undelete", "small")


@pytest.mark.seconds(15)
@pytest.mark.parametrize("reserve", ["32MiB", pytest.param("0", marks=pytest.mark.release)])
def test_a_follower_leaves_room_for_commits_while_a_deleted_topic_gives_way(system, reserve):
    cluster = Cluster(system, {**GRACE, **FIXED_LEADERS, "dmq.disk.reserve.bytes": reserve}, voters=1)
    with tmpfs(system, 192) as folder, ThreadPoolExecutor() as pool:
        cluster.launch(2, {"log.dirs": folder / "data"})
        eventually(lambda: cluster.is_ready(2))
        admin = AdminClient(cluster.client_settings)
        for name, replicas in (("large", [2]), ("t", [1, 2]), ("__consumer_offsets", [2, 1])):
            admin.create_topics([NewTopic(name, 1, replica_assignment=[replicas])])[name].result()
        cluster.catch_up()
        places = [TopicPartition("t", 0, 1)]
        with contextlib.closing(Consumer(cluster.client_settings | {"group.id": "g"})) as consumer:
            commit_offsets(consumer, places)
            flood(cluster.bootstrap, "large", 120)
            cluster.dmq("topic", "delete", "large")
            cluster.catch_up()
            offsets = pool.submit(flood, cluster.bootstrap, "t", 80)
            while not offsets.done():
                consumer.commit(offsets=places, asynchronous=False)
                time.sleep(0.02)
        assert offsets.result() == list(range(160))
        assert len(cluster.partitions("t")[0]["isr"]) == 2
        # The client hides a refusal that lasts for less than its two retries.
        assert "appends refused" not in cluster.log(2)


@pytest.mark.release
@pytest.mark.seconds(30)
def test_appends_do_not_wait_for_ever_for_a_controller_to_purge(system):
    cluster = Cluster(system, {**GRACE, "controller.listener.names": "CONTROLLER"}, voters=1, starts=False)
    own = {"process.roles": "controller", "listeners": f"CONTROLLER://{cluster.addresses[1]}"}
    cluster.launch(1, own, name="controller")
    with tmpfs(system, 32) as folder:
        cluster.launch(2, {"process.roles": "broker", "log.dirs": folder, "dmq.disk.reserve.bytes": "4MiB"})
        eventually(lambda: cluster.is_ready(2))
        cluster.dmq("topic", "create", "large", "t")
        flood(cluster.bootstrap, "large", 10)
        cluster.dmq("topic", "delete", "large")
        cluster.stop("controller", kills=True)
        assert flood(cluster.bootstrap, "t", 22)[-1] == "KAFKA_STORAGE_ERROR"


def test_deleted_topics_come_back_after_a_release_that_has_served_them(system):
    site = Site(system, GRACE)
    site.create()
    site.dmq("topic delete t")
    restart_with(site, {"dmq.undelete": "dmq.whatever"})
    assert site.dmq("topic list") == "t\n"


def test_undeleting_needs_create_and_purging_needs_delete(system):
    address = system.broker({**SECURED, **GRACE}).address
    admin, bob = Rest(address, basic("admin")), Rest(address, basic("bob"))
    admin.create_topic("t")
    admin.call("DELETE", "metadata/topics/t")
    assert bob.get("metadata/deleted-topics") == {"topics": []}
    admin.allow("bob", "Describe", "Topic", "t")
    bob.post("metadata/deleted-topics/t/undelete", status=403)
    admin.allow("bob", "Create", "Topic", "t")
    bob.call("DELETE", "metadata/deleted-topics/t", status=403)
    bob.post("metadata/deleted-topics/t/undelete")
    admin.allow("bob", "Delete", "Topic", "t")
    bob.call("DELETE", "metadata/topics/t")
    bob.call("DELETE", "metadata/deleted-topics/t")
    assert admin.get("metadata/deleted-topics") == {"topics": []}
