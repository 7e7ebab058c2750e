"""`dmq queue`, and queues whose topics change under them."""

import json

import pytest
from confluent_kafka import Producer

from clusters import FIXED_LEADERS, Cluster
from mirror_sites import Site
from queue_jobs import Jobs
from runbook_entries import Address, following
from scripts.waiting import eventually
from share_groups import Member

LETTERS = "errors.deadletterqueue"
ONE_COORDINATOR = {"share.coordinator.state.topic.num.partitions": 1}


def plain_queue(system, settings=None, group=""):
    """A share group with Kafka's defaults."""
    site = Site(system, {"auto.create.topics.enable": "false", **(settings or {})})
    site.dmq("topic create jobs")
    site.dmq(f"config set --group jobs share.auto.offset.reset=latest {group}")
    jobs = Jobs(site.address)
    jobs.begin()
    return site, jobs


def queue_without_copies(system):
    site, jobs = plain_queue(system, group=f"{LETTERS}.topic.name=dlq.jobs")
    site.dmq(f"topic create dlq.jobs -c {LETTERS}.group.enable=true")
    return site, jobs


def redrive(way, site):
    """Returns the numbers of sent and skipped letters."""
    if way == "rest":
        result = Jobs(site.address).rest.post("queues/jobs/redrive")
        return result["sent"], len(result["skipped"])
    result = json.loads(site.dmq("group redrive jobs --json", None).splitlines()[0])
    return result["sent"], result["skipped"]


def test_one_command_makes_a_queue_that_pauses_and_keeps_failing_jobs(system):
    site = Site(system)
    refusal = site.dmq("queue create jobs --lock 2h", 1)
    assert "--lock is refused" in refusal and "share.record.lock.duration.ms" in refusal
    site.dmq("queue create jobs --dry-run")
    assert "jobs" not in site.dmq("topic list")
    site.dmq("queue create jobs -p 2 --backoff 10m")
    assert "exists" in site.dmq("queue create jobs", 1)
    site.dmq("queue create jobs --if-not-exists")
    jobs = Jobs(site.address)
    jobs.bury("bad")
    jobs.send("again")
    jobs.finish(1, "release")
    site.dmq("topic trim jobs:0 --before-offset 1")
    assert "1 dead letter sent back" in site.dmq("queue redrive jobs")
    assert redrive("rest", site) == (0, 0)
    row = json.loads(site.dmq("queue list --json"))
    assert [row[name] for name in ("queue", "waiting", "delayed", "dead", "problem")] == ["jobs", 1, 1, 1, ""]
    described = json.loads(site.dmq("queue describe jobs --json"))
    assert described["settings"]["share.record.lock.duration.ms"] == "300000"
    assert "2 unfinished records" in site.dmq("queue describe jobs")
    assert "no queue" in site.dmq("queue describe jbos", 1)


def test_a_purge_works_under_a_worker_and_leaves_other_groups_alone(system):
    site = Site(system)
    site.dmq("queue create jobs")
    site.dmq("queue create others --topic jobs")
    site.write("abc", "jobs")
    member = Member("jobs", {**site.client, "group.id": "jobs"})
    held = member.receive()
    assert "3 records would be purged" in site.dmq("queue purge jobs --dry-run")
    assert "3 records purged" in site.dmq("queue purge jobs")
    assert member.settle(held) != []
    site.write("d", "jobs")
    assert [record.value() for record in member.work(1)] == [b"d"]
    member.consumer.close()
    assert Jobs(site.address, "others").count("waiting") == 4


@pytest.mark.seconds(10)
def test_a_queue_is_cut_back_with_its_log(system):
    cluster = Cluster(system, FIXED_LEADERS | ONE_COORDINATOR)
    cluster.dmq("topic", "create", "jobs", "-c", "min.insync.replicas=1")
    for name in "done", "stuck":
        cluster.dmq("config", "set", "--group", name, "share.auto.offset.reset=latest")
    cluster.catch_up()
    done, stuck = (Jobs(cluster.addresses[3], name) for name in ("done", "stuck"))
    done.rest.post("metadata/reassignments", {"topic": "jobs", "partition": 0, "replicas": [1, 2]})
    eventually(lambda: cluster.partitions("jobs")[0]["replicas"] == [1, 2])
    for jobs in done, stuck:
        jobs.begin()
    done.send("kept")
    done.finish(1)
    cluster.stop(2)
    done.send(*"abc")
    stuck.take(1)
    for jobs in done, stuck:
        jobs.finish(3)
    cluster.stop(1, kills=True)
    cluster.start(2, waits=False)
    cluster.dmq("config", "set", "--topic", "jobs", "unclean.leader.election.enable=true")
    # The log grows beyond its former end before any queue is loaded.
    done.send(*"vwxyz")
    cluster.start(1)
    assert (done.count("waiting"), stuck.count("waiting")) == (5, 6)
    assert done.finish(2) == ["v", "w"]
    cluster.stop(2)
    cluster.start(2)
    assert done.finish(3) == ["x", "y", "z"]


