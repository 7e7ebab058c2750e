"""Object stores that are full, throttle, refuse or demand encryption, and what tiering leaves on disks."""

import contextlib
import json
import os
import time
from pathlib import Path

import pytest

from mirror_sites import Site
from object_stores import BUCKET, QUICK_TIERING, SECRET, Response, StoredObject, check, error, key_id
from scripts.waiting import eventually

pytestmark = pytest.mark.usefixtures("mock_store")

BACKUP = f"s3://{BUCKET}/backup"
ENCRYPTION = "x-amz-server-side-encryption"


def tiered(system):
    site = Site(system, QUICK_TIERING)
    site.dmq("topic create t -c remote.storage.enable=true -c local.retention.ms=1 -c segment.bytes=1MiB")
    return site


def local_start(site):
    tiers = json.loads(site.dmq("topic describe t --offsets --json"))["tiers"]
    return tiers and tiers[0]["localStartOffset"]


@pytest.mark.seconds(5)
def test_trimming_makes_room_in_a_full_bucket(system, mock_store):
    site = tiered(system)
    site.write("a")
    eventually(lambda: local_start(site) == 1)
    (first,) = mock_store.keys("main/segments/")
    mock_store.intercept = lambda asked: (
        error(403, "QuotaExceeded") if asked.method == "PUT" and first in mock_store.objects else None
    )
    site.write("b")
    site.dmq("topic trim t --before-offset 1")
    eventually(lambda: local_start(site) == 2)
    assert site.text() == "b"


def test_a_refusal_stops_a_start_only_with_new_settings(system, mock_store):
    site = tiered(system)
    for status in 400, 403, 404:
        site.broker.stop()
        mock_store.intercept = lambda _, status=status: Response(status)
        site.start()
    site.broker.stop()
    assert (
        system.start_broker({**site.settings, "dmq.remote.storage.url": "s3://lgos"}, site.data).wait(60) != 0
    )


def test_a_timestamp_in_the_future_keeps_nothing_on_the_disk(system):
    site = tiered(system)
    producer = site.producer()
    producer.produce("t", "a", timestamp=int(time.time() + 3000) * 1000)
    site.write("b", producer=producer)
    eventually(lambda: local_start(site) == 2)
    assert site.text() == "ab"


def test_evicted_segments_are_closed(system):
    site = tiered(system)
    site.write("a")
    eventually(lambda: local_start(site) == 1 and not any(site.data.glob("t-0/*.deleted")))

    def is_closed():
        with contextlib.suppress(FileNotFoundError):
            files = [os.readlink(link) for link in Path(f"/proc/{site.broker.process.pid}/fd").iterdir()]
            return not [file for file in files if "/t-0/" in file and file.endswith("(deleted)")]

    eventually(is_closed)


@pytest.mark.seconds(10)
def test_a_backup_outlasts_throttling_and_a_failed_one_frees_its_lock(system, mock_store):
    site = Site(system)
    site.create()
    site.write("a")
    mock_store.intercept = lambda asked: error(403, "AccessDenied") if "/records/" in asked.path else None
    site.dmq(f"backup {BACKUP}", 1)
    assert mock_store.keys("backup/locks/") == []
    refusals = [Response(503, headers={"Retry-After": "2"}), error(400, "ThrottlingException")]
    refusals += [error(429, "TooManyRequests"), error(503, "SlowDown")]
    times = []

    def throttle(asked):
        if "/records/" not in asked.path or not refusals:
            return None
        times.append(time.monotonic())
        return refusals.pop(0)

    mock_store.intercept = throttle
    site.dmq(f"backup {BACKUP}")
    assert times[1] - times[0] >= 2


def test_uploads_ask_for_encryption_and_its_errors_are_named(system, mock_store):
    check(system, "encryption=AES256")
    assert [asked.headers.get(ENCRYPTION) for asked in mock_store.requests] == ["AES256", *[None] * 5]
    check(system, "encryption=aws:kms", "kms.key.id=alias/logs")
    headers = mock_store.requests[6].headers
    assert (headers[ENCRYPTION], headers[f"{ENCRYPTION}-aws-kms-key-id"]) == ("aws:kms", "alias/logs")
    assert f"{ENCRYPTION}-aws-kms-key-id" in headers["authorization"]
    assert "encryption=aws:kms" in check(system, "kms.key.id=alias/logs", status=1)
    body = error(403, "AccessDenied").body.replace(b"<Message>", b"<Message>may not perform: kms:Decrypt ")
    mock_store.intercept = lambda _: Response(403, body)
    assert "kms:GenerateDataKey" in check(system, status=1)


def test_the_token_for_a_containers_agent_comes_from_the_environment(system, mock_store, monkeypatch):
    monkeypatch.setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "word")
    keys = json.dumps({"AccessKeyId": "agent", "SecretAccessKey": SECRET}).encode()
    mock_store.intercept = lambda asked: (
        Response(200, keys) if asked.headers.get("authorization") == "word" else None
    )
    check(system, "credentials=container")
    assert key_id(mock_store.requests[-1]) == "agent"


def test_a_folders_backup_is_read_but_not_continued_in_a_bucket(system, mock_store):
    site, folder = Site(system), system.new_path("backup")
    site.create()
    site.write("ab")
    site.dmq(f"backup {folder}")
    for file in filter(Path.is_file, folder.rglob("*")):
        mock_store.objects[f"backup/{file.relative_to(folder)}"] = StoredObject(file.read_bytes(), {})
    site.dmq(f"restore {BACKUP} --check")
    site.write("c")
    assert "can only be restored" in site.dmq(f"backup {BACKUP}", 1)
    restored = Site(system)
    restored.dmq(f"restore {BACKUP}")
    assert restored.text() == "ab"


@pytest.mark.seconds(15)
def test_the_restore_of_a_tiered_topic_keeps_pace_with_its_uploads(system, mock_store):
    site, folder = tiered(system), system.new_path("backup")
    site.write(["x" * 500_000] * 200)
    site.dmq(f"backup {folder}")
    site.broker.stop()
    site = Site(system, {**QUICK_TIERING, "dmq.remote.storage.url": f"s3://{BUCKET}/other"})
    mock_store.intercept = lambda asked: Response(500) if "/segments/" in asked.path else None
    restore, log = system.start("restore", system.dmq, "restore", folder, "-b", site.address)
    eventually(lambda: "waits for the uploads" in log.read_text() or restore.poll() is not None)
    assert restore.poll() is None
    mock_store.intercept = lambda _: None
    assert restore.wait(120) == 0
    eventually(lambda: local_start(site) == 200)


def test_a_batch_that_is_larger_than_the_present_segments_is_restored(system, mock_store):
    site, folder = tiered(system), system.new_path("backup")
    site.write(["x" * 300_000])
    site.dmq("config set --topic t segment.bytes=100000")
    site.dmq(f"backup {folder}")
    site.dmq("topic delete t")
    site.dmq(f"restore {folder}")
    assert (len(site.text()), site.dmq("config get --topic t segment.bytes").strip()) == (300_000, "100000")
