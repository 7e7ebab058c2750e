"""A broker that stops without handing its partitions over, while fetches wait."""

import re
import socket
import struct

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from clusters import FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from scripts.waiting import PATIENCE_SECONDS
from single_requests import ask

# The order of requests on two connections is known only if one lane reads both.
pytestmark = pytest.mark.lanes(1)

CONSUMER, FOLLOWER = -1, 2
# The tagged field 10001, by which dmq's followers number their requests.
FETCH_NUMBER = b"\x91\x4e\x08" + bytes(8)


def two_brokers(system, settings):
    settings = {"controlled.shutdown.enable": "false", **WITHOUT_BALANCER, **settings}
    cluster = Cluster(system, settings, voters=1)
    cluster.start(FOLLOWER)
    admin = AdminClient(cluster.client_settings)
    topic = NewTopic("events", 1, replica_assignment=[[1, FOLLOWER]])
    admin.create_topics([topic])["events"].result(PATIENCE_SECONDS)
    cluster.fill(1)
    return cluster


def fetch(cluster, replica, wait, session=0):
    """Version 15, for the end of the partition."""
    fields = {"topics": [{"name": "events", "topic_id": None}], "include_topic_authorized_operations": False}
    topic = ask(cluster.addresses[1], "metadata", 12, **fields).topics[0]
    epoch = int(re.findall(r'unfenced by the controller" epoch=(\d+)', cluster.log(FOLLOWER))[-1])
    frame = struct.pack(">hhihxiiixii", 1, 15, 1, 0, wait, 1, 1000, session, 1 if session else 0)
    frame += b"\x02" + topic.topic_id.bytes + b"\x02" + struct.pack(">iiqiqixx", 0, -1, 1, -1, 0, 1000)
    frame += b"\x01\x01\x02\x01\x0d" + struct.pack(">iqx", replica, epoch) + FETCH_NUMBER
    return struct.pack(">i", len(frame)) + frame


def stop_during_fetch(cluster, replica, wait):
    """Returns whether the fetch was answered."""
    with (
        socket.create_connection(cluster.addresses[1].split(":"), PATIENCE_SECONDS) as peer,
        peer.makefile("rb") as responses,
    ):
        peer.sendall(fetch(cluster, replica, 0))
        (session,) = struct.unpack_from(">i", responses.read(int.from_bytes(responses.read(4))), 11)
        peer.sendall(fetch(cluster, replica, wait, session))
        # The only lane has read the fetch when it answers a later request.
        ask(cluster.addresses[1], "api_versions", 0)
        assert cluster.stop(1) == [0]
        return bool(responses.read(4))


def test_it_does_not_keep_an_idle_follower_waiting(system):
    assert stop_during_fetch(two_brokers(system, FIXED_LEADERS), FOLLOWER, 500)


@pytest.mark.seconds(5)
def test_it_blames_no_other_broker_for_its_own_closed_connections(system):
    # The watch for silence must be on, so a pause of the machine can rightly blame a broker and move the
    # leader. Such an attempt proves nothing. A broker that blames wrongly does so in each attempt.
    def is_without_blame():
        cluster = two_brokers(system, {})
        is_answered = stop_during_fetch(cluster, CONSUMER, 3000)
        cluster.stop(FOLLOWER, kills=True)
        if "broker does not answer" in cluster.log(1) or "broker demoted" in cluster.log(1):
            return False
        assert is_answered
        return True

    assert any(is_without_blame() for _ in range(5))
