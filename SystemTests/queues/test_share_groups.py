"""Share groups with confluent-kafka's ShareConsumer. It lacks renewal and strict mode: see Queues.java."""

import sys
import time

import pytest
from confluent_kafka import AcknowledgeType, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions

from clusters import ALONE, Cluster
from harness import AUTHORIZER, listener
from scripts.waiting import SHORT_PAUSE, wait_for
from share_groups import PATIENCE_SECONDS, Queue, attempts

RELEASE, REJECT = AcknowledgeType.RELEASE, AcknowledgeType.REJECT
QUICK = {
    "offsets.topic.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 1,
    "group.share.min.record.lock.duration.ms": 1000,
    "group.share.min.heartbeat.interval.ms": 500,
    "group.share.heartbeat.interval.ms": 500,
    "log.cleaner.backoff.ms": 200,
}
DEAD_LETTERS = {
    "errors.deadletterqueue.topic.name": "dlq.jobs",
    "errors.deadletterqueue.copy.record.enable": "true",
}
TAKES_DEAD_LETTERS = {"errors.deadletterqueue.group.enable": "true"}


def single_node(system):
    return Cluster(system, ALONE, voters=1, defaults=QUICK)


@pytest.fixture
def new_queue(system):
    """Creates a queue with these settings of its group. Without `client`, it starts a broker for it."""
    queues = []

    def create(group=None, topic=None, partitions=1, client=None, name="jobs"):
        queues.append(Queue(name, client or single_node(system).client_settings))
        queues[-1].create(group or {}, topic or {}, partitions)
        return queues[-1]

    yield create
    for queue in queues:
        queue.close_members()


def values(records):
    return [record.value().decode() for record in records]


def expect_nothing_ready(queue, member):
    """Older records are delivered first, so they would come before or with a new one."""
    queue.send(["probe"])
    assert values(member.work(1)) == ["probe"]


def test_only_released_records_return_on_a_node_without_settings(system, new_queue):
    queue = new_queue(client={"bootstrap.servers": system.broker().address})
    queue.send(["good", "flaky", "bad"])
    member = queue.member()
    done = member.work(7, {"flaky": RELEASE, "bad": REJECT})
    assert attempts(done) == [(0, 1), (1, 1), (2, 1), (1, 2), (1, 3), (1, 4), (1, 5)]
    expect_nothing_ready(queue, member)


@pytest.mark.parametrize("batch_size", [1, 64])
def test_a_delivery_that_keeps_failing_is_halved_whatever_the_batches_are(new_queue, batch_size):
    queue = new_queue()
    queue.send(["flaky"] * 64, queue.producer({"batch.num.messages": batch_size}))
    member = queue.member({"max.poll.records": 16})
    assert [len(member.work(1, {"flaky": RELEASE})) for _ in range(5)] == [16, 16, 16, 8, 1]


def test_a_held_record_does_not_stop_the_others_and_returns_when_its_member_leaves(new_queue):
    queue = new_queue({"share.partition.max.record.locks": 100})
    queue.send(["slow"])
    queue.member().receive()
    queue.send(range(1000))
    assert attempts(queue.member().work(1000)) == [(offset, 1) for offset in range(1, 1001)]
    queue.close_members()
    assert attempts(queue.member().work(1)) == [(0, 2)]


def test_an_expired_lock_passes_to_another_member(new_queue):
    queue = new_queue({"share.record.lock.duration.ms": 1000})
    queue.send(["slow"])
    late = queue.member()
    held = late.receive()
    assert attempts(queue.member().receive()) == [(0, 2)]
    assert late.settle(held) == [KafkaError.INVALID_RECORD_STATE]


