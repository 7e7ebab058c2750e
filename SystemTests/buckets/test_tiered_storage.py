"""Tiered topics with real clients, on moto, MinIO and a mock."""

import json
import re
import shutil
import signal
import subprocess
import time

import kafka
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

from clusters import Cluster
from harness import ROOT, suspend
from object_stores import BUCKET, QUICK_TIERING, SECRET, Response, S3Server, StoredObject, error
from rest_client import TIMEOUT_SECONDS, Rest
from scripts.group_offsets import commit_offsets, fetch_offsets
from scripts.ports import free_port
from scripts.waiting import eventually

pytestmark = pytest.mark.usefixtures("mock_store")

URL = QUICK_TIERING["dmq.remote.storage.url"]


class TieredCluster(Cluster):
    """Nodes with the topic `events`."""

    def __init__(self, system, count=1, settings=None):
        super().__init__(system, settings, count, defaults=QUICK_TIERING)
        self.address = self.addresses[1]
        self.admin = AdminClient(self.client_settings)
        eventually(lambda: len(self.admin.list_topics(timeout=TIMEOUT_SECONDS).brokers) == count)

    def dmq(self, *arguments, status=0):
        return run(self.system, *arguments, "-b", self.address, "--timeout", "2m", status=status)

    def create(self, *options):
        tiered = ["-c", "remote.storage.enable=true", "-c", "local.retention.ms=1"]
        self.dmq("topic", "create", "events", *tiered, *options)

    def write(self, count, partitions=1, commits=None, **fields):
        """Returns what consumers are to see. `commits` decides the end of a transaction."""
        written = []
        transactional = {} if commits is None else {"transactional.id": "writer"}
        producer = Producer(
            {**self.client_settings, **transactional, "enable.idempotence": True, "batch.size": 20_000}
        )
        if transactional:
            producer.init_transactions(TIMEOUT_SECONDS)
            producer.begin_transaction()
        for number in range(count):
            value = f"{time.time_ns()} " * 50
            producer.produce(
                "events",
                value,
                str(number),
                number % partitions,
                lambda _, sent: written.append(record(sent)),
                **fields,
            )
        assert producer.flush(TIMEOUT_SECONDS) == 0
        if transactional:
            (producer.commit_transaction if commits else producer.abort_transaction)(TIMEOUT_SECONDS)
        return [] if commits is False else sorted(written)

    def consumer(self):
        settings = {"enable.auto.commit": False, "enable.partition.eof": True, "auto.offset.reset": "error"}
        return Consumer(
            {
                **self.client_settings,
                **settings,
                "group.id": "readers",
                "check.crcs": True,
                "fetch.wait.max.ms": 50,
            }
        )

    def read(self, *starts):
        """The committed records of each partition, from an offset to the end."""
        found, ended = [], set()
        with self.consumer() as consumer:
            consumer.assign(offsets(starts))
            while len(ended) < len(starts):
                message = consumer.poll(TIMEOUT_SECONDS)
                assert message is not None, f"no more than {len(found)} records"
                if message.error():
                    assert message.error().name() == "_PARTITION_EOF", message.error()
                    ended.add(message.partition())
                else:
                    found.append(record(message))
        return sorted(found)

    def await_eviction(self):
        """Returns the end of each partition once all records are only in the bucket."""

        def ends():
            topic = json.loads(self.dmq("topic", "describe", "events", "--offsets", "--json"))
            found = [partition["nextOffset"] for partition in topic["partitions"]]
            return found == [tier["localStartOffset"] for tier in topic["tiers"]] and found

        return eventually(ends)

    def destroy(self):
        self.admin = None
        self.stop(*self.nodes, kills=True)
        shutil.rmtree(self.folder)


def run(system, *arguments, status=0, program="dmq"):
    finished = system.run(system.dmq.with_name(program), *arguments)
    assert status in (None, finished.status), finished.output
    return finished.output


def record(message):
    return message.partition(), message.offset(), message.timestamp()[1], message.key(), message.value()


def offsets(numbers):
    return [TopicPartition("events", partition, offset) for partition, offset in enumerate(numbers)]


