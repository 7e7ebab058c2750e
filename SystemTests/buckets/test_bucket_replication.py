"""Replication through the bucket, on loopback and with a mock. test_zone_gates.py has racks and MinIO."""

import threading

import pytest
from confluent_kafka import Producer

from bucket_scenarios import SHORT_RETENTION, clean_up, expect_no_upload, survive
from clusters import NODES, EncryptedCluster
from damaged_logs import segments
from delayed_store import DelayedStore, Fault
from health_reports import told
from leaders import WITHOUT_DEMOTIONS
from object_stores import error
from racks import (
    DOWNLOADED,
    FAILURES,
    LEADERS_IN_FIRST_RACK,
    OBJECTS,
    SECOND_ATTEMPTS,
    SUSPENDED,
    SWITCH,
    THROUGH_BUCKET,
    RackCluster,
    bucket_settings,
)
from scripts.waiting import PATIENCE_SECONDS, wait_for
from share_groups import Queue

pytestmark = pytest.mark.seconds(8)

# Nodes that stop together would wait for each other to take over.
QUICK_STOP = {"controlled.shutdown.enable": "false"}


@pytest.fixture
def store(mock_store):
    with DelayedStore(mock_store.url) as store:
        yield store


@pytest.fixture
def settings(store):
    return {**bucket_settings(store), **QUICK_STOP, "dmq.lanes": 2, "dmq.replica.bucket.interval.ms": 50}


def test_a_topic_switches_under_load_and_idle_brokers_upload_nothing(system, mock_store, store, settings):
    def writes_without_uploads():
        count = len(store.uploads)
        for _ in range(10):
            writer.advance()
        return len(store.uploads) == count

    cluster = RackCluster(system, settings)
    cluster.create("events", {}, partitions=6)
    # With this delay, objects are on their way at each switch.
    store.delay_seconds = 0.1
    with cluster.writer("events") as writer:
        wait_for("direct replication", writes_without_uploads)
        assert not mock_store.keys(OBJECTS)
        for is_on in [True, False, True]:
            cluster.dmq("config", "set", "--topic", "events", f"{SWITCH}={str(is_on).lower()}")
            if is_on:
                cluster.wait_for_downloads()
            else:
                wait_for("direct replication", writes_without_uploads)
        wait_for("a bucket that needs no probes", lambda: cluster.total(SUSPENDED) == 0)
    cluster.expect_records(writer)
    expect_no_upload(store, 0.5)
    cluster.expect_no_shrink()
    cluster.stop_and_compare("events")


@pytest.mark.parametrize("fault", Fault, ids=lambda fault: fault.name.lower())
def test_a_faulty_bucket_costs_no_record_and_no_replica(system, store, settings, fault):
    survive(RackCluster(system, settings), store, fault, rate=200)


def test_a_slow_upload_or_download_gets_a_second_attempt(system, mock_store, settings):
    def hold_one(request):
        if OBJECTS in request.path and slots.get(request.method, threading.Semaphore(0)).acquire(False):
            held.append(request)
            end.wait()

    # The time-out is long, so that a stall of the machine does not reach it.
    patient = {"replica.lag.time.max.ms": 60_000, "dmq.replica.bucket.timeout.ms": 6000}
    cluster = RackCluster(system, settings | patient | WITHOUT_DEMOTIONS)
    cluster.create("events", THROUGH_BUCKET)
    slots, held, end = {}, [], threading.Event()
    mock_store.intercept = hold_one
    try:
        with cluster.writer("events") as writer:
            cluster.wait_for_downloads()
            for method in ["PUT", "GET"]:
                slots[method] = threading.Semaphore(1)
                wait_for("a slow request", lambda: len(held) == len(slots))
                writer.advance()
    finally:
        end.set()
    assert cluster.total(FAILURES) == 0 and cluster.total(SECOND_ATTEMPTS) >= 2
    cluster.expect_records(writer)
    cluster.stop_and_compare("events")


def test_many_requests_may_wait_and_health_names_producers_that_fall_behind(system, store, settings):
    def keeps_up():
        """It catches up after a stall. A producer that is held back falls further and further behind."""
        count = unlimited.count
        unlimited.advance()
        return unlimited.count - count < 4 * unlimited.rate

    cluster = RackCluster(system, settings | WITHOUT_DEMOTIONS | {"queued.max.requests": 6})
    store.delay_seconds = 0.1
    for topic, config in {"events": THROUGH_BUCKET, "direct": {}}.items():
        cluster.create(topic, LEADERS_IN_FIRST_RACK | config)
    # Each record is a request. With five or six in flight, a producer writes about 20 a second.
    single = {"batch.num.messages": 1}
    free = single | {"client.id": "free", "enable.idempotence": False}
    with (
        cluster.writer("events", 100, free) as unlimited,
        cluster.writer("events", 60, single | {"client.id": "limited"}),
        cluster.writer("direct", 60, single | {"client.id": "direct"}),
    ):
        wait_for("a few seconds of records", lambda: unlimited.count > 3 * unlimited.rate)
        wait_for("a producer that is less than four seconds behind", keeps_up)
        named = str(told(cluster, "producers-held-back", '"limited" at 127.0.0.1'))
        assert '"free"' not in named and '"direct"' not in named
        cluster.dmq("config", "set", "--topic", "events", f"{SWITCH}=false")


