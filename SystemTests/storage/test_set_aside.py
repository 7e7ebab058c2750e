"""Records that a wrong decision takes out of a log: what the operator sees, and how they come back."""

import json
import shutil

from confluent_kafka import Producer

from clusters import Cluster
from damaged_logs import SETTINGS, VALUES, create, flip_within, segments, write
from harness import AUTHORIZER
from scripts.waiting import PATIENCE_SECONDS, eventually
from terminals import at_terminal

ALARM = "without acknowledged records of events-0"


def rows(text):
    return [json.loads(line) for line in text.splitlines() if line.startswith("{")]


def counted_folders(cluster, count):
    """Waits until the brokers have read that many folders."""

    def listed():
        found = rows(cluster.dmq("set-aside", "list", "--json", status=None))
        return len(found) == count and all(one["records"] is not None for one in found) and found

    eventually(listed)
    # The next command may ask a node that still takes a returned broker for offline.
    cluster.catch_up()
    return listed()


def records(cluster, topic):
    """All that a reader of committed records gets, without the places."""
    found = rows(cluster.dmq("consume", topic, "--exit", "--json"))
    return [[one.get(name) for name in ("key", "value", "headers", "timestamp")] for one in found]


def has_alarm(cluster):
    return ALARM in " ".join(cluster.health().split())


def write_transactions(cluster):
    """Ten records each are committed, aborted and left open. The committed ones need several reads."""
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "payments"})
    producer.init_transactions(PATIENCE_SECONDS)
    for end in (producer.commit_transaction, producer.abort_transaction, None):
        producer.begin_transaction()
        for number in range(10):
            value = b"v" * 200_000 if number else None
            producer.produce("events", value, f"key {number}", headers={"step": str(number)})
        assert producer.flush(PATIENCE_SECONDS) == 0
        if end:
            end(PATIENCE_SECONDS)


def test_all_records_come_back_after_an_empty_replica_was_elected(system):
    cluster = Cluster(system, {**SETTINGS, "transaction.state.log.num.partitions": "1"}, voters=1)
    cluster.start(2, 3, 4)
    create(cluster, {"events": [2, 3, 4]})
    write(cluster, ["events"])
    cluster.dmq("topic", "alter", "events", "-c", "segment.bytes=4000000")
    cluster.catch_up()
    write_transactions(cluster)
    before = records(cluster, "events")[: len(VALUES) + 10]
    for node in (4, 3, 2):
        cluster.stop(node)

    # The planted mistake: broker 4 forgets the log, and is made the leader.
    shutil.rmtree(cluster.data(4) / "events-0")
    cluster.dmq("cluster", "adopt", cluster.data(4))
    cluster.start(4, waits=False)

    def elect():
        cluster.http(1, "/api/v1/metadata/elections", {"topic": "events", "partition": 0, "type": "UNCLEAN"})
        return cluster.partitions("events")[0]["leader"] == 4

    eventually(elect)
    assert "broker 2 may have set more aside" in cluster.dmq("set-aside", "list", status=1)
    cluster.start(2, 3)
    folders = counted_folders(cluster, 3)
    assert {(one["reason"], one["isLoss"], one["records"]) for one in folders} == {
        ("shorter-leader", True, 52),
        ("stale-leader", True, 0),
    }
    assert records(cluster, "events") == []
    assert has_alarm(cluster)

    restore = ("set-aside", "restore", "events", "--to", "events", "--json")
    assert rows(cluster.dmq(*restore, "--undecided", "--dry-run"))[0]["written"] == 42
    (counts,) = rows(cluster.dmq(*restore))
    assert (counts["written"], counts["aborted"], counts["undecided"]) == (32, 10, 10)
    assert records(cluster, "events") == before
    refusal = cluster.dmq("set-aside", "discard", "events", "--execute", status=1)
    assert "restore writes 10 records only with --undecided" in refusal
    assert len(counted_folders(cluster, 3)) == 3

    assert "with 32 records and 52 set-aside records" in cluster.dmq("topic", "delete", "events")
    eventually(lambda: not any(list(cluster.data(node).glob("*-stray")) for node in (2, 3)))


