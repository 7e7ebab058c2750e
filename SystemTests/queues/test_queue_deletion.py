"""`dmq queue delete`, and which share groups are queues."""

import sys
import urllib.request

import confluent_kafka
import pytest

from clusters import Cluster
from harness import AUTHORIZER, SECURED
from mirror_sites import Site
from queue_commands import SMALL, Queue
from queue_jobs import Jobs
from rest_client import TIMEOUT_SECONDS, basic
from scripts.streams_members import StreamsMember, counting
from scripts.waiting import eventually


@pytest.fixture
def site(system):
    return Queue(system, system.broker({**SMALL, "group.initial.rebalance.delay.ms": "0"}).address)


def with_letters(site, options="", topic="jobs"):
    """The queue jobs, with a letter that was sent back and one that was not."""
    site.dmq(f"queue create jobs --topic {topic} {options}")
    Jobs(site.address, topic=topic).bury("a", "b")
    site.dmq("queue redrive jobs -n 1")


def topics(site):
    return {row["topic"] for row in site.json("topic list")}


def kept(site, words):
    return {row["name"]: row["note"] for row in site.json(f"queue delete {words}") if row["action"] == "keep"}


@pytest.mark.parametrize("place", ["command", "rest", "metrics", "completion"])
def test_the_progress_of_a_redrive_is_no_queue(system, site, place, monkeypatch):
    with_letters(site)
    site.dmq("queue create others")
    site.dmq("group delete jobs")
    monkeypatch.setenv("DMQ_BOOTSTRAP", site.address)

    def metrics():
        with urllib.request.urlopen(f"http://{site.address}/metrics", timeout=TIMEOUT_SECONDS) as page:
            return str([line for line in page if line.startswith(b"dmq_share_group_")])

    read = {
        "command": lambda: site.dmq("queue list"),
        "rest": lambda: str(site.rest.get("queues")),
        "metrics": metrics,
        "completion": lambda: system.run(system.dmq, "completion", "names", "queues").output,
    }[place]
    assert "jobs.redrive" not in eventually(lambda: "others" in (text := read()) and text)


def test_a_queue_is_deleted_whole_and_its_name_starts_clean(system, site):
    with_letters(site, "--ordered")
    lines = [
        "group jobs deleted: 1 unfinished job",
        "topic dlq.jobs deleted with 2 records",
        "topic jobs deleted with 3 records",
        "group jobs.redrive deleted",
        "settings of group jobs deleted",
    ]
    planned = [line.replace("deleted", "would be deleted") for line in lines]
    assert site.dmq("queue delete jobs --dry-run").splitlines() == planned
    assert site.dmq("queue delete jobs").splitlines() == lines
    assert (topics(site), site.json("group list")) == (set(), [])
    assert "there is no queue jobs" in site.dmq("queue delete jobs", 1)
    assert site.dmq("queue delete jobs --if-exists") == ""

    site.dmq("queue create jobs")
    Jobs(site.address).bury("c")
    assert [letter["value"] for letter in site.json("queue dead-letters jobs")] == ["c"]
    system.start("worker", system.dmq, "queue", "work", "jobs", "-b", site.address, "--", "true")
    eventually(lambda: site.json("queue describe jobs")[0]["members"])
    assert "has 1 worker" in site.dmq("queue delete jobs", 1)
    assert topics(site) == {"jobs", "dlq.jobs"}


def test_an_interrupted_deletion_is_completed(site):
    steps = ["group delete jobs", "topic delete dlq.jobs", "topic delete work", "group delete jobs.redrive"]
    for count in (1, 4):
        with_letters(site, topic="work")
        for step in steps[:count]:
            site.dmq(step)
        assert len(site.json("queue delete jobs")) == 5 - count
        assert (topics(site), site.json("group list")) == (set(), [])


def test_topics_of_others_stay(site):
    with_letters(site)
    site.dmq("queue create second --topic jobs --dead-letters dlq.jobs")
    site.dmq("group reset-offsets audit -t jobs --to-earliest --execute")
    assert "not a queue" in site.dmq("queue delete audit", 1)
    settings = {"bootstrap.servers": site.address, "group.id": "new", "enable.auto.commit": False}
    with confluent_kafka.Consumer(settings) as consumer:
        consumer.subscribe(["jobs"])
        eventually(lambda: consumer.poll(0.1) or consumer.assignment())
        reasons = kept(site, "jobs")
        assert kept(site, "jobs") == reasons
    assert reasons["jobs"] == "group audit reads it, group new reads it, queue second reads it"
    assert reasons["dlq.jobs"] == "queue second has its dead letters in it"
    assert kept(site, "second")["jobs"] == "it was created for queue jobs"

    site.dmq("topic create older")
    site.dmq("queue create jobs --topic older")
    assert site.json("queue dead-letters jobs") == []
    assert "older than the queue" in kept(site, "jobs --keep-topics")["older"]
    assert "dlq.jobs" in kept(site, "jobs")
    assert topics(site) == {"jobs", "dlq.jobs", "older"}


def test_jobs_in_flight_hold_a_deletion_up(site):
    site.dmq("queue create jobs")
    Jobs(site.address).send("a")
    Jobs(site.address).take(1)
    assert "1 job in flight" in site.dmq("queue delete jobs", 1)
    site.dmq("queue purge jobs")
    site.dmq("group delete-offsets jobs --topic jobs")
    assert (kept(site, "jobs"), topics(site)) == ({}, set())


