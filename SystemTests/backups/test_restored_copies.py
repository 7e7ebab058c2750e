"""What `dmq restore` reports, and copies under another name."""

import json
import re
import shutil
import time

import pytest

from commands import dmq
from mirror_sites import Site
from object_stores import BUCKET, QUICK_TIERING, error
from runbook_entries import RUNBOOK
from scripts.waiting import wait_for


@pytest.mark.parametrize("trim", ["--all", "--before-offset 1"])
def test_a_trimmed_topic_is_not_reported_as_restored(system, trim):
    site = Site(system)
    site.create()
    site.write("abc")
    site.dmq("backup saved")
    assert "1 topic restored with 3 records" in site.dmq("restore saved -t t")
    site.dmq(f"topic trim t {trim}")
    output = site.dmq("restore saved -t t", 1)
    assert "0 topics restored with 0 records" in output and "--to NEW-NAME" in output
    assert "1 topic restored with 3 records" in site.dmq("restore saved -t t --to old")
    assert site.text(topic="old") == "abc"


def test_the_runbook_brings_back_saved_records_beside_as_many_others(system):
    site = Site(system)
    site.create()
    site.broker.stop()
    before = shutil.copytree(site.data, system.new_path("before"))
    site.start()
    site.write("ab")
    site.commit(1)
    site.dmq("backup saved")
    site.broker.stop()
    site = Site(system, data=before)
    site.write("cd")
    assert "t is not restored" in site.dmq("restore saved", 1)
    assert site.committed() < 0

    entries = [entry for entry in RUNBOOK.split("\n### ") if "`dmq backup NEW-FOLDER" in entry]
    assert len(entries) >= 4
    for entry in entries:
        (command,) = re.findall(r"`dmq (restore NEW-FOLDER[^`]*)`", entry)
        site.dmq(command.replace("NEW-FOLDER", "saved").replace("TOPIC", "t").replace("'", ""))
        assert (site.text(), site.text(topic="t-saved")) == ("cd", "ab")
        site.dmq("topic delete t-saved")


def test_a_copy_keeps_old_records_and_changes_nothing_else(system):
    site = Site(system)
    site.create("t", {"retention.ms": "3600000", "segment.bytes": "2000000", "dmq.protected": "true"})
    site.create("u")
    producer = site.producer()
    for value in "abc":
        producer.produce("t", value, partition=0, timestamp=int(time.time() - 7200) * 1000)
    site.write("", producer=producer)
    site.commit(2)
    site.dmq("quota set --client slow producer_byte_rate=1")
    site.dmq("backup saved")

    target = Site(system)
    assert "--to names one topic, but 2" in target.dmq("restore saved --to copy", 1)
    assert "schema registry" in target.dmq("restore saved -t t --to _schemas", 1)
    target.dmq("restore saved -t t --to __consumer_offsets", 1)
    assert not target.admin.list_topics().topics
    output = target.dmq("restore saved --to old-*")
    assert re.search(r"^g +old-t-0 +2$", output, re.MULTILINE) and "older than" not in output
    assert target.text(topic="old-t") == "abc"
    listed = target.dmq("config list --topic old-t --changed --json").splitlines()
    settings = {one["name"]: one["value"] for one in map(json.loads, listed)}
    assert settings == {"retention.ms": "-1", "retention.bytes": "-1", "segment.bytes": "2000000"}
    assert "slow" not in target.dmq("quota list")
    assert not target.admin.list_consumer_groups().result().valid
    assert "0 B written; 2 topics" in target.dmq("restore saved --to old-*")
    assert "all records of t are older than its retention.ms" in target.dmq("restore saved -t t", 1)


def test_a_copy_has_the_schemas_but_no_validation(system):
    site, target = Site(system), Site(system)
    site.create()
    dmq(system, f"schema register t-value --type avro -b {site.address}", b'{"type": "string"}')
    site.dmq("config set --topic t confluent.value.schema.validation=true")
    site.dmq("backup saved")
    target.dmq("restore saved --to copy")
    assert "t-value" in target.get("/subjects")
    assert target.write("a", "copy") == [0]


def test_an_interrupted_copy_continues_only_from_its_own_source(system, mock_store):
    site, url = Site(system), f"s3://{BUCKET}/daily"
    for topic in "tu":
        site.create(topic)
    # More than a restore sends before it waits.
    values = [letter * 600_000 for letter in "abc"]
    for value in values:
        for topic in "tu":
            site.write([value], topic)
        site.dmq(f"backup {url}")
    last = max(mock_store.keys("daily/records/t/"), key=lambda key: int(key.rpartition("/")[2].split("-")[0]))
    mock_store.intercept = lambda asked: asked.path.endswith(last) and error(403, "AccessDenied")
    site.dmq(f"restore {url} -t t --to copy", 1)
    mock_store.intercept = lambda _: None
    assert len(site.read("copy")) == 2
    assert "records of another program" in site.dmq(f"restore {url} -t u --to copy", 1)
    site.dmq(f"restore {url} -t t --to copy")
    assert site.text(topic="copy") == "".join(values)


def test_the_marker_of_a_transaction_does_not_pass_for_a_record_of_the_backup(system):
    site = Site(system)
    site.create()
    site.write("abc")
    site.commit(2)
    site.dmq("backup saved")
    site.dmq("topic delete t")
    site.create()
    site.transaction("xy").commit_transaction()
    wait_for("the marker", lambda: site.text() == "xy")
    assert "0 topics restored with 0 records" in site.dmq("restore saved -t t", 1)
    assert site.committed() < 0


@pytest.mark.usefixtures("mock_store")
def test_a_tiered_topic_is_skipped_without_failure_only_if_it_has_the_records(system):
    site, tiered = Site(system, QUICK_TIERING), {"remote.storage.enable": "true"}
    site.create("t", tiered)
    site.write("abc")
    site.dmq("backup saved")
    site.write("d")
    assert "t is skipped" in site.dmq("restore saved -t t")
    site.dmq("topic trim t --before-offset 2")
    assert "only the backup has t-0 before offset 2" in site.dmq("restore saved -t t", 1)
    assert "only the backup has t-0 before offset 2" in site.dmq("restore saved")
    site.dmq("topic delete t")
    site.create("t", tiered)
    site.write("wxyz")
    assert "it exists with other records" in site.dmq("restore saved", 1)