def test_a_single_node_keeps_what_follows_damage_after_a_kill(system):
    settings = {**SETTINGS, **AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
    cluster = Cluster(
        system, {**settings, "replica.high.watermark.checkpoint.interval.ms": 600_000}, voters=1
    )
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    before = records(cluster, "events")
    cluster.stop(1, kills=True)
    flip_within(cluster.data(1) / "events-0", VALUES[7])
    cluster.start(1)
    (folder,) = counted_folders(cluster, 1)
    assert (folder["reason"], folder["startOffset"], folder["endOffset"]) == ("damaged-tail", 8, 22)
    assert has_alarm(cluster)
    dump = system.run(system.dmq.with_name("dmq-dump-log"), "--print-data-log", folder["path"]).output
    assert all(text in dump for text in ("damaged-tail", "record 08", "record 21"))

    restore = ("set-aside", "restore", "events", "--to", "saved")
    discard = ("set-aside", "discard", "events", "--execute")
    cluster.dmq("acl", "add", "ANONYMOUS", "describe", "topic:events")
    assert "Read" in cluster.dmq(*restore, status=1)
    assert "Delete" in cluster.dmq(*discard, "--yes", status=1)
    cluster.dmq("acl", "add", "ANONYMOUS", "all", "topic:events")

    assert "14 records written to saved-0" in cluster.dmq(*restore)
    assert (records(cluster, "events"), records(cluster, "saved")) == (before[:7], before[8:])
    assert "nothing was changed" in cluster.dmq(*discard[:-1])
    assert has_alarm(cluster)
    assert "discarded, with 14 records that the partition lacks" in cluster.dmq(*discard)
    eventually(lambda: f"discarded={folder['path']}" in cluster.log(1))
    cluster.dmq("cluster", "health")


def with_damaged_tail(system):
    """A single node that has set 14 records aside."""
    cluster = Cluster(
        system, {**SETTINGS, "replica.high.watermark.checkpoint.interval.ms": 600_000}, voters=1
    )
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1, kills=True)
    flip_within(cluster.data(1) / "events-0", VALUES[7])
    cluster.start(1)
    counted_folders(cluster, 1)
    return cluster


def test_a_discard_keeps_the_records_of_a_restore_that_has_failed(system):
    cluster = with_damaged_tail(system)
    cluster.dmq("topic", "create", "small", "-c", "max.message.bytes=1000")
    cluster.dmq("set-aside", "restore", "events", "--to", "small", status=1)
    cluster.stop(1)
    cluster.start(1)
    (folder,) = counted_folders(cluster, 1)
    discard = ("set-aside", "discard", "events", "--execute")
    for choice in (), ("--id", folder["id"]):
        assert "restore has not finished with 14 records" in cluster.dmq(*discard, *choice, status=1)
    assert "14 records written" in cluster.dmq("set-aside", "restore", "events", "--to", "saved")
    assert "no restore" not in cluster.dmq(*discard[:-1])
    assert "1 folder discarded" in cluster.dmq(*discard)


def test_a_new_retention_names_the_lost_records_that_it_reaches(system):
    cluster = with_damaged_tail(system)
    warning = "topic events: its retention also limits the age of 14 set-aside records"
    alter = ("topic", "alter", "events", "--dry-run", "-c")
    assert warning in cluster.dmq(*alter, "retention.ms=1")
    assert warning in cluster.dmq("config", "set", "--broker", "all", "log.retention.ms=1", "--dry-run")
    assert "set-aside" not in cluster.dmq(*alter, "retention.bytes=1")
    cluster.dmq("set-aside", "restore", "events", "--to", "saved")
    assert "set-aside" not in cluster.dmq(*alter, "retention.ms=1")


def test_a_drain_names_the_lost_records_that_would_stay_behind(system):
    cluster = with_damaged_tail(system)
    # The topics of a single node grow to three replicas, so a drain needs a fourth broker.
    cluster.start(2, 3, 4)
    cluster.catch_up()
    drain = ("broker", "drain", 1, "--dry-run")
    assert "has 14 lost records set aside" in cluster.dmq(*drain)
    cluster.dmq("set-aside", "restore", "events", "--to", "events-restored")
    assert "set aside" not in cluster.dmq(*drain)


def test_a_discard_offers_the_restore_that_was_skipped(system):
    cluster = with_damaged_tail(system)
    restore = "set-aside restore events:0 --to events-restored"
    cluster.dmq(*restore.split(), "--dry-run")
    offer = f"no restore is known of 14 records; to save them, run dmq {restore}"
    assert offer in cluster.dmq("set-aside", "discard", "events")
    discard = ("set-aside", "discard", "events", "--execute")
    status, shown = at_terminal([system.dmq, *discard, "-b", cluster.bootstrap], "n")
    assert status == 1 and offer in shown
    refusal = cluster.dmq(*discard, status=1)
    assert offer in refusal and "add --yes" in refusal
    assert "nothing was changed" in cluster.dmq(*discard, "--yes", "--dry-run")
    assert "discarded, with 14 records" in cluster.dmq(*discard, "--yes")