def test_a_group_that_waits_for_its_assignment_keeps_only_its_own_topics(system):
    site = Queue(system, system.broker({**SMALL, "group.initial.rebalance.delay.ms": "200000"}).address)
    site.dmq("queue create jobs")
    site.dmq("queue create mails")
    eventually(StreamsMember(site.address, counting("absent")).beat)
    # In a process of its own, because closing it would wait for the rebalance.
    settings = {"bootstrap.servers": site.address, "group.id": "new"}
    code = f"from confluent_kafka import Consumer; c = Consumer({settings}); c.subscribe(['jobs']); c.poll()"
    system.start("reader", sys.executable, "-c", code)
    eventually(lambda: "PreparingRebalance" in site.dmq("group list"))
    assert (kept(site, "jobs"), kept(site, "mails")) == ({"jobs": "group new reads it"}, {})
    assert topics(site) == {"jobs"}


def test_groups_with_hidden_topics_keep_only_the_topics_that_they_read(system):
    site = Site(system, {**AUTHORIZER, **SMALL, "allow.everyone.if.no.acl.found": "true"})
    for name in "jobs", "orders", "secret":
        site.dmq(f"{'topic' if name == 'secret' else 'queue'} create {name}")
    eventually(StreamsMember(site.address, counting("secret")).run)
    settings = {"group.id": "billing", "group.protocol": "consumer", "enable.auto.commit": False}
    with confluent_kafka.Consumer({**site.client, **settings}) as consumer:
        consumer.subscribe(["orders", "secret"])
        eventually(lambda: consumer.poll(0.1) or len(consumer.assignment()) == 2)
        site.dmq("acl add other read topic:secret")
        queue = Queue(system, site.address)
        assert (kept(queue, "jobs"), kept(queue, "orders")) == ({}, {"orders": "group billing reads it"})


def test_a_restored_topic_has_no_owner(system, site):
    site.dmq("queue create jobs")
    site.dmq(f"backup {system.folder}/backup")
    site.dmq("queue delete jobs")
    site.dmq(f"restore {system.folder}/backup")
    assert kept(site, "jobs").keys() == {"jobs", "dlq.jobs"}


def test_mirrored_topics_stay_at_both_ends(system, site):
    site.dmq("queue create jobs")
    target = Queue(system, system.broker(SMALL).address)
    target.dmq(f"mirror create east --source {site.address} --topic jobs")
    eventually(lambda: "jobs" in topics(target))
    target.dmq("config set --topic jobs dmq.queue.owner=jobs")
    assert kept(target, "jobs --dry-run") == {"jobs": "mirror east writes to it"}
    assert "a mirror of cluster" in kept(site, "jobs")["jobs"]
    assert topics(site) == {"jobs"}


def test_topics_stay_if_acls_may_hide_their_readers(system):
    site = Queue(system, system.broker({**SECURED, **SMALL}).address, basic("admin"))
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.password=secret"
    admin, bob = (f"{login} -X sasl.username={user}" for user in ("admin", "bob"))
    site.dmq(f"queue create jobs {admin}")
    site.dmq(f"group reset-offsets hidden -t jobs --to-earliest --execute {admin}")
    site.rest.allow("bob", "All", "Topic", "*")
    for operation in ("Describe", "DescribeConfigs"):
        site.rest.allow("bob", operation, "Group", "jobs")
    assert "Delete" in site.dmq(f"queue delete jobs {bob}", 1)
    site.rest.allow("bob", "All", "Group", "jobs")
    assert "cannot be seen" in kept(site, f"jobs {bob}")["jobs"]
    site.rest.allow("bob", "All", "Cluster", "kafka-cluster")
    assert "cannot be seen" in kept(site, f"jobs {bob}")["jobs"]
    assert kept(site, f"jobs {admin}") == {"jobs": "group hidden reads it"}


@pytest.mark.seconds(8)
def test_nothing_is_deleted_while_a_coordinator_is_down(system):
    settings = {**SMALL, "offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": 1}
    cluster = Cluster(system, settings)
    cluster.dmq("queue", "create", "jobs", "-r", 3)
    cluster.dmq(
        "group", "reset-offsets", "jobs.redrive", "--share", "-t", "dlq.jobs", "--to-earliest", "--execute"
    )
    needed = {group["coordinator"] for group in Queue(system, cluster.addresses[1]).json("group list")}
    cluster.stop(min(set(cluster.nodes) - needed))
    assert "nothing is deleted" in cluster.dmq("queue", "delete", "jobs", status=1)
    assert "group jobs deleted" in cluster.dmq("queue", "delete", "jobs", "--keep-topics")


def test_the_input_of_a_streams_group_stays_before_its_first_commit(site):
    site.dmq("queue create jobs")
    site.dmq("config set --group app streams.initial.rebalance.delay.ms=0")
    eventually(StreamsMember(site.address, counting("jobs")).run)
    assert kept(site, "jobs") == {"jobs": "group app reads it"}
    assert topics(site) & {"jobs", "dlq.jobs"} == {"jobs"}
