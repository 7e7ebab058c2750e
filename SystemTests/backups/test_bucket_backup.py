"""`dmq backup` to a bucket, and pruning."""

import base64
import hashlib
import json
import re
import subprocess
import time

import crc32c
import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from harness import AUTHORIZER
from object_stores import BUCKET, StoredObject, error
from rest_client import Rest

URL = f"s3://{BUCKET}/daily"
DAY = 86_400


class Site:
    def __init__(self, system, settings=None):
        self.system = system
        self.address = system.broker({"log.retention.ms": "-1", **(settings or {})}).address

    def dmq(self, *arguments, status=0):
        finished = self.system.run(self.system.dmq, *arguments, "-b", self.address)
        assert finished.status == status, finished.output
        return finished.output

    def write(self, topic, keys, age=0):
        producer = Producer({"bootstrap.servers": self.address})
        for key in keys:
            producer.produce(topic, key * 100_000, key, 0, timestamp=int((time.time() - age) * 1000))
            assert producer.flush(120) == 0

    def trim(self, topic, offset):
        admin = AdminClient({"bootstrap.servers": self.address})
        for future in admin.delete_records([TopicPartition(topic, 0, offset)]).values():
            future.result()

    def restored(self, backup, *options):
        self.dmq("restore", backup, "-t", "events", *options)
        command = [
            "kcat",
            "-Cqe",
            "-b",
            self.address,
            "-t",
            "events",
            "-f",
            "%k",
            "-X",
            "fetch.wait.max.ms=10",
        ]
        keys = subprocess.check_output(command, text=True, timeout=120)
        self.dmq("topic", "delete", "events")
        return keys


def aged(content):
    """A content file whose deletions were noted in 1970."""
    head, body = re.sub(rb'"time":\d+', b'"time":1', content).split(b"\n", 1)
    return json.dumps({**json.loads(head), "crc32c": crc32c.crc32c(body)}).encode() + b"\n" + body


def test_a_hidden_topic_is_not_pruned_and_a_tiered_one_is_restored_without_a_store(system, mock_store):
    settings = {"allow.everyone.if.no.acl.found": "true", "dmq.remote.storage.url": f"s3://{BUCKET}/main"}
    source = Site(system, {**AUTHORIZER, **settings})
    source.dmq("topic", "create", "events", "-c", "remote.storage.enable=true")
    source.write("events", "a")
    source.dmq("backup", URL)
    Rest(source.address).allow("other", "Describe", "Topic", "events")
    assert "may not be described" in source.dmq("backup", URL, "--prune", "0", status=1)
    assert Site(system).restored(URL) == "a"


@pytest.mark.parametrize("place", ["bucket", "folder"])
def test_pruning_removes_only_what_was_deleted_long_enough_ago(system, mock_store, place):
    folder = system.new_path("backup")
    backup = URL if place == "bucket" else folder

    def stored_records():
        size = sum(len(found.body) for found in mock_store.objects.values())
        return (size + sum(file.stat().st_size for file in folder.rglob("*.log"))) // 100_000

    source, target = Site(system), Site(system)
    for topic in ["events", "gone"]:
        source.dmq("topic", "create", topic)
        source.write(topic, "ab", age=10 * DAY)
    assert "0 records pruned" in source.dmq("backup", backup, "--prune", "1d")
    source.write("events", "cde")
    source.dmq("backup", backup)
    source.trim("events", 2)
    assert "0 records pruned" in source.dmq("backup", backup, "--prune", "1d")
    if place == "bucket":
        mock_store.objects["daily/content.json"] = StoredObject(
            aged(mock_store.objects["daily/content.json"].body)
        )
    else:
        (folder / "content.json").write_bytes(aged((folder / "content.json").read_bytes()))
    source.trim("events", 3)
    source.dmq("topic", "delete", "gone")
    assert "2 records pruned" in source.dmq("backup", backup, "--prune", "1d")
    assert stored_records() == 5
    assert target.restored(backup, "--all-records") == "cde"
    assert target.restored(backup) == "de"

    assert "3 records pruned" in source.dmq("backup", backup, "--prune", "0")
    assert target.restored(backup, "--all-records") == "de"
    source.trim("events", 5)
    source.dmq("backup", backup, "--prune", "0")
    assert stored_records() == 0
    source.write("events", "f")
    source.dmq("backup", backup)
    assert "no damage" in target.dmq("restore", backup, "--check")

    source.dmq("topic", "delete", "events")
    source.dmq("topic", "create", "events")
    earlier = source.dmq("backup", backup, "--prune", "0", status=1).split("'dmq restore ")[1].split("'")[0]
    assert target.restored(earlier) == "f"
    source.dmq("backup", backup, "--prune", "0")
    assert stored_records() == 0