@pytest.mark.release
def test_the_records_of_a_killed_worker_return_before_their_locks_expire(system, new_queue):
    broker = system.broker({**QUICK, "group.share.max.record.lock.duration.ms": 3_600_000})
    client = {"bootstrap.servers": broker.address}
    queue = new_queue({"share.record.lock.duration.ms": 3_600_000}, client=client)
    queue.send(["fatal"])
    worker = f"""
import os, confluent_kafka
consumer = confluent_kafka.ShareConsumer({client | {"group.id": "jobs"}})
consumer.subscribe(["jobs"])
while not consumer.poll(1): pass
os._exit(3)
"""
    assert system.run(sys.executable, "-c", worker).status == 3
    assert attempts(queue.member().work(1)) == [(0, 2)]


def test_a_backlog_in_one_partition_does_not_starve_another(new_queue):
    queue = new_queue(partitions=2)
    member = queue.member({"max.poll.records": 1})
    producer = queue.producer({"batch.num.messages": 1})
    for partition in (0, 1):
        queue.send(["first"], producer, partition=partition)
    member.work(2)
    for partition in (0, 1):
        queue.send(range(50), producer, partition=partition)
    assert {record.partition() for record in member.work(40)[10:]} == {0, 1}


def test_a_group_begins_at_the_end_but_misses_nothing_in_added_partitions(new_queue):
    queue = new_queue({"share.auto.offset.reset": "latest"})
    queue.send(["old"])
    member, done = queue.member(), []

    def receives_a_new_record():
        queue.send(["new"])
        done.extend(member.poll())
        return done

    wait_for("a record", receives_a_new_record, pause=SHORT_PAUSE)
    assert set(values(done)) == {"new"}
    queue.close_members()
    queue.admin.create_partitions([NewPartitions("jobs", 2)])["jobs"].result(PATIENCE_SECONDS)
    queue.send(["added"], partition=1)
    member = queue.member()
    wait_for(
        "the record of the added partition", lambda: "added" in values(member.work(1)), pause=SHORT_PAUSE
    )


def test_a_group_begins_at_an_age(new_queue):
    queue = new_queue({"share.auto.offset.reset": "by_duration:PT2H"})
    for hours in (3, 1):
        queue.send([hours], timestamp=int(time.time() - hours * 3600) * 1000)
    assert values(queue.member().work(1)) == ["1"]


def test_acknowledgements_and_delivery_counts_survive_a_crash(system, new_queue):
    nodes = single_node(system)
    queue = new_queue(client=nodes.client_settings)
    queue.send(["flaky", "good", "bad"])
    member = queue.member()
    member.work(3, {"flaky": RELEASE, "bad": REJECT})
    nodes.crash()
    assert attempts(member.work(1)) == [(0, 2)]
    expect_nothing_ready(queue, member)


@pytest.mark.seconds(40)
def test_no_record_is_lost_or_follows_its_acceptance_while_each_node_fails(system, new_queue):
    nodes = Cluster(system, defaults=QUICK)
    queue = new_queue(partitions=3, client=nodes.client_settings)
    producer = queue.producer({"batch.num.messages": 10, "enable.idempotence": True})
    members = [queue.member({"max.poll.records": 10}) for _ in range(2)]
    seen, confirmed = set(), set()

    def has_seen(count):
        for member in members:
            records = member.poll()
            assert confirmed.isdisjoint(values(records))
            seen.update(values(records))
            if not member.settle(records):
                confirmed.update(values(records))
        return len(seen) >= count

    def is_in_sync():
        topics = AdminClient(nodes.client_settings).list_topics(timeout=PATIENCE_SECONDS).topics.values()
        return all(len(each.isrs) == 3 for topic in topics for each in topic.partitions.values())

    for number in nodes.founders:
        for partition in range(3):
            queue.send((f"{number}.{partition}.{job}" for job in range(100)), producer, partition=partition)
        wait_for("some records", lambda count=300 * number - 250: has_seen(count), pause=SHORT_PAUSE)
        wait_for("all replicas", is_in_sync)
        nodes.stop(number, kills=True)
        wait_for("the other records", lambda count=300 * number: has_seen(count), pause=SHORT_PAUSE)
        nodes.start(number, waits=False)
        wait_for("the node", lambda number=number: nodes.http(number, "/health/serving")[0] == 200)
    assert len(confirmed) > len(seen) / 2