def test_objects_are_removed_also_of_a_killed_broker_and_no_others(system, mock_store, store):
    mock_store.PAGE_LENGTH = 10
    clean_up(RackCluster(system, bucket_settings(store, is_tiered=True) | SHORT_RETENTION), mock_store.keys)


def test_a_broker_without_a_bucket_leads_and_follows_directly(system, settings):
    class MixedCluster(RackCluster):
        def settings_of(self, node):
            return super().settings_of(node) | ({} if node == 3 else settings)

    cluster = MixedCluster(system, QUICK_STOP)
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events") as writer:
        cluster.wait_for_downloads(1, 2)
        wait_for("the warning", lambda: cluster.total(SUSPENDED, 3) == 1)
        wait_for("its cause", lambda: "broker 3: dmq.replica.bucket.url is not set" in cluster.health())
    cluster.expect_records(writer)
    cluster.expect_no_shrink()
    cluster.stop_and_compare("events")


def test_health_names_a_setting_that_keeps_followers_fetching(system, settings):
    cluster = RackCluster(system, settings | {"replica.fetch.min.bytes": 2})
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events"):
        wait_for("the warning", lambda: "replica.fetch.min.bytes=1" in cluster.health())


def test_objects_that_cannot_be_deleted_are_reported_and_removed_later(system, mock_store, settings):
    mock_store.PAGE_LENGTH = 100
    mock_store.intercept = lambda request: error(403, "AccessDenied") if request.method == "DELETE" else None
    cluster = RackCluster(system, settings | SHORT_RETENTION)
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events"):
        cluster.wait_for_downloads()
    wait_for("the warning", lambda: "s3:DeleteObject" in cluster.health())
    mock_store.intercept = lambda _: None
    wait_for("the removal", lambda: not mock_store.keys(OBJECTS) and "removal fails" not in cluster.health())


def test_transactions_a_queue_and_compaction_work_with_tls_and_logins(system, settings):
    class SecuredCluster(RackCluster, EncryptedCluster):
        pass

    small = {"log.cleaner.backoff.ms": 100, "share.coordinator.state.topic.num.partitions": 1}
    cluster = SecuredCluster(system, settings | small)
    queue = Queue("jobs", cluster.client_settings)
    queue.create({"share.isolation.level": "read_committed"}, THROUGH_BUCKET, partitions=1)
    member = queue.member()
    producer = queue.producer({"transactional.id": "writer"})
    producer.init_transactions(PATIENCE_SECONDS)
    committed = []

    def abort_and_commit():
        committed.append(f"{len(committed):<10000}")
        for value, end in [("no", producer.abort_transaction), (committed[-1], producer.commit_transaction)]:
            producer.begin_transaction()
            queue.send([value], producer)
            end(PATIENCE_SECONDS)
        return cluster.total(DOWNLOADED) > 40_000

    wait_for("transactions through the bucket", abort_and_commit, pause=0)
    assert [record.value().decode() for record in member.work(len(committed))] == committed
    queue.close_members()

    compacted = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
    cluster.create("table", THROUGH_BUCKET | compacted, partitions=1)
    plain = Producer(cluster.client_settings)

    def write(key, value):
        """Returns whether it went through the bucket."""
        before = cluster.total(DOWNLOADED)
        plain.produce("table", value * 1000, key)
        assert plain.flush(PATIENCE_SECONDS) == 0
        return cluster.total(DOWNLOADED) > before + 1000

    def is_compacted(node):
        try:
            log = b"".join(file.read_bytes() for file in segments(cluster.data(node) / "table-0"))
        except FileNotFoundError:
            return False
        return b"current" in log and b"outdated" not in log

    wait_for("a record through the bucket", lambda: write("key", "outdated"))
    write("key", "current")
    wait_for("compaction", lambda: write("other", "filler") and all(map(is_compacted, NODES)))
    cluster.stop_and_compare("jobs")


def test_a_rolling_restart_loses_nothing_with_acks_1_or_all(system, store, settings):
    # A demotion would cause an election, which may lose records with acks=1.
    cluster = RackCluster(system, settings | WITHOUT_DEMOTIONS | {"controlled.shutdown.enable": "true"})
    # A leader that stops has then acknowledged records that no follower has.
    store.delay_seconds = 0.1
    for topic in ["all", "one"]:
        cluster.create(topic, THROUGH_BUCKET)
    quick = {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}
    with (
        cluster.writer("all", settings=quick) as careful,
        cluster.writer("one", settings=quick | {"acks": 1, "enable.idempotence": False}) as hasty,
    ):
        cluster.wait_for_downloads()
        cluster.settings |= QUICK_STOP
        for node in NODES:
            assert cluster.stop(node) == [0]
            cluster.start(node)
            cluster.wait_for_downloads(node)
    cluster.expect_records(careful)
    # Without idempotence, retries may repeat and reorder records.
    with cluster.reader("one") as reader:
        reader.wait_for_count(hasty.count)
    cluster.stop_and_compare("all", "one")