def await_manifests(system, ends):
    def found():
        output = run(system, "bucket", "verify", URL, "--quick", "--json", status=None)
        return [json.loads(line)["nextOffset"] for line in output.splitlines() if line.startswith("{")]

    eventually(lambda: found() == ends)


@pytest.mark.seconds(30)
@pytest.mark.parametrize("kind", ["moto", pytest.param("minio", marks=pytest.mark.release)])
def test_three_nodes_outlast_a_silent_store_and_are_restored_from_it(system, monkeypatch, kind):
    server = S3Server(system, kind, free_port())
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)
    old = TieredCluster(system, 3)
    old.create("-p", 3, "-r", 3, "-c", "retention.ms=86400000")
    old.dmq("topic", "create", "plain", "-c", "cleanup.policy=compact")
    written = old.write(900, 3) + old.write(30, 3, commits=False) + old.write(30, 3, commits=True)
    with old.consumer() as consumer:
        commit_offsets(consumer, offsets([7, 300, 100_000]))
    old.await_eviction()
    eventually(lambda: old.read(0, 0, 0) == sorted(written))
    check_other_client(old, [one for one in written if one[0] == 0])

    suspend(server.process)
    tail = old.write(300, 3)
    assert old.read(*[min(one[1] for one in tail if one[0] == number) for number in range(3)]) == tail
    eventually(lambda: re.search("object store fails.*timed out", old.dmq("cluster", "health", status=None)))
    server.process.send_signal(signal.SIGCONT)
    ends = old.await_eviction()
    eventually(lambda: "all is well" in old.dmq("cluster", "health", status=None))
    await_manifests(system, ends)
    assert len(Rest(old.address).get("storage/usage/events/tiers")["tiers"]) == 3

    # These are lost with the nodes.
    suspend(server.process)
    old.write(3, 3)
    old.destroy()
    server.process.send_signal(signal.SIGCONT)

    new = TieredCluster(system, 3, {"dmq.remote.storage.retries": 3})
    report = new.dmq("restore", URL)
    assert [int(end) for end in re.findall(r"^events +\d +0 +(\d+)", report, re.M)] == ends
    assert "2 topics and 1 group restored" in report
    assert new.read(0, 0, 0) == sorted(written + tail)
    with new.consumer() as consumer:
        assert [one.offset for one in fetch_offsets(consumer, offsets(ends))] == [7, 300, ends[2]]
    description = new.dmq("topic", "describe", "events", "plain")
    assert "retention.ms=86400000" in description and "cleanup.policy=compact" in description
    later = new.write(3, 3, commits=True)
    assert [one[1] for one in later] == ends
    system.expect_no_damage(new.address)
    new.await_eviction()
    eventually(lambda: new.read(0, 0, 0) == sorted(written + tail + later))
    new.dmq("restore", URL)
    assert "no damage" in run(system, "bucket", "verify", URL)
    new.dmq("backup", f"{URL}/backups/daily")
    assert "1233 records" in new.dmq("restore", f"{URL}/backups/daily", "--check")
    assert not [log for log in system.folder.glob("*broker.log") if SECRET in log.read_text()]


def check_other_client(cluster, written):
    """kafka-python finds a remote record by its time, and reads from there."""
    place, moment = kafka.TopicPartition("events", 0), written[200][2]
    consumer = kafka.KafkaConsumer(
        bootstrap_servers=cluster.address, consumer_timeout_ms=TIMEOUT_SECONDS * 1000
    )
    consumer.assign([place])
    consumer.seek(place, consumer.offsets_for_times({place: moment})[place].offset)
    assert next(consumer).value == next(one[4] for one in written if one[2] >= moment)
    consumer.close()