def test_a_member_needs_to_read_its_group_and_its_topic(system, new_queue):
    users = 'required user_admin="secret" user_alice="secret";'
    settings = {
        "super.users": "User:admin",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.clients.plain.sasl.jaas.config": (
            f"org.apache.kafka.common.security.plain.PlainLoginModule {users}"
        ),
    }
    broker = system.broker({**QUICK, **listener("SASL_PLAINTEXT"), **AUTHORIZER, **settings})
    login = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "admin",
        "sasl.password": "secret",
    }
    options = ["-b", broker.address, *(f"--client-property={name}={value}" for name, value in login.items())]
    queue = new_queue(client={"bootstrap.servers": broker.address, **login})
    queue.send(["secret"])
    for code, missing in [
        (KafkaError.GROUP_AUTHORIZATION_FAILED, ["read", "group:jobs"]),
        (KafkaError.TOPIC_AUTHORIZATION_FAILED, ["describe", "topic:jobs"]),
        (KafkaError.TOPIC_AUTHORIZATION_FAILED, ["read", "topic:jobs"]),
    ]:
        with pytest.raises(KafkaException) as refusal:
            queue.member({"sasl.username": "alice"}).receive()
        assert refusal.value.args[0].code() == code
        queue.close_members()
        assert system.run(system.dmq, "acl", "add", *options, "alice", *missing).status == 0
    assert attempts(queue.member({"sasl.username": "alice"}).work(1)) == [(0, 1)]


@pytest.mark.release
def test_a_member_is_throttled_by_its_quota(system, new_queue):
    queue = new_queue()
    quota = ["-b", queue.client["bootstrap.servers"], "--client", "greedy", "consumer_byte_rate=10000"]
    assert system.run(system.dmq, "quota", "set", *quota).status == 0
    queue.send(["x" * 130_000])
    pauses = []
    member = queue.member({"client.id": "greedy", "throttle_cb": pauses.append})
    member.work(1)
    expect_nothing_ready(queue, member)
    assert any(pause.throttle_time > 0 for pause in pauses)


@pytest.mark.parametrize(
    "level, expected",
    [("read_committed", ["committed"]), ("read_uncommitted", ["aborted", "committed", "open"])],
)
def test_the_isolation_level_decides_on_the_records_of_transactions(new_queue, level, expected):
    queue = new_queue({"share.isolation.level": level})
    producer = queue.producer({"transactional.id": "writer"})
    producer.init_transactions(PATIENCE_SECONDS)
    for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
        producer.begin_transaction()
        queue.send([value], producer)
        end(PATIENCE_SECONDS)
    producer.begin_transaction()
    queue.send(["open"], producer)
    member = queue.member()
    assert values(member.work(len(expected))) == expected
    producer.abort_transaction(PATIENCE_SECONDS)
    expect_nothing_ready(queue, member)


def test_deleted_records_do_not_return(new_queue):
    queue = new_queue()
    queue.send("abcd")
    member = queue.member()
    held = member.receive()
    for result in queue.admin.delete_records([TopicPartition("jobs", 0, 2)]).values():
        result.result(PATIENCE_SECONDS)
    assert member.settle(held, dict.fromkeys("bcd", RELEASE)) == []
    assert attempts(member.work(2)) == [(2, 2), (3, 2)]


def test_records_that_compaction_removes_are_skipped_and_free_their_keys(system, new_queue):
    topic = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01"}
    queue = new_queue({"dmq.share.key.order.enable": "true"}, topic)
    queue.send(["a1", "b1", "c1"])
    member = queue.member()
    held = member.receive()
    queue.send(["a2", "a3", "c2"])

    def is_compacted():
        queue.send(["z"])
        address = queue.client["bootstrap.servers"]
        return "a2" not in system.run("kcat", "-Ceq", "-b", address, "-t", "jobs").output

    wait_for("compaction", is_compacted, pause=SHORT_PAUSE)
    assert member.settle(held, dict.fromkeys(values(held), RELEASE)) == []
    done = []
    while len(done) < 3:
        done += [value for value in values(member.work(1)) if value != "z"]
    assert sorted(done) == ["a3", "b1", "c2"]


