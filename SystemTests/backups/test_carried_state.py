"""Walks the manual's table of what a backup, the bucket and a mirror carry over."""

import json
import re
import struct

import pytest
from confluent_kafka import TopicPartition

from harness import AUTHORIZER, ROOT
from mirror_sites import Site
from queue_jobs import Jobs
from rest_client import Rest
from scripts.frames import request, text_field
from scripts.group_offsets import commit_offsets
from scripts.waiting import eventually
from site_registry import register, schemas

WAYS = ["backup", "bucket", "mirror"]
SECURED = {**AUTHORIZER, "super.users": "User:ANONYMOUS", "auto.create.topics.enable": "false"}


def documented(way):
    text = (ROOT / "docs/reference/mirrors.md").read_text()
    rows = re.findall(r"^\| (.+?) \| (yes|no) \| (yes|no) \| (yes|no) \|", text, re.MULTILINE)
    return {row[0]: row[1 + WAYS.index(way)] == "yes" for row in rows}


def fill(site):
    site.dmq("topic create t -c remote.storage.enable=true -c retention.ms=123456789")
    site.dmq("topic create plain")
    site.write("p", "plain")
    register(site, "t")
    site.dmq("queue create jobs --topic t --attempts 7")
    jobs = Jobs(site.address, topic="t")
    jobs.bury("d")
    jobs.send("o", "f")
    jobs.take(1)
    jobs.finish(1)
    site.commit(2)
    (site.system.folder / "password").write_text("secret")
    for line in [
        "config set --group g consumer.session.timeout.ms=54321",
        "config set --broker all log.retention.ms=987654321",
        "acl add alice read topic:t",
        "acl add bob describe cluster",
        "quota set --client importer producer_byte_rate=1MB",
        "user add carol --password-file password",
    ]:
        site.dmq(line)
    session = jobs.rest.send("POST", "coordination/sessions", {"timeoutMs": 300_000}).json["sessionId"]
    jobs.rest.send("POST", "coordination/leases/report", {"sessionId": session})
    jobs.rest.send("PUT", "coordination/keys/rate", {"value": "1"})


def observed(site):
    rest = Rest(site.address)
    described = site.dmq("queue describe jobs --json", None)
    queue = json.loads(described)["offsets"][0] if described.startswith("{") else {}
    return {
        "records of tiered topics": site.text() == "dof",
        "records of other topics": site.text(topic="plain") == "p",
        "topic settings": "123456789" in site.dmq("config get --topic t retention.ms"),
        "schemas": schemas(site) == {1: "t"},
        "consumer offsets": site.committed() == 2,
        "consumer group settings": "54321" in site.dmq("config get --group g consumer.session.timeout.ms"),
        "queue positions": queue.get("start") == 1,
        "queue settings": "7" in site.dmq("config get --group jobs share.delivery.count.limit"),
        "acknowledgements behind a queue's oldest job": queue.get("lag") == 1,
        "dead letters": "1 dead letter would" in site.dmq("queue redrive jobs --dry-run", None)
        and json.loads(described)["problem"] is None,
        "ACLs of topics and groups": "alice" in site.dmq("acl list"),
        "ACLs of the cluster": "bob" in site.dmq("acl list"),
        "broker settings": "987654321" in site.dmq("config get --broker 1 log.retention.ms"),
        "quotas": "importer" in json.dumps(rest.get("quotas")),
        "users": "carol" in site.dmq("user list"),
        "leases": "report" in json.dumps(rest.get("coordination/leases")),
        "keys": rest.send("GET", "coordination/keys/rate").status == 200,
    }


@pytest.mark.seconds(10)
@pytest.mark.parametrize("way", WAYS)
def test_each_way_carries_what_the_table_says_and_names_the_rest(system, way):
    (bucket := system.new_path("bucket")).mkdir()
    intervals = ["dmq.remote.describe", "dmq.remote.upload", "remote.log.manager.task"]
    settings = {**SECURED, "dmq.remote.storage.url": bucket.as_uri()} | {
        f"{one}.interval.ms": 100 for one in intervals
    }
    east, west = Site(system, settings), Site(system, settings)
    fill(east)
    table = documented(way)
    assert observed(east) == dict.fromkeys(table, True)
    if way == "backup":
        outputs = [east.dmq("backup copy"), west.dmq("restore copy")]
    elif way == "mirror":
        outputs = [
            west.dmq(f"mirror create m --source {east.address} --topic *"),
            west.dmq("mirror promote m"),
        ]
    else:
        eventually(lambda: '"remoteEndOffset":3' in east.dmq("topic describe t --offsets --json"))
        # A scrub brings the descriptions in the bucket up to date.
        east.dmq("cluster scrub")
        east.broker.stop()
        outputs = [west.dmq(f"restore {bucket.as_uri()} --take-over")]
    assert observed(west) == table
    left = ", ".join(name for name, is_carried in table.items() if not is_carried)
    assert all(f"leaves behind: {left}\n" in output for output in outputs)