@pytest.mark.seconds(5)
def test_a_failing_store_is_reported_and_a_deleted_topic_leaves_no_objects(system, mock_store):
    mock_store.intercept = lambda _: error(503, "SlowDown")
    cluster = TieredCluster(system)
    cluster.create()
    written = cluster.write(100)
    rest = Rest(cluster.address)
    eventually(lambda: rest.get("storage/usage/events/tiers")["tiers"][0]["uploadLagBytes"] > 0)
    eventually(lambda: re.search("it fails: .*SlowDown", cluster.dmq("topic", "describe", "events")))
    assert "The object store fails for broker 1" in json.dumps(rest.get("overview"))
    assert cluster.read(0) == written
    metrics = subprocess.check_output(["curl", "-s", f"{cluster.address}/metrics"], text=True)
    for name in re.findall(r"dmq_remote_\w+", (ROOT / "packaging/prometheus/dmq-alerts.yml").read_text()):
        assert f"\n{name}" in metrics

    mock_store.intercept = lambda _: None
    cluster.await_eviction()
    assert written[0][4].decode() in json.dumps(rest.get("storage/topics/events/partitions/0?offset=0"))
    usage = rest.get("storage/usage?topics=events")["topics"][0]
    assert usage["recordCount"] == 100 and usage["sizeBytes"] > 100_000
    assert cluster.read(0) == written
    cluster.dmq("topic", "delete", "events")
    eventually(lambda: not mock_store.keys("main/segments/") + mock_store.keys("main/manifests/"))


@pytest.fixture
def lost_records(system):
    """The records of a destroyed broker, which are an hour old."""
    cluster = TieredCluster(system)
    cluster.create()
    written = []
    for _ in range(2):
        written += cluster.write(200, timestamp=int(time.time() - 3600) * 1000)
        await_manifests(system, cluster.await_eviction())
    assert "describes only this cluster" in cluster.dmq("restore", URL, status=1)
    cluster.destroy()
    return written


@pytest.mark.seconds(5)
def test_a_restore_downloads_no_records_and_endangers_none(system, mock_store, lost_records):
    other = TieredCluster(system, settings={"dmq.remote.storage.url": f"{URL}-other"})
    assert f"dmq.remote.storage.url={URL}\n" in other.dmq("restore", URL, status=1)
    cluster = TieredCluster(system, settings={"log.retention.minutes": 1})
    assert "no tiered topic" in cluster.dmq("restore", f"{URL}-typo", status=1)
    assert "has no topic" in cluster.dmq("restore", URL, "-t", "x*", status=1)
    assert "no such archive" in cluster.dmq("restore", URL, "--archive", "x", status=1)
    cluster.dmq("topic", "create", "events")
    assert "another topic has its name" in cluster.dmq("restore", URL, status=1)
    cluster.dmq("topic", "delete", "events")
    manifests = {key: mock_store.objects.pop(key) for key in mock_store.keys("main/manifests/")}
    assert "no manifest" in cluster.dmq("restore", URL, status=1)
    mock_store.objects.update(manifests)
    mock_store.intercept = lambda one: (
        one.method == "PUT" and "/clusters/" in one.path and error(503, "SlowDown")
    )
    mock_store.requests.clear()
    assert "gets retention.ms=-1" in cluster.dmq("restore", URL)
    assert not [one for one in mock_store.requests if one.headers.get("range", "").startswith("bytes=0-")]
    assert cluster.read(0) == lost_records
    assert "run the command again" in cluster.dmq("restore", URL, status=1)


