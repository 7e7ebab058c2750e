"""Backups, the bucket and mirrors carry schemas with their IDs, and never mix two registries."""

import re
import shutil

import pytest

from harness import AUTHORIZER
from mirror_sites import Site
from scripts.waiting import eventually
from site_registry import register, schemas

GAP = 100_000
BEHIND = "the schemas stay behind"
# A record without fields, of the schema with the ID 1.
FRAMED = "\0\0\0\0\1"
VALIDATION = "confluent.value.schema.validation"
WRITER = "dmq.schema.registry.writer"
OPEN = {**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
# With JSON's escapes, its record has about 2 MB.
LARGE = '"' * 500_000
LARGE_BODIES = {"dmq.http.request.max.bytes": 4 << 20}


def source(system, settings=None, config=None):
    site = Site(system, LARGE_BODIES | (settings or {}))
    site.create(config=config)
    site.write("a")
    assert register(site, "t") == 1
    return site


def delete_schemas(site):
    site.dmq(f"config set --topic _schemas {WRITER}=external")
    site.admin.delete_topics(["_schemas"])["_schemas"].result()


def interrupt(site):
    """Gives _schemas the settings that it has until its restore ends."""
    site.dmq(
        f"config set --topic _schemas {WRITER}=external cleanup.policy=delete retention.ms=-1 "
        f"retention.bytes=-1 message.timestamp.type=CreateTime max.message.bytes={100 << 20} "
        f"message.timestamp.before.max.ms={2**63 - 1} message.timestamp.after.max.ms={2**63 - 1}"
    )


class Bucket:
    def __init__(self, system):
        self.path = system.new_path("bucket")
        self.path.mkdir()
        self.system, self.url = system, self.path.as_uri()
        intervals = ["dmq.remote.describe", "dmq.remote.upload", "remote.log.manager.task"]
        self.settings = {"dmq.remote.storage.url": self.url} | {f"{one}.interval.ms": 50 for one in intervals}
        self.owner = source(system, self.settings, {"remote.storage.enable": "true"})
        eventually(lambda: '"remoteEndOffset":1' in self.owner.dmq("topic describe t --offsets --json"))
        self.owner.dmq("cluster scrub")
        (self.archive,) = self.path.glob("clusters/*")
        self.restore = f"restore {self.url} --read-only --archive {self.archive.name}"

    def copies(self):
        return {file: file.stat().st_mtime_ns for file in sorted(self.archive.glob("schemas/*"))}

    def scrubbed(self):
        self.owner.dmq("cluster scrub", None)
        return self.copies()

    def verify(self, status=0):
        return self.owner.dmq(f"restore {self.url} --check", status)


@pytest.fixture(params=["backup", "bucket"])
def way(request, system):
    """A source, an empty target, the command that saves the topic t, and the one that restores."""
    if request.param == "backup":
        return source(system), Site(system), "backup copy -t t", "restore copy"
    bucket = Bucket(system)
    return bucket.owner, Site(system, bucket.settings), "cluster scrub", bucket.restore


def test_a_restore_of_one_topic_brings_the_schemas_and_can_be_continued(way):
    east, west, save, restore = way
    east.dmq(save)
    west.dmq(f"{restore} -t t")
    assert schemas(west) == {1: "t"}
    interrupt(west)
    assert [register(east, "large", LARGE), register(east, "last")] == [2, 3]
    east.dmq(save)
    west.dmq(f"{restore} -t t")
    assert schemas(west) == {1: "t", 2: "large", 3: "last"}
    assert [record[1:] for record in west.read("_schemas")] == [one[1:] for one in east.read("_schemas")]
    assert register(west, "new") == GAP + 4
    assert BEHIND not in west.dmq(restore)


def test_compacted_schemas_continue_their_copy(way):
    east, west, save, restore = way
    east.dmq(save)
    east.dmq("config set --topic _schemas segment.ms=1 min.cleanable.dirty.ratio=0")
    assert [register(east, name) for name in "uvw"] == [2, 3, 4]
    eventually(lambda: len(east.read("_schemas")) < 8)
    register(east, "x")
    east.dmq(save)
    assert "is not used" not in west.dmq(restore)
    assert schemas(west) == dict(enumerate("tuvwx", 1))


def test_a_target_with_other_schemas_refuses_records_that_it_would_misread(way):
    east, west, save, restore = way
    east.write([FRAMED])
    east.dmq(save)
    assert register(west, "own") == 1
    for command in restore, f"{restore} -t t":
        output = west.dmq(command, 1)
        assert BEHIND in output and "t is not restored: its schema ID 1" in output
    assert "t" not in west.admin.list_topics().topics
    assert BEHIND not in west.dmq(f"{restore} --skip-schemas")
    assert west.text().startswith("a")
    assert schemas(west) == {1: "own"}


def test_a_target_with_other_schemas_takes_records_whose_ids_agree(system):
    east, west = source(system), Site(system)
    assert [register(east, "u"), register(west, "t"), register(west, "own")] == [2, 1, 2]
    east.write([FRAMED])
    east.create("u")
    east.write(["\0\0\0\0\2"], "u")
    east.dmq("backup copy")
    assert BEHIND in west.dmq("restore copy -t t")
    assert west.text() == "a" + FRAMED
    assert "its schema ID 2" in west.dmq("restore copy -t u --to other", 1)


def test_validation_does_not_refuse_restored_records(system):
    east, west = source(system), Site(system)
    east.dmq(f"config set --topic t {VALIDATION}=true")
    west.create(config={VALIDATION: "true"})
    east.dmq("backup copy")
    west.dmq("restore copy")
    west.write("b")
    assert west.text() == "a"


def test_an_earlier_state_has_the_schemas_of_its_time(system):
    east, west = source(system), Site(system)
    east.dmq("backup copy -t t")
    east.admin.delete_topics(["t"])["t"].result()
    assert BEHIND not in east.dmq("restore copy")
    register(east, "later")
    (restore,) = re.findall(r"'dmq (restore \S+)'", east.dmq("backup copy", 1))
    delete_schemas(east)
    register(east, "other")
    east.dmq("backup copy", 1)
    west.dmq(restore)
    assert (west.text(), schemas(west)) == ("a", {1: "t"})


def test_missing_permissions_are_named_and_hold_up_no_topic(system):
    east, west = source(system, OPEN), Site(system, OPEN)
    assert "1 topic " in east.dmq("backup none --skip-schemas")
    east.dmq("backup all")
    for site in east, west:
        site.dmq("acl add ANONYMOUS describe topic:_schemas")
    west.dmq(f"mirror create m --source {east.address} --topic u --acls false")
    eventually(lambda: "lacks permissions on _schemas" in west.dmq("mirror describe m"))
    west.dmq("mirror promote m")
    east.dmq("acl add ANONYMOUS describe-configs topic:_schemas")
    for command in "backup some -t t", "backup most":
        output = east.dmq(command, 1)
        assert "schemas are not copied" in output and "1 topic " in output
    assert BEHIND in west.dmq(f"mirror create n --source {east.address} --topic v --acls false")
    west.dmq("mirror promote n")
    west.dmq("acl add ANONYMOUS create topic:_schemas")
    west.dmq("acl add ANONYMOUS describe-configs cluster")
    assert BEHIND in west.dmq("restore all -t t")
    assert west.text() == "a"


def test_verify_finds_a_damaged_or_missing_copy_and_a_scrub_repairs_it(system):
    bucket = Bucket(system)
    (file,) = before = bucket.copies()
    assert bucket.scrubbed() == before
    file.write_bytes(file.read_bytes().replace(b"t-value", b"u-value"))
    assert "checksum" in bucket.verify(1)
    bucket.scrubbed()
    assert "_schemas: 2 records" in bucket.verify()
    file.unlink()
    assert "no copy of _schemas" in bucket.verify(1)
    west = Site(system, bucket.settings)
    assert "the schemas are not restored" in west.dmq(bucket.restore, 1)
    assert west.text() == "a"
    register(bucket.owner, "next")
    eventually(lambda: list(bucket.archive.glob("schemas/*-*4")))


def test_an_older_missing_empty_or_other_topic_does_not_destroy_the_buckets_copy(system):
    bucket = Bucket(system)
    east, old = bucket.owner, system.new_path("old")
    east.broker.stop()
    shutil.copytree(east.data, old)
    east.start()
    register(east, "second")
    stored = bucket.scrubbed()
    assert len(stored) == 1
    east.broker.stop()
    east.data = old
    # With the token, the older disk would write nothing at all.
    (bucket.archive / "owner").unlink()
    east.start()
    assert schemas(east) == {1: "t"}
    assert bucket.scrubbed() == stored
    delete_schemas(east)
    assert bucket.scrubbed() == stored
    west = Site(system, bucket.settings)
    west.dmq(bucket.restore)
    assert schemas(west) == {1: "t", 2: "second"}
    east.create("_schemas", {"cleanup.policy": "compact", WRITER: "broker"})
    assert bucket.scrubbed() == stored
    for name in "xyz":
        register(east, name)
    assert bucket.scrubbed().items() > stored.items()
    assert "is not used" in bucket.verify()


@pytest.mark.parametrize("pattern", ["*", "t"])
def test_a_mirror_serves_later_schemas_and_brings_new_ones_back(system, pattern):
    east, west = Site(system, LARGE_BODIES), Site(system)
    east.create(config={VALIDATION: "true"})
    west.dmq(f"mirror create m --source {east.address} --topic {pattern}")
    assert register(east, "t", LARGE) == 1
    eventually(lambda: schemas(west) == {1: "t"})
    assert "read-only" in register(west, "early")
    west.dmq("mirror promote m")
    assert west.dmq(f"config get --topic t {VALIDATION}").strip() == "true"
    assert register(west, "west") == GAP + 2
    west.dmq("mirror reverse m --save cut")
    assert "read-only" in register(east, "early")
    east.dmq("mirror promote m")
    assert schemas(east) == {1: "t", GAP + 2: "west"}
    assert register(east, "east") == 2 * GAP + 3


@pytest.mark.parametrize(("pattern", "kept"), [("*", {GAP + 2: "west"}), ("t", {2: "east"})])
def test_a_reversal_cuts_schemas_off_only_if_they_are_chosen(system, pattern, kept):
    east, west = source(system), Site(system)
    assert "the schemas follow" in west.dmq(f"mirror create m --source {east.address} --topic {pattern}")
    west.dmq("mirror promote m")
    register(east, "east")
    register(west, "west")
    assert (BEHIND in west.dmq("mirror reverse m --save cut")) == (pattern == "t")
    east.dmq("mirror promote m")
    assert schemas(east) == {1: "t", **kept}


def test_a_mirror_into_another_registry_needs_the_schemas_excluded(system):
    east, west = source(system), Site(system)
    create = f"mirror create m --source {east.address} --topic t"
    assert BEHIND in west.dmq(f"{create} --exclude-topic _* --dry-run")
    register(west, "own")
    assert "both clusters have their own schemas" in west.dmq(create, 1)
    assert BEHIND in west.dmq(f"{create} --exclude-topic _schemas")
    west.dmq("mirror promote m")
    assert (west.text(), schemas(west)) == ("a", {1: "own"})


def test_a_mirror_adds_no_topic_once_both_clusters_have_schemas(system):
    east, west = Site(system), Site(system)
    west.dmq(f"mirror create m --source {east.address} --topic t")
    assert [register(west, "own"), register(east, "t")] == [1, 1]
    eventually(lambda: "both clusters have their own schemas" in str(west.status()["problems"]))
    east.create()
    west.dmq("mirror promote m --wait 1s", 1)
    assert "t" not in west.admin.list_topics().topics


def test_only_a_pattern_reserves_the_topic(system):
    east, west = Site(system), Site(system)
    west.dmq(f"mirror create m --source {east.address} --topic *")
    east.dmq(f"mirror create m --source {west.address} --topic t")
    assert "A mirror copies _schemas" in register(west, "t")
    assert "another mirror" in west.dmq(f"mirror create n --source {east.address} --topic t --dry-run")
    assert register(east, "t") == 1


def test_records_of_a_lost_topic_keep_the_schemas_of_their_time(system):
    east, west = source(system), Site(system)
    east.dmq("backup copy")
    assert "0 topics" in west.dmq("restore copy -t typo*")
    east.admin.delete_topics(["t"])["t"].result()
    delete_schemas(east)
    register(east, "other")
    east.dmq("backup copy", 1)
    (restore,) = re.findall(r"'dmq (restore \S+)'", Site(system).dmq("restore copy", 1))
    west.dmq(restore)
    assert (west.text(), schemas(west)) == ("a", {1: "t"})


def test_a_reversal_leaves_the_registry_of_other_topics_writable(system):
    east, west = source(system), Site(system)
    east.create("other")
    west.dmq(f"mirror create m --source {east.address} --topic t")
    eventually(lambda: schemas(west))
    assert "stays read-only" in west.dmq("mirror promote m --topic t")
    west.dmq("mirror promote m")
    assert BEHIND in west.dmq("mirror reverse m --save cut")
    assert register(east, "other") == 2


def test_a_restore_from_the_bucket_keeps_the_default_retention_of_its_source(system):
    bucket = Bucket(system)
    west = Site(system, bucket.settings | {"log.retention.hours": 1})
    west.dmq(bucket.restore)
    question = "config get --topic t retention.ms"
    assert west.dmq(question) == bucket.owner.dmq(question)