def test_a_backup_in_a_bucket_survives_failures_and_reports_damage(system, mock_store):
    source = Site(system)
    source.dmq("topic", "create", "events")
    source.write("events", "ab")
    source.dmq("backup", URL)
    assert "has other objects" in source.dmq("backup", f"s3://{BUCKET}", status=1)

    def store_and_fail(request):
        if request.method == "PUT" and "/records/" in request.path:
            mock_store.answer(request)
            return error(500, "InternalError")

    mock_store.intercept = store_and_fail
    source.write("events", "c")
    source.dmq("backup", URL, "--store", "retries=0", status=1)
    late = {key: mock_store.objects[key] for key in mock_store.keys("daily/records/")}
    mock_store.intercept = lambda _: None
    source.write("events", "d")
    mock_store.objects["daily/locks/killed"] = StoredObject(b"")
    assert "another command uses" in source.dmq("backup", URL, status=1)
    mock_store.objects["daily/locks/killed"].modified -= DAY
    source.dmq("backup", URL)
    assert len(mock_store.keys()) == 4
    mock_store.objects.update(late)
    assert Site(system).restored(URL) == "abcd"

    first = mock_store.keys("daily/records/")[0]
    mock_store.objects[first].body = mock_store.objects[first].body.replace(b"aaa", b"aba", 1)
    assert "is damaged at byte 0" in source.dmq("restore", URL, "--check", status=1)
    del mock_store.objects[first]
    assert "piece at byte 0 is missing" in source.dmq("restore", URL, "--check", status=1)
    mock_store.objects["daily/content.json"].body += b" "
    assert "its checksum is wrong" in source.dmq("restore", URL, "--check", "--store", "retries=0", status=1)


def test_uploads_have_a_checksum_that_the_server_verifies(system, mock_store):
    def crc(request):
        return base64.b64encode(crc32c.crc32c(request.body).to_bytes(4)).decode()

    def verify(request):
        if request.headers.get("x-amz-checksum-crc32c") not in (None, crc(request)):
            return error(400, "BadDigest")

    def upload(name, intercept):
        mock_store.intercept = intercept
        source.dmq("backup", f"{URL}/{name}")
        return next(request for request in mock_store.requests if f"{name}/records/" in request.path)

    source = Site(system)
    source.dmq("topic", "create", "events")
    source.write("events", "abcdef")
    request = upload("verifies", verify)
    assert request.headers["x-amz-checksum-crc32c"] == crc(request)
    for request in [
        upload("ignores", lambda _: None),
        upload(
            "refuses", lambda one: "x-amz-checksum-crc32c" in one.headers and error(501, "NotImplemented")
        ),
    ]:
        assert base64.b64decode(request.headers["content-md5"]) == hashlib.md5(request.body).digest()
    # GCS takes one write a second for each name.
    probes = [one.path for one in mock_store.requests if one.method == "PUT" and "/checks/" in one.path]
    assert len(set(probes)) == len(probes) > 3


def test_a_large_partition_is_stored_in_pieces(system, mock_store):
    source, keys = Site(system), "abcdefghij" * 40
    source.dmq("topic", "create", "events")
    source.write("events", keys)
    source.dmq("backup", URL)
    assert len(mock_store.keys("daily/records/")) > 1
    assert Site(system).restored(URL) == keys