@pytest.mark.seconds(5)
def test_a_dead_letter_topic_that_is_not_chosen_is_named(system):
    east, west, restored = Site(system), Site(system), Site(system)
    east.dmq("queue create t")
    note, warning = "dead letters follow only if", "queue t: the dead-letter topic dlq.t does not exist"
    assert note in east.dmq("backup copy -t t")
    output = restored.dmq("restore copy -t t")
    assert note in output and warning in output and "also leaves behind ACLs" in output
    assert note in west.dmq(f"mirror create m --source {east.address} --topic t")
    eventually(lambda: warning in west.dmq("mirror promote m --dry-run"))


def mirrored(system, settings=None, config=None):
    east, west = Site(system, settings), Site(system)
    east.create(config=config)
    west.dmq(f"mirror create m --source {east.address} --topic t")
    return east, west


@pytest.mark.seconds(5)
def test_waiting_jobs_follow_a_promotion_and_the_way_back(system):
    east, west = mirrored(system)
    here, there = Jobs(east.address, topic="t"), Jobs(west.address, topic="t")
    east.dmq("config set --group jobs share.auto.offset.reset=latest")
    here.begin()
    here.send(*"abc")
    here.finish(1)
    west.dmq("mirror promote m")
    assert there.count("waiting") == 2
    assert there.finish(1) == ["b"]
    west.dmq("mirror reverse m --save cut")
    east.dmq("mirror promote m")
    assert here.finish(1) == ["c"]


@pytest.mark.seconds(5)
def test_a_consumer_without_leader_epochs_keeps_its_offset_and_the_mirrors_own_goes_back(system):
    east, west = mirrored(system)
    east.write("abcdef")
    east.commit(2)
    east.commit(4, "rewound")
    eventually(lambda: (west.committed(), west.committed("rewound")) == (2, 4))
    west.commit(5)
    west.broker.stop()
    east.commit(1, "rewound")
    west.start()
    eventually(lambda: west.committed("rewound") == 1)
    assert west.committed() == 5


@pytest.mark.seconds(5)
def test_offsets_lose_their_leader_epochs_when_a_reversal_copies_anew(system):
    east, west = mirrored(system, config={"cleanup.policy": "compact"})
    west.dmq("mirror alter m --exclude-group local")
    east.write("ab", key="k")
    for group in "g", "local":
        with east.consumer(group) as consumer:
            commit_offsets(consumer, [TopicPartition("t", 0, 2, leader_epoch=0)])
    eventually(lambda: west.committed() == 2)
    west.dmq("mirror failover m")
    east.write("c", key="k")
    west.dmq("mirror reverse m --save cut")
    east.dmq("mirror promote m")
    for group in "g", "local":
        body = text_field(group) + struct.pack(">i", 1) + text_field("t") + struct.pack(">ii", 1, 0)
        assert struct.unpack_from(">qi", request(east.address, 9, 5, body), 19) == (2, -1)


def test_limits_that_the_sources_brokers_set_follow(system):
    limits = {"message.timestamp.after.max.ms": "86400000", "message.timestamp.before.max.ms": "7200000"}
    _, west = mirrored(system, {f"log.{name}": value for name, value in limits.items()})
    west.dmq("mirror promote m")
    assert {name: west.dmq(f"config get --topic t {name}").strip() for name in limits} == limits


@pytest.mark.seconds(8)
def test_a_queue_of_the_target_keeps_its_settings_and_a_promotion_warns(system):
    east, west = mirrored(system)
    west.dmq("queue create jobs --topic own --attempts 3")
    east.dmq("queue create jobs --topic t --attempts 7")
    jobs = Jobs(east.address, topic="t")
    jobs.send(*"abc")
    jobs.take(1)
    jobs.finish(2)
    notes = ["keep them: jobs", "run again here: jobs (up to 2)"]
    eventually(lambda: all(note in west.dmq("mirror promote m --dry-run") for note in notes))
    assert west.dmq("config get --group jobs share.delivery.count.limit").strip() == "3"


@pytest.mark.seconds(8)
def test_a_queue_goes_back_with_its_source_after_a_restart_and_despite_a_refused_setting(system):
    east, west = mirrored(system, {"group.share.max.delivery.count.limit": 20})
    east.dmq("queue create jobs --topic t --attempts 20 --lock 77s")
    east.write("abc")
    east.dmq("group reset-offsets jobs --to-latest --execute")
    eventually(lambda: '"start":3' in west.dmq("queue describe jobs --json", None))
    west.broker.stop()
    east.dmq("group reset-offsets jobs --to-earliest --execute")
    west.start()
    eventually(lambda: '"start":0' in west.dmq("queue describe jobs --json", None))
    eventually(lambda: "77000" in west.dmq("config get --group jobs share.record.lock.duration.ms"))
    eventually(lambda: "share.delivery.count.limit" in west.dmq("mirror describe m", None))