def test_a_discard_keeps_the_records_of_a_broker_that_was_away_during_the_restore(system):
    cluster = Cluster(system, {**SETTINGS, "min.insync.replicas": 1}, voters=1)
    cluster.start(2, 3, 4)
    create(cluster, {"events": [2, 3, 4]})
    for nodes in (4,), (3, 2):
        write(cluster, ["events"])
        for node in nodes:
            cluster.stop(node)
            cluster.wait_offline(node)
    cluster.start(4)
    cluster.dmq("topic", "elect-leaders", "events", "--unclean")
    counted_folders(cluster, 1)
    restore = ("set-aside", "restore", "events", "--to", "events")
    discard = ("set-aside", "discard", "events", "--execute")
    assert "0 records written" in cluster.dmq(*restore, status=1)
    cluster.start(2)
    counted_folders(cluster, 2)
    assert "restore has not finished with 22 records" in cluster.dmq(*discard, status=1)
    assert "22 records written" in cluster.dmq(*restore, status=1)
    # This replica brings only the records that are restored by now.
    cluster.start(3)
    counted_folders(cluster, 3)
    assert "3 folders discarded" in cluster.dmq(*discard)
    assert len(records(cluster, "events")) == 2 * len(VALUES)


def test_a_discard_removes_what_a_restore_with_options_has_written(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1)
    shutil.copytree(cluster.data(1) / "events-0", cluster.data(1) / "unknown-0")
    (cluster.data(1) / "unknown-0/partition.metadata").write_text("version: 0\ntopic_id: " + "Q" * 22)
    cluster.start(1)
    eventually(lambda: "unknown-0" in cluster.dmq("set-aside", "list"))
    assert "22 records written" in cluster.dmq("set-aside", "restore", "unknown", "--all", "--to", "saved")
    assert "1 folder discarded" in cluster.dmq("set-aside", "discard", "unknown", "--execute")


def test_health_names_no_loss_of_a_topic_that_the_user_may_not_describe(system):
    settings = {**SETTINGS, **AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
    cluster = Cluster(
        system, {**settings, "replica.high.watermark.checkpoint.interval.ms": 600_000}, voters=1
    )
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    cluster.stop(1, kills=True)
    flip_within(cluster.data(1) / "events-0", VALUES[7])
    cluster.start(1)
    eventually(lambda: has_alarm(cluster))
    cluster.dmq("acl", "add", "other", "read", "topic:events")
    # While the user has ClusterAction, the command hides the name. Afterwards the broker does.
    for _ in range(2):
        for text in cluster.health(), str(cluster.http(1, "/api/v1/overview")[1]):
            assert "records of 1 partition" in " ".join(text.split()) and "events" not in text
        cluster.dmq("acl", "add", "ANONYMOUS", "alter", "cluster")
    cluster.dmq("acl", "add", "ANONYMOUS", "describe", "topic:events")
    assert has_alarm(cluster)


def test_a_give_up_keeps_the_old_segment_and_raises_no_alarm(system):
    cluster = Cluster(system, SETTINGS, voters=1)
    create(cluster, {"events": [1]})
    write(cluster, ["events"])
    assert "in use" in cluster.dmq("cluster", "adopt", cluster.data(1), status=1)
    cluster.stop(1)
    flip_within(cluster.data(1) / "events-0", VALUES[7])
    damaged = segments(cluster.data(1) / "events-0")[1].read_bytes()
    cluster.start(1)
    cluster.dmq("cluster", "scrub", status=1)
    assert "1 record dropped" in cluster.dmq("cluster", "scrub", "--give-up", "events:0", "--execute")
    (folder,) = counted_folders(cluster, 1)
    assert [file.read_bytes() for file in cluster.data(1).glob("*-stray/*.aside")] == [damaged]
    assert "set-aside records" in cluster.dmq("cluster", "health")
    restore = ("set-aside", "restore", "events", "--to", "events")
    assert "without a known loss" in cluster.dmq(*restore, status=1)
    assert "0 records written to events-0; skipped 4" in cluster.dmq(*restore, "--id", folder["id"])
    assert "with 0 records that the partition lacks" in cluster.dmq(
        "set-aside", "discard", "events", "--execute"
    )