@pytest.mark.seconds(5)
def test_remote_segments_are_dumped_and_their_damage_is_found(system, mock_store, lost_records):
    def dump(*arguments, status=0):
        return run(system, *arguments, status=status, program="dmq-dump-log")

    shown = dump(URL, "--topic", "events", "--partition", 0, "--offset", 390, "--print-data-log")
    assert [lost_records[offset][4].decode() in shown for offset in (0, 300, 390)] == [False, False, True]
    assert "no such segments" in dump(URL, "--partition", 1, status=2)
    assert '"records":400' in dump(URL, "--verify", "--json")
    assert "no damage" in run(system, "restore", URL, "--check")

    description = mock_store.keys("main/clusters/")[-1].split("/")
    damaged = f"main/clusters/other/topics/{description[-1]}"
    mock_store.objects[damaged] = StoredObject(b"x")
    assert "--archive can name" in run(system, "bucket", "verify", URL, status=1)
    run(system, "bucket", "verify", URL, "--archive", description[2])
    del mock_store.objects[damaged]

    first, *_, last = mock_store.keys("main/segments/")
    mock_store.objects[first].body = mock_store.objects[first].body.replace(lost_records[0][4], b"x" * 1000)
    assert "events-0, offsets 0 to" in run(system, "bucket", "verify", URL, status=1)
    run(system, "bucket", "verify", URL, "--quick")
    dump(f"s3://{BUCKET}/{first}", "--verify", status=1)
    dump(f"s3://{BUCKET}/{last}", "--verify")
    del mock_store.objects[last]
    assert "is missing" in run(system, "bucket", "verify", URL, "--quick", status=1)
    for key in mock_store.keys("main/manifests/"):
        mock_store.objects["main/manifests/other/0/1"] = mock_store.objects.pop(key)
    report = run(system, "bucket", "verify", URL, status=1)
    assert "no manifest" in report and "not verified: segments/other" in report


@pytest.mark.seconds(5)
@pytest.mark.parametrize("request_count", [1, 2], ids=["at the index", "at the records"])
def test_a_remote_segment_that_is_deleted_during_a_dump_is_skipped(
    system, mock_store, lost_records, request_count
):
    stored = dict(mock_store.objects)
    for prefix, status in ("main/segments/", 2), (("main/segments/", "main/manifests/"), 0):
        requests = []

        def delete(request, prefix=prefix, requests=requests):
            requests += [request] if "/segments/" in request.path else []
            if len(requests) == request_count:
                for key in [key for key in mock_store.objects if key.startswith(prefix)]:
                    del mock_store.objects[key]

        mock_store.objects.update(stored)
        mock_store.intercept = delete
        output = run(system, URL, "--verify", "--json", status=status, program="dmq-dump-log")
        assert ('"skipped":0' in output) == (status == 2)
        assert f'"records":{len(lost_records)}' not in output


@pytest.mark.release
def test_the_first_commands_of_the_manual_work(system, monkeypatch):
    page = (ROOT / "docs/reference/tiered-storage.md").read_text()
    address = f"127.0.0.1:{free_port()}"
    commands = page.split("```")[1].removeprefix("sh").replace("dmq server", f"dmq server --listen {address}")
    monkeypatch.setenv("DMQ_BOOTSTRAP", address)
    monkeypatch.setenv("PATH", str(system.dmq.parent), prepend=":")
    monkeypatch.chdir(system.folder)
    until = """until dmq topic describe events --json | grep '"localStartOffset":1000'; do sleep 1; done"""
    script = f"{commands}{until}\ndmq consume events --exit | cmp - <(seq 1000)"
    assert system.run("bash", "-ec", script, seconds=TIMEOUT_SECONDS).status == 0


