"""An idempotent producer whose batches in flight meet a passing error."""

import signal
import struct
import subprocess
import threading
import time

import pytest
from confluent_kafka import Producer, TopicCollection
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from harness import suspend
from relays import PRODUCE, Relay
from scripts.waiting import PATIENCE_SECONDS, wait_for
from single_requests import ask


@pytest.mark.seconds(6)
def test_librdkafka_writes_no_record_twice_when_too_few_replicas_are_in_sync_for_a_moment(system):
    cluster = Cluster(system, FIXED_LEADERS, voters=1)
    cluster.start(2, 3)
    cluster.catch_up()
    admin = AdminClient({"bootstrap.servers": cluster.addresses[1], "log_level": 0})
    admin.create_topics([NewTopic("events", 1, replica_assignment=[[1, 2, 3]])])["events"].result()
    cluster.stop(3)
    producer, errors = Producer(cluster.client_settings | {"enable.idempotence": True, "log_level": 0}), []

    def send(value):
        producer.produce("events", value, on_delivery=lambda error, _: errors.append(error))
        time.sleep(0.2)

    def require_in_sync(count):
        cluster.dmq("config", "set", "--topic", "events", f"min.insync.replicas={count}")
        cluster.catch_up()

    def log_end():
        """The replica ID -2 also sees the records beyond the high watermark."""
        topics = [{"name": "events", "partitions": [{"partition_index": 0, "timestamp": -1}]}]
        answer = ask(cluster.addresses[1], "list_offsets", 1, replica_id=-2, topics=topics)
        return answer.topics[0].partitions[0].offset

    send("first")
    assert producer.flush(PATIENCE_SECONDS) == 0
    # The next batch waits for the follower, and holds up the responses to the two after it.
    follower = cluster.running.pop(2)
    suspend(follower)
    send("appended")
    wait_for("the append", lambda: log_end() == 2)
    require_in_sync(3)
    send("refused")
    require_in_sync(2)
    send("after-the-gap")
    require_in_sync(3)
    follower.send_signal(signal.SIGCONT)
    wait_for("the first error", lambda: "NOT_ENOUGH_REPLICAS_AFTER_APPEND" in cluster.log(1))
    require_in_sync(2)
    assert producer.flush(PATIENCE_SECONDS) == 0
    assert errors == [None] * 4
    stored = cluster.dmq("consume", "events", "--exit")
    assert stored.split() == ["first", "appended", "refused", "after-the-gap"]


class FirstBatchGoesAstray(Relay):
    """Has the first batch refused where its partition does not see it, and holds that response back."""

    def __init__(self):
        super().__init__()
        self.topic_id = b""
        self.is_refused, self.may_respond = threading.Event(), threading.Event()

    def respond(self, request, pass_on):
        if int.from_bytes(request[:2]) != PRODUCE or self.is_refused.is_set():
            return pass_on(request)
        unknown = self.topic_id[::-1]
        response = pass_on(request.replace(self.topic_id, unknown))
        assert unknown in response
        self.is_refused.set()
        self.may_respond.wait(PATIENCE_SECONDS)
        return response.replace(unknown, self.topic_id)


@pytest.mark.seconds(2)
def test_the_swift_client_keeps_its_order_when_its_first_batch_fails_elsewhere(system):
    with FirstBatchGoesAstray() as relay:
        cluster = Cluster(system, WITHOUT_BALANCER, voters=1, starts=False)
        cluster.start_behind(relay, 1)
        admin = AdminClient({"bootstrap.servers": relay.address, "log_level": 0})
        admin.create_topics([NewTopic("events", 1, 1)])["events"].result()
        cluster.dmq("consume", "events", "--exit")
        identity = admin.describe_topics(TopicCollection(["events"]))["events"].result().topic_id
        relay.topic_id = struct.pack(
            ">qq", identity.get_most_significant_bits(), identity.get_least_significant_bits()
        )
        command = [system.dmq, "produce", "events", "-b", relay.address]
        with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as producer:
            print("first", file=producer.stdin, flush=True)
            assert relay.is_refused.wait(PATIENCE_SECONDS)
            print("second", file=producer.stdin, flush=True)
            # The second batch leaves after the linger time.
            time.sleep(0.5)
            relay.may_respond.set()
        assert producer.returncode == 0
        assert cluster.dmq("consume", "events", "--exit").split() == ["first", "second"]