def test_dead_letters_wait_for_their_topic_across_a_crash_and_keep_their_headers(system, new_queue):
    nodes = single_node(system)
    queue = new_queue({**DEAD_LETTERS, "share.delivery.count.limit": 2}, client=nodes.client_settings)
    queue.send(["good", "bad", "flaky"], queue.producer({"compression.type": "zstd"}), headers={"trace": "7"})
    queue.member().work(4, {"flaky": RELEASE, "bad": REJECT})
    queue.close_members()
    nodes.crash()
    expect_nothing_ready(queue, queue.member())
    letters = (
        new_queue(topic=TAKES_DEAD_LETTERS, client=nodes.client_settings, name="dlq.jobs").member().work(2)
    )
    assert [(letter.key(), letter.value()) for letter in letters] == [(b"b", b"bad"), (b"f", b"flaky")]
    assert dict(letters[0].headers()) == {
        "trace": b"7",
        "__dlq.errors.topic": b"jobs",
        "__dlq.errors.partition": b"0",
        "__dlq.errors.offset": b"1",
        "__dlq.errors.group": b"jobs",
        "__dlq.errors.delivery.count": b"1",
        "__dlq.errors.message": b"Offset rejected by client.",
    }
    assert dict(letters[1].headers())["__dlq.errors.delivery.count"] == b"2"


def test_the_back_off_doubles(new_queue):
    queue = new_queue({"dmq.share.retry.backoff.ms": 200})
    queue.send(["flaky"])
    member = queue.member()
    held = member.receive()
    for milliseconds in (200, 400, 800):
        released = int(time.time() * 1000)
        assert member.settle(held, {"flaky": RELEASE}) == []
        held = member.receive()
        assert time.time() * 1000 >= released + milliseconds


def test_no_record_comes_before_its_time_even_after_a_crash(system, new_queue):
    nodes, hour = single_node(system), 3_600_000
    group = {"dmq.share.deliver.at.enable": "true", "dmq.share.retry.backoff.ms": hour}
    queue = new_queue(group, client=nodes.client_settings)
    queue.send(["later"], headers={"dmq-deliver-at": str(int(time.time() * 1000) + hour)})
    queue.send(["flaky"])
    assert values(queue.member().work(1, {"flaky": RELEASE})) == ["flaky"]
    queue.close_members()
    nodes.crash()
    member = queue.member()
    expect_nothing_ready(queue, member)
    due = int(time.time() * 1000) + 700
    queue.send(["soon"], headers={"dmq-deliver-at": str(due)})
    assert values(member.receive()) == ["soon"]
    assert time.time() * 1000 >= due


def test_the_delay_of_a_group_counts_from_the_timestamp(new_queue):
    hour = 3_600_000
    queue = new_queue({"dmq.share.delivery.delay.ms": hour})
    queue.send(["later"])
    due = int(time.time() * 1000) + 1500
    queue.send(["soon"], timestamp=due - hour)
    assert values(queue.member().receive()) == ["soon"]
    assert time.time() * 1000 >= due


def test_a_key_waits_for_its_earlier_record_while_other_keys_go_on(new_queue):
    queue = new_queue({"dmq.share.key.order.enable": "true"})
    queue.send(["a1", "a2"])
    slow, other = queue.member(), queue.member()
    held = slow.receive()
    assert values(held) == ["a1"]
    queue.send(["b1", "a3", "b2"], queue.producer({"compression.type": "lz4"}))
    assert [values(other.work(1)) for _ in range(2)] == [["b1"], ["b2"]]
    assert slow.settle(held, {"a1": RELEASE}) == []
    assert [values(other.work(1, {"a2": REJECT})) for _ in range(3)] == [["a1"], ["a2"], ["a3"]]
