"""A copy keeps as many records as its source, protects them as well, and has no others."""

import json
import time

import crc32c
import pytest

from harness import AUTHORIZER, BROKER_SECONDS
from mirror_sites import Site

OPEN = {**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
YEAR_AGO = int(time.time() - 365 * 86_400) * 1000


def own_settings(site, topic="t"):
    listed = site.dmq(f"config list --topic {topic} --changed --json").splitlines()
    return {one["name"]: one["value"] for one in map(json.loads, listed)}


def write_old(site):
    producer = site.producer()
    producer.produce("t", "old", "key", partition=0, timestamp=YEAR_AGO)
    site.write("", producer=producer)


def export(site, change=lambda line: line):
    lines = site.dmq("consume t --exit --json").splitlines()
    text = "".join(json.dumps(change(json.loads(line))) + "\n" for line in lines)
    (site.system.folder / "export").write_text(text)


@pytest.mark.parametrize("way", ["backup", "import"])
@pytest.mark.parametrize(
    ("defaults", "kept"),
    [
        ({"log.retention.hours": -1}, {"retention.ms": "-1"}),
        ({"log.retention.hours": 2400}, {"retention.ms": "8640000000"}),
        ({"log.cleanup.policy": "compact"}, {"cleanup.policy": "compact"}),
        ({"log.retention.hours": 1}, {}),
    ],
)
def test_a_copy_gets_the_retention_that_its_source_had_from_the_brokers(system, way, defaults, kept):
    east, west = Site(system, defaults), Site(system)
    east.create()
    east.write("a", key="key")
    if way == "backup":
        east.dmq("backup copy")
        west.dmq("restore copy")
    else:
        export(east)
        west.dmq("produce t --from-json --file export")
    assert (west.text(), own_settings(west)) == ("a", kept)


def test_a_backup_without_the_retention_in_force_is_restored_without_limits(system):
    east, west = Site(system, {"log.retention.ms": -1}), Site(system, {"log.retention.bytes": 1000})
    east.create()
    write_old(east)
    east.dmq("backup copy")
    for file in (system.folder / "copy").glob("content*.json"):
        head, body = file.read_bytes().split(b"\n", 1)
        body = body.replace(b'"inherited"', b'"unknown"')
        head = json.dumps(json.loads(head) | {"crc32c": crc32c.crc32c(body)}).encode()
        file.write_bytes(head + b"\n" + body)
    assert "t gets retention.bytes=-1 and retention.ms=-1" in west.dmq("restore copy")
    assert own_settings(west) == {"retention.ms": "-1", "retention.bytes": "-1"}


def test_deleted_records_that_are_restored_do_not_expire_again(system):
    east, west = Site(system), Site(system)
    east.create(config={"retention.ms": "3600000"})
    east.write("ab")
    east.dmq("backup copy")
    east.dmq("topic trim t --before-offset 1")
    east.dmq("backup copy")
    west.dmq("restore copy --all-records")
    assert (west.text(), own_settings(west)) == ("ab", {"retention.ms": "-1"})


def test_a_restore_does_not_shorten_the_retention_of_other_topics(system):
    east, west = Site(system), Site(system)
    east.dmq("config set --broker all log.retention.ms=3600000")
    east.create()
    east.dmq("backup copy")
    west.create("other")
    before = west.dmq("config get --topic other retention.ms")
    assert "log.retention.ms is not restored" in west.dmq("restore copy", 1)
    assert west.dmq("config get --topic other retention.ms") == before


def test_an_import_keeps_old_records_or_refuses_them(system):
    east, west = Site(system, {"log.retention.ms": -1}), Site(system)
    east.create()
    write_old(east)
    export(east, lambda line: {name: value for name, value in line.items() if name != "topicSettings"})
    west.create()
    assert "too old for retention.ms" in west.dmq("produce t --from-json --file export", 1)
    assert west.text() == ""
    west.dmq("produce new --from-json --file export")
    assert (west.text(topic="new"), own_settings(west, "new")) == ("old", {"retention.ms": "-1"})


def test_a_backup_fails_if_its_user_cannot_see_a_chosen_topic(system):
    site = Site(system, OPEN)
    site.create()
    site.create("secret")
    site.write("a", "secret")
    site.dmq("acl add other read topic:secret")
    for number, choice in enumerate(["", "-t *t"]):
        assert "secret is not copied" in site.dmq(f"backup copy{number} {choice}", 1)
    site.dmq("backup chosen -t t*")


def test_a_backup_with_acls_is_refused_by_a_cluster_without_an_authorizer(system):
    east, west = Site(system, OPEN), Site(system)
    east.create()
    east.write("a")
    east.dmq("acl add other read group:g")
    east.dmq("backup copy")
    assert "no authorizer" in west.dmq("restore copy", 1)
    assert not west.admin.list_topics().topics
    west.dmq("restore copy -t *")
    assert west.text() == "a"


def test_aborted_records_are_read_only_on_request(system):
    site = Site(system)
    site.create()
    site.write("a")
    site.transaction("b").abort_transaction(BROKER_SECONDS)
    site.transaction("c").commit_transaction(BROKER_SECONDS)
    assert site.dmq("consume t -n 2").split() == ["a", "c"]
    assert site.dmq("consume t -n 2 --group g").split() == ["a", "c"]
    assert site.dmq("consume t -n 3 --uncommitted").split() == ["a", "b", "c"]


def test_a_group_behind_the_log_start_reads_what_remains_and_names_the_gap(system):
    site = Site(system)
    site.create()
    site.write("abcd")
    site.commit(1)
    site.dmq("topic trim t --before-offset 3")
    output = site.dmq("consume t --group g --from end --exit")
    assert output.startswith("d\n") and "t-0: offsets 1 to 2 were deleted" in output
    assert site.committed() == 4


def test_an_export_names_an_open_transaction_that_ends_it_early(system):
    site = Site(system)
    site.create()
    site.write("a")
    transaction = site.transaction("b")
    assert "t-0: an open transaction holds back the records from offset 1" in site.dmq("consume t --exit")
    transaction.abort_transaction(BROKER_SECONDS)


def test_an_import_of_several_topics_is_neither_compacted_nor_kept_shorter(system):
    east, west = Site(system), Site(system, {"log.retention.hours": 1})
    east.create()
    east.create("table", {"cleanup.policy": "compact"})
    for topic in "t", "table":
        east.write("a", topic, key="key")
    for name, choice, kept in ("all", "t*", "-1"), ("one", "t", "1209600000"):
        (system.folder / name).write_text(east.dmq(f"consume {choice} --exit --json"))
        west.dmq(f"produce {name} --from-json --file {name}")
        assert own_settings(west, name) == {"retention.ms": kept}
