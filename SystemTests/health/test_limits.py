"""Health names a limit before it is reached, and sizes beyond one request or one cache work."""

import socket
import struct
from contextlib import ExitStack, closing

import pytest
from confluent_kafka import TopicPartition

from harness import AUTHORIZER
from mirror_sites import Site
from queue_jobs import Jobs
from rest_client import Rest
from scripts.frames import request, text_field
from scripts.waiting import PATIENCE_SECONDS, eventually
from single_requests import ask

OFFSET_COMMIT, CREATE_ACLS = 8, 30
GUARDED = {**AUTHORIZER, "super.users": "User:ANONYMOUS"}


def quiet_site(system, settings):
    site = Site(system, {"dmq.scrub.interval.ms": 0, "dmq.lanes": 2, **settings})
    site.create()
    assert "close to a limit" not in health(site)
    return site


def health(site):
    return site.dmq("cluster health", status=None)


def expect_warning(site, text):
    eventually(lambda: text in health(site))
    assert "close to a limit" in site.dmq("cluster health", status=1)
    problems = Rest(site.address).get("overview")["problems"]
    assert any(text in line for problem in problems for line in problem["details"])


def commit(site, group):
    """Commits offset 0 of the topic t, much faster than a new consumer would."""
    body = text_field(group) + struct.pack(">ihqi", -1, 0, -1, 1)
    body += text_field("t") + struct.pack(">iiqh", 1, 0, 0, 0)
    assert request(site.address, OFFSET_COMMIT, 2, body)[-2:] == bytes(2)


def test_health_warns_of_partitions_until_their_limit_is_raised(system):
    site = quiet_site(system, {"dmq.broker.partitions.max": 20})
    site.dmq("topic create many --partitions 17")
    expect_warning(site, "of 20 partitions (dmq.broker.partitions.max)")
    assert "dmq.broker.partitions.max" in site.dmq("topic create more --partitions 3", status=1)
    site.dmq("config set --broker 1 dmq.broker.partitions.max=100")
    eventually(lambda: "close to a limit" not in health(site))


@pytest.mark.parametrize(
    ("setting", "greeting"),
    [
        ("max.connections", b""),
        ("dmq.http.max.connections", b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"),
    ],
    ids=["kafka", "http"],
)
def test_health_warns_of_connections_while_they_are_open(system, setting, greeting):
    site = quiet_site(system, {setting: 200})
    host, port = site.address.split(":")
    with ExitStack() as peers:
        for _ in range(180):
            peers.enter_context(socket.create_connection((host, int(port)))).sendall(greeting)
        expect_warning(site, f"connections ({setting})")
    eventually(lambda: "close to a limit" not in health(site))


def test_health_warns_of_groups_and_queues(system):
    site = quiet_site(system, {"dmq.coordinator.max.entries": 10, "dmq.share.max.partitions": 1})
    site.commit(0)
    for number in range(8):
        commit(site, f"g{number}")
    expect_warning(site, "9 of 10 groups in a partition of __consumer_offsets (dmq.coordinator.max.entries)")
    site.create("jobs")
    site.dmq("config set --group jobs share.auto.offset.reset=latest")
    Jobs(site.address).begin()
    expect_warning(site, "1 of 1 share partitions (dmq.share.max.partitions)")


def test_clients_use_more_partitions_than_segments_may_be_open(system):
    site, count = Site(system, {"dmq.open.segments.max": 32, "dmq.lanes": 2}), 80
    site.dmq(f"topic create t --partitions {count}")
    producer = site.producer({"retry.backoff.ms": 10, "retry.backoff.max.ms": 50})
    for value in "abc":
        for partition in range(count):
            producer.produce("t", value, partition=partition)
        assert producer.flush(PATIENCE_SECONDS) == 0
    metrics = dict(line.rsplit(" ", 1) for line in site.get("/metrics").splitlines() if line)
    assert float(metrics["dmq_segment_evictions_total"]) > 0
    site.broker.kill()
    site.start()
    found = count * [b""]
    with closing(site.consumer("g")) as consumer:
        consumer.assign([TopicPartition("t", partition, 0) for partition in range(count)])

        def has_all():
            for message in consumer.consume(1000, 0.1):
                if not message.error():
                    found[message.partition()] += message.value()
            return all(values.endswith(b"c") for values in found)

        eventually(has_all)
    assert set(found) == {b"abc"}
    eventually(lambda: "close to a limit" not in health(site))


def test_a_partition_with_too_many_producers_takes_their_records_and_names_the_setting(system):
    site = quiet_site(system, {"dmq.partition.producers.max": 2})
    assert [site.write(value) for value in "abc"] == [[0], [1], [2]]
    eventually(lambda: "setting=dmq.partition.producers.max" in "".join(system.logs().values()))


def test_an_idle_producer_expires_before_the_next_retention_check(system):
    site = Site(system)
    site.dmq("topic create t")
    site.write("a")

    def producers():
        answer = ask(site.address, "describe_producers", 0, topics=[{"name": "t", "partition_indexes": [0]}])
        return answer.topics[0].partitions[0].active_producers

    assert len(producers()) == 1
    site.dmq("config set --broker all producer.id.expiration.ms=100")
    eventually(lambda: not producers())


def test_rest_finds_groups_beyond_the_first_thousand(system):
    site = quiet_site(system, {})
    site.commit(0, "z-Last")
    for number in range(1000):
        commit(site, f"g{number}")
    rest = Rest(site.address)
    lag = rest.get("lag")
    assert (len(lag["groups"]), lag["groupCount"], lag["isComplete"]) == (1000, 1001, False)
    assert [group["groupId"] for group in rest.get("lag?search=last")["groups"]] == ["z-Last"]
    assert len(rest.get("metadata/topics/t/groups")["groups"]) == 1001


def test_more_acls_than_one_request_may_create_are_restored(system):
    source, target = quiet_site(system, GUARDED), Site(system, GUARDED)
    may_read = b"\3" + text_field("User:reader") + text_field("*") + b"\3\3"
    for half in "ab":
        entries = [b"\2" + text_field(f"{half}{number}") + may_read for number in range(5001)]
        request(source.address, CREATE_ACLS, 1, struct.pack(">i", len(entries)) + b"".join(entries))
    source.dmq("backup saved")
    target.dmq("restore saved")
    assert target.dmq("acl list").count("reader") == 10_002


def site_with_few_files(system, monkeypatch):
    wrapper = system.new_path("dmq")
    wrapper.write_text(f'#!/bin/sh\nulimit -n 256\nexec "{system.dmq}" "$@"\n')
    wrapper.chmod(0o755)
    monkeypatch.setattr(system, "dmq", wrapper)
    return quiet_site(system, {})


def test_a_node_starts_with_more_partitions_than_files(system, monkeypatch):
    site = site_with_few_files(system, monkeypatch)
    site.dmq("topic create many --partitions 400")
    site.broker.kill()
    site.start()
    logs = [file.read_text() for file in system.folder.glob("*.log")]
    assert logs
    assert not any("log cannot be opened" in log for log in logs)


def test_health_warns_of_open_files(system, monkeypatch):
    site = site_with_few_files(system, monkeypatch)
    host, port = site.address.split(":")
    with ExitStack() as peers:
        for _ in range(192):
            peers.enter_context(socket.create_connection((host, int(port))))
        expect_warning(site, "of 256 files open (ulimit -n")