@pytest.mark.release
def test_the_benchmarks_run_on_minio(system, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", S3Server(system, "minio", free_port()).url)
    options = ["--smoke", "--directory", system.folder, "--set", f"dmq.remote.storage.url={URL}"]
    assert run(system, "broker", "tiering", *options, program="dmq-bench").count("tiered storage, ") == 5


@pytest.mark.release
def test_a_throttled_upload_may_take_longer_than_the_time_out(system):
    cluster = TieredCluster(system, settings={"remote.log.manager.copy.max.bytes.per.second": 100_000})
    cluster.create()
    written = cluster.write(900)
    cluster.await_eviction()
    assert cluster.read(0) == written


@pytest.mark.release
def test_a_broker_stops_while_an_upload_hangs(system, mock_store):
    cluster = TieredCluster(system, settings={"dmq.remote.storage.timeout.ms": "10m"})
    mock_store.intercept = lambda one: "/segments/" in one.path and Response(headers={"Content-Length": "1"})
    cluster.create()
    cluster.write(1)
    eventually(lambda: any("/segments/" in one.path for one in mock_store.requests))
    assert cluster.stop(1) == [0]


@pytest.mark.release
def test_a_download_limit_holds_reads_back_until_it_is_lifted(system):
    limit = "remote.log.manager.fetch.max.bytes.per.second"
    cluster = TieredCluster(system, settings={limit: 1000})
    cluster.create()
    written = cluster.write(900)
    cluster.await_eviction()
    with cluster.consumer() as consumer:
        consumer.assign(offsets([0]))
        assert len(consumer.consume(900, 5)) < 450
    cluster.dmq("config", "set", "--broker", "all", f"{limit}=1000000000")
    assert cluster.read(0) == written


@pytest.mark.release
def test_a_search_by_time_ends_while_the_store_hangs(system, mock_store):
    limits = {"dmq.remote.storage.timeout.ms": "10m", "remote.list.offsets.request.timeout.ms": 300}
    cluster = TieredCluster(system, settings=limits)
    cluster.create()
    moment = cluster.write(10)[5][2]
    cluster.await_eviction()
    mock_store.intercept = lambda one: "/segments/" in one.path and Response(headers={"Content-Length": "1"})
    search = {TopicPartition("events", 0): OffsetSpec.for_timestamp(moment)}
    (answer,) = cluster.admin.list_offsets(search, request_timeout=TIMEOUT_SECONDS).values()
    assert answer.exception().args[0].name() == "REQUEST_TIMED_OUT"


def test_consumers_and_queues_pass_the_gaps_of_a_topic_that_was_compacted(system):
    cluster = TieredCluster(system, settings={"log.cleaner.backoff.ms": 100})
    settings = ["cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0"]
    cluster.dmq("topic", "create", "events", *[word for one in settings for word in ("-c", one)])
    for count in (300, 200, 100, 1):
        cluster.write(count)
    eventually(lambda: len(cluster.read(0)) < 350)
    tiered = ["cleanup.policy=delete", "remote.storage.enable=true", "local.retention.ms=1"]
    cluster.dmq("config", "set", "--topic", "events", *tiered)
    cluster.await_eviction()
    kept = cluster.read(0)
    assert {int(one[3]) for one in kept} == set(range(300))
    assert cluster.read(350) == [one for one in kept if one[1] >= 350]
    cluster.dmq("config", "set", "--group", "workers", "share.auto.offset.reset=earliest")
    shared = cluster.dmq("consume", "events", "--share", "workers", "-n", len(kept), "--format", "%o\n")
    assert sorted(map(int, shared.split())) == [one[1] for one in kept]


def test_a_broker_whose_store_has_been_replaced_keeps_its_records(system, mock_store):
    cluster = TieredCluster(system)
    cluster.create()
    cluster.write(10)
    await_manifests(system, cluster.await_eviction())
    objects = dict(mock_store.objects)
    mock_store.objects.clear()
    tail = cluster.write(10)
    eventually(lambda: "object store fails" in cluster.dmq("cluster", "health", status=None))
    mock_store.objects.clear()
    assert cluster.read(10) == tail
    mock_store.objects.update(objects)
    cluster.await_eviction()
    assert len(cluster.read(0)) == 20


def test_a_cluster_whose_topic_was_restored_elsewhere_keeps_its_new_records(system):
    old = TieredCluster(system, 3)
    old.create("-r", 3)
    written = old.write(10)
    await_manifests(system, old.await_eviction())
    new = TieredCluster(system, settings={"dmq.remote.sweep.interval.ms": 200})
    new.dmq("restore", URL, "--take-over")
    written += new.write(5)
    new.await_eviction()
    tail = old.write(10)
    eventually(lambda: "another cluster has restored" in old.dmq("cluster", "health", status=None))
    assert Rest(old.address).get("storage/usage/events/tiers")["tiers"][0]["localStartOffset"] == 10
    assert (old.read(10), new.read(0)) == (tail, written)
    old.dmq("restore", URL, "--reclaim", "--discard-local")
    later = old.write(3)
    old.await_eviction()
    # Local records beyond the end of the bucket stay if their leader epoch fits.
    assert old.read(0) in (written + later, written + tail[5:] + later)
    eventually(lambda: "all is well" in old.dmq("cluster", "health", status=None))
