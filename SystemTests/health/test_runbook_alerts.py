"""The entries of the runbook for alerts. Each ends when the metric behind its alert is back to normal."""

import re
import time
from contextlib import ExitStack

import pytest
from confluent_kafka import Producer

from clusters import ALONE, Cluster
from commands import dmq
from damaged_logs import SETTINGS, VALUES, create, flip_within, segments, write
from object_stores import QUICK_TIERING
from queue_commands import SMALL, Queue
from runbook_entries import following, settings_file
from scripts.frames import connect
from scripts.waiting import PATIENCE_SECONDS, eventually

AN_HOUR_AGO = int(time.time() - 3600) * 1000


def single(system, settings=None):
    return Cluster(system, {**SMALL, **ALONE, **(settings or {})}, voters=1)


def write_old_records(cluster, topic):
    producer = Producer(cluster.client_settings)
    for _ in range(3):
        producer.produce(topic, b"old", timestamp=AN_HOUR_AGO)
    assert producer.flush(PATIENCE_SECONDS) == 0


def test_a_scrub_finds_further_damage(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    cluster.start(2)
    create(cluster, {"noticed": [1, 2], "unread": [1, 2]})
    write(cluster, ["noticed", "unread"])
    cluster.stop(2)
    segments(cluster.data(2) / "noticed-0")[1].unlink()
    cluster.start(2)
    eventually(lambda: cluster.total("dmq_damage_found_total"))
    folder = cluster.data(2) / "unread-0"
    flip_within(folder, VALUES[7])

    # The alert itself lasts for a fixed time.
    def is_damaged():
        return not any(VALUES[7] in file.read_bytes() for file in segments(folder))

    with following("DmqDamageFound", cluster, symptom=is_damaged) as step:
        assert sorted(set(re.findall(r"^repaired: node 2, .*/(\w+)-0", step("scrub"), re.M))) == [
            "noticed",
            "unread",
        ]


def test_a_paused_balancer_resumes(system):
    cluster = single(system)
    cluster.balance("--pause")

    def is_paused():
        return 'dmq_balancer_state{state="paused"} 1' in cluster.metrics_page(1)

    with following("DmqBalancerPaused", cluster, symptom=is_paused) as step:
        step("--resume")


@pytest.mark.release
def test_the_transaction_that_holds_uploads_back_is_found(system):
    bucket = system.new_path("bucket")
    bucket.mkdir()
    cluster = single(system, {**QUICK_TIERING, "dmq.remote.storage.url": f"file://{bucket}"})
    tiered = ("-c", "remote.storage.enable=true", "-c", "segment.bytes=16384")
    cluster.dmq("topic", "create", "events", "-p", 1, *tiered)
    settings = {"transactional.id": "importer", "transaction.timeout.ms": 600_000}
    producer = Producer(cluster.client_settings | settings)
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce("events", b"open")
    assert producer.flush(PATIENCE_SECONDS) == 0
    write(cluster, ["events"])

    def lags():
        return cluster.total("dmq_remote_upload_lag_seconds") > 2

    with following("DmqUploadLag", cluster, symptom=lags) as step:
        assert "importer" in step("transactions list")
        producer.commit_transaction(PATIENCE_SECONDS)


def test_a_group_that_is_behind_gets_a_member(system):
    cluster = single(system)
    create(cluster, {"events": [1]})
    write_old_records(cluster, "events")
    cluster.dmq("group", "reset-offsets", "billing", "-t", "events", "--to-earliest", "--execute")

    def lags():
        return cluster.total("dmq_consumer_lag_seconds") > 600

    with following("DmqConsumerLag", cluster, symptom=lags, GROUP="billing") as step:
        assert "events" in step("group describe")
        assert cluster.dmq("consume", "events", "--group", "billing", "--exit").count("old") == 3


def test_jobs_that_wait_get_a_worker(system):
    cluster = single(system)
    cluster.dmq("queue", "create", "jobs", "-p", 1)
    write_old_records(cluster, "jobs")

    def waits():
        return cluster.total("dmq_share_group_oldest_record_age_seconds") > 600

    with following("DmqQueueBacklog", cluster, symptom=waits, GROUP="jobs") as step:
        assert "jobs" in step("group describe")
        assert cluster.dmq("consume", "jobs", "--share", "jobs", "--exit").count("old") == 3


def test_dead_letters_are_sent_back_or_dropped(system):
    cluster = single(system)
    jobs = Queue(system, cluster.bootstrap)
    jobs.dmq("queue create jobs -p 1")

    def give_up(value):
        jobs.write([value])
        dmq(system, f"queue work jobs -b {cluster.bootstrap} --exit --reject-status 1 -- false")

    def has_letters():
        return jobs.json("queue dead-letters jobs")

    give_up("repaired")
    with following("DmqDeadRecords", cluster, symptom=has_letters, GROUP="jobs") as step:
        eventually(lambda: cluster.total("dmq_share_group_dead_records") == 1)
        assert "repaired" in step("dead-letters")
        step("redrive")
    assert jobs.dmq("consume jobs --share jobs --exit").split() == ["repaired"]
    give_up("hopeless")
    with following("DmqDeadRecords", cluster, symptom=has_letters, GROUP="jobs") as step:
        step("discard")
    assert jobs.dmq("consume jobs --share jobs --exit") == ""


def test_a_broker_restarts_with_a_higher_limit_of_files(system):
    class Limited(Cluster):
        def launch(self, node, settings=None, name=None):
            command = [system.dmq, "server", "--config", settings_file(self, node)]
            script = 'ulimit -n "$0" && exec "$@"'
            self.running[node], _ = system.start("broker", "sh", "-c", script, limit, *command)

    def is_short():
        with ExitStack() as stack:
            for _ in range(100):
                stack.enter_context(connect(cluster.bootstrap))
            return cluster.total("dmq_process_open_files") > 0.8 * cluster.total(
                "dmq_process_open_files_limit"
            )

    limit = 256
    cluster = Limited(system, ALONE, voters=1)
    cluster.dmq("topic", "create", "events", "-p", 100)
    cluster.fill(1000)
    with following("DmqOpenFilesAlmostExhausted", cluster, symptom=is_short):
        cluster.stop(1)
        limit = 1024
        cluster.start(1)