@pytest.mark.parametrize("way", ["command", "rest"])
def test_a_redrive_sends_no_other_job_at_the_same_offset(system, way):
    site, jobs = queue_without_copies(system)
    jobs.send(*"ab")
    jobs.take(1)
    jobs.finish(1)
    jobs.send(*"cde")
    jobs.finish(1, "reject")
    eventually(lambda: jobs.count("archiving") == 0)
    site.dmq("topic trim jobs --before-offset 1")
    site.dmq("backup copy")
    restored = Site(system)
    restored.dmq("restore copy")
    assert redrive(way, restored) == (0, 1)
    site.dmq("topic delete jobs")
    site.dmq("topic create jobs")
    jobs.send(*"vwxyz")
    assert redrive(way, site) == (0, 1)


@pytest.mark.parametrize("way", ["command", "rest"])
def test_large_dead_letters_are_sent_once_or_skipped(system, way):
    site, jobs = queue_without_copies(system)
    producer = site.producer({"compression.type": "gzip", "message.max.bytes": 4 << 20})
    dense = "".join(str(number**3) for number in range(20_000))
    for value in "before", "large " * 250_000, dense, "after":
        site.write([value], "jobs", producer)
    jobs.finish(4, "reject")
    eventually(lambda: jobs.count("archiving") == 0)
    site.dmq("config set --topic jobs max.message.bytes=50000")
    assert redrive(way, site) == (3, 1)
    assert redrive(way, site) == (0, 0)
    assert [value[:5] for _, value, _ in site.read("jobs")[4:]] == ["befor", "large", "after"]


def test_an_added_partition_counts_and_is_restored_without_any_worker(system):
    site, jobs = plain_queue(system)
    site.dmq("topic alter jobs --partitions 2")
    jobs.send(*"abc", partition=1)
    site.dmq("backup copy")
    assert jobs.count("waiting") == 3
    restored = Site(system)
    restored.dmq("restore copy")
    assert Jobs(restored.address).finish(3) == ["a", "b", "c"]


def test_a_partition_counts_before_its_first_fetch(system):
    site = Site(system)
    site.dmq("topic create jobs -p 2")
    site.dmq("config set --group jobs share.auto.offset.reset=earliest")
    site.dmq("group reset-offsets jobs --share -t jobs:0 --to-earliest --execute")
    jobs = Jobs(site.address)
    jobs.send(*"abc", partition=1)
    assert jobs.count("waiting") == 3


def test_a_topic_that_is_created_again_or_restored_keeps_its_queue(system):
    site, jobs = plain_queue(system)
    site.dmq("topic delete jobs")
    site.broker.stop()
    site.start()
    site.dmq("topic create jobs")
    jobs.send(*"abc")
    assert jobs.count("waiting") == 3
    assert jobs.finish(2) == ["a", "b"]
    site.dmq("backup copy")
    site.dmq("topic delete jobs")
    site.dmq("restore copy")
    assert jobs.finish(1) == ["c"]


@pytest.mark.parametrize("limit", ["retention.ms=1", "retention.bytes=1"])
def test_health_warns_before_retention_and_deleted_jobs_are_counted(system, limit):
    site, jobs = plain_queue(system)
    jobs.send(*"abcd")
    jobs.finish(1)
    site.dmq(f"config set --topic jobs {limit} --yes")
    assert f"queue jobs: {limit[:-2]} will delete" in site.dmq("cluster health", 1)
    site.dmq("topic trim jobs --all")
    assert jobs.count("expired") == 3
    site.dmq("cluster health")
    site.broker.stop()
    site.start()
    eventually(lambda: 'dmq_share_group_expired_records{group="jobs",topic="jobs"} 3' in site.get("/metrics"))


def test_a_mistyped_dead_letter_topic_is_named(system):
    site, jobs = plain_queue(system)
    assert "dlq.jbos does not exist" in site.dmq(f"config set --group jobs {LETTERS}.topic.name=dlq.jbos")
    assert "dlq.jbos" in site.dmq("cluster health", 1)
    assert "dlq.jbos" in site.get("/api/v1/overview")
    site.dmq("topic create dlq.jbos")
    assert "group.enable=true" in jobs.describe()["problem"]
    with following("queue-problem", Address(system, site.address), GROUP="jobs") as step:
        assert "dmq group delete" in step.found["remedy"]
        assert "group.enable=true" in step("queue describe", is_advised=True)
        step("group delete")


@pytest.mark.seconds(5)
def test_empty_polls_do_not_fill_the_state_topic(system):
    cluster = Cluster(system, ONE_COORDINATOR)
    cluster.dmq("topic", "create", "jobs")
    cluster.dmq("config", "set", "--group", "jobs", "share.auto.offset.reset=latest")
    cluster.catch_up()
    jobs = Jobs(cluster.addresses[1])
    jobs.begin()
    for _ in range(200):
        jobs.receive(wait=0)
    assert jobs.rest.get("storage/topics/__share_group_state/partitions/0?limit=1")["highWatermark"] < 100


@pytest.mark.seconds(10)
@pytest.mark.parametrize(
    ("settings", "group"),
    [
        ({}, "dmq.share.delivery.delay.ms=1h"),
        ({"dmq.share.max.postponed.bytes": "16MiB"}, "dmq.share.deliver.at.enable=true"),
    ],
)
def test_delayed_jobs_with_keys_take_bounded_memory(system, settings, group):
    site, jobs = plain_queue(system, settings, f"dmq.share.key.order.enable=true {group}")
    producer = site.producer({"queue.buffering.max.messages": 500_000})
    for number in range(400_000):
        producer.produce("jobs", "x", f"{number // 2:036d}", headers={"dmq-deliver-at": "9" * 13})
    producer.flush()
    jobs.receive(wait=3000)
    assert 0 < jobs.count("delayed") + jobs.count("blocked") < 200_000


def test_deleted_groups_make_room_and_a_full_broker_answers_503(system):
    site, jobs = plain_queue(system, {"dmq.share.max.partitions": 1})
    jobs.send("held")
    jobs.take(1)
    site.dmq("config set --group other share.auto.offset.reset=latest")
    jobs.rest.post("queues/other/topics/jobs/receive", status=503)
    site.dmq("group delete jobs")
    jobs.rest.post("queues/other/topics/jobs/receive")


def test_create_adopts_the_group_of_early_workers_and_one_letter_is_sent_back(system):
    site, jobs = plain_queue(system)
    jobs.send("done")
    jobs.finish(1)
    # Kafka's share consumers need no setting.
    site.dmq("config set --group jobs share.auto.offset.reset=")
    site.dmq("queue create jobs")
    jobs.bury("a", "b", "c")
    assert "no dead letter" in site.dmq("queue redrive jobs --only jobs-0:0", 1)
    site.dmq("queue redrive jobs --only jobs-0:2")
    assert jobs.finish(1) == ["b"]
    assert redrive("command", site) == (2, 0)


def test_a_queue_that_would_lose_or_mistake_jobs_is_refused(system):
    site = Site(system)
    site.dmq("queue create jobs --replication-factor 1 --retention 76s")
    assert "75 s in all" in site.dmq("queue create short --retention 75s", 1)
    assert "3300 s in all" in site.dmq("queue create short --retention 1m --backoff 10m", 1)
    assert "reserved" in site.dmq("queue create jobs.redrive", 1)
    assert "internal topic" in site.dmq("queue create inner --topic __consumer_offsets", 1)
    assert "there is no queue short" in site.dmq("queue redrive short", 1)


def test_read_committed_applies_to_jobs_that_were_read_before_it_was_set(system):
    site, jobs = plain_queue(system, {"transaction.state.log.num.partitions": 1})
    producer = Producer({"bootstrap.servers": site.address, "transactional.id": "shop"})
    producer.init_transactions()
    for value in ("aborted", "committed", "open"):
        producer.begin_transaction()
        for _ in range(2):
            producer.produce("jobs", value.encode(), partition=0)
        producer.flush()
        if value != "open":
            (producer.abort_transaction if value == "aborted" else producer.commit_transaction)()
    jobs.send("last")
    assert jobs.finish(1, "release") == ["aborted"]
    site.dmq("config set --group jobs share.isolation.level=read_committed")
    assert jobs.finish(2) == ["committed"] * 2
    assert not jobs.receive()
    producer.abort_transaction()
    assert jobs.finish(1) == ["last"]
    # The last marker counts as waiting until a fetch has passed it.
    eventually(lambda: not jobs.receive() and jobs.count("waiting") == 0)
