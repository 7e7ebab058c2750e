"""Backups with missing or damaged parts, late and failing requests, and `dmq backup verify`."""

import contextlib
import fcntl
import itertools
import json
import os
import queue
import re
import shutil
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest

from azure_store import azure_error
from cloud_stores import is_upload
from commands import dmq
from harness import suspend
from mirror_sites import Site
from object_stores import BUCKET, Response, StoredObject, error
from scripts.waiting import wait_for

URL = f"s3://{BUCKET}/daily"


class Backup:
    """A backup of the topics t and u. Each letter of t is a batch, and in a bucket a piece."""

    def __init__(self, system, store, place, letters="abc"):
        self.site, self.store = Site(system, {"log.retention.ms": -1}), store
        self.folder = system.folder / "saved"
        self.path = URL if place == "bucket" else "saved"
        for topic in "tu":
            self.site.create(topic)
        self.site.write("x", "u")
        for letter in letters:
            self.site.write(letter)
            self.run()

    def run(self, words="", status=0):
        return self.site.dmq(f"backup {self.path} {words}", status)

    def verify(self, status=0):
        output = self.site.dmq(f"backup verify {self.path} --json", status)
        return json.loads(output.splitlines()[0])

    def lost(self):
        return [(one["topic"], one["firstOffset"], one["nextOffset"]) for one in self.verify(1)["damage"]]

    def pieces(self):
        keys = self.store.keys("daily/records/t/")
        return sorted(keys, key=lambda key: int(key.rpartition("/")[2].partition("-")[0]))

    def change(self, batch, how):
        """Replaces the bytes of one batch of t."""
        if self.path == URL:
            piece = self.store.objects[self.pieces()[batch]]
            piece.body = how(piece.body)
            return
        (file,) = self.folder.glob("records/t/*/0.log")
        content = file.read_bytes()
        size = 12 + int.from_bytes(content[8:12])
        start = batch * size
        file.write_bytes(content[:start] + how(content[start : start + size]) + content[start + size :])

    def copy(self, name, path=None, words="", status=0):
        self.site.dmq(f"restore {path or self.path} -t t --to {name} {words}", status)
        return self.site.text(topic=name)


def flipped(position):
    return lambda batch: batch[:position] + bytes([batch[position] ^ 0x40]) + batch[position:][1:]


def earlier_state(output):
    return re.search(r"'dmq restore (\S+) --incomplete'", output)[1]


@pytest.mark.parametrize(
    ("place", "fault"),
    [("bucket", "gone"), ("bucket", "cut"), ("bucket", "header"), ("folder", "gone"), ("folder", "cut")],
)
def test_a_run_reports_missing_bytes_once_and_copies_the_partition_again(system, mock_store, place, fault):
    backup = Backup(system, mock_store, place)
    if fault != "gone":
        backup.change(2, flipped(16) if fault == "header" else lambda batch: batch[:30])
    elif place == "bucket":
        del mock_store.objects[backup.pieces()[0]]
    else:
        next(backup.folder.glob("records/t/*/0.log")).unlink()
    backup.site.write("y", "u")
    output = backup.run(status=1)
    assert "the backup of t-0 is damaged, and is copied again" in output and "are lost" not in output
    assert backup.verify()["records"] == 5
    assert "damaged" not in backup.run()
    assert backup.copy("again") == "abc"


def test_records_that_only_the_damaged_copy_has_stay_restorable(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "abcd")
    backup.site.dmq("topic trim t --before-offset 3")
    backup.run()
    del mock_store.objects[backup.pieces()[1]]
    assert backup.lost() == [("t", 1, 2)]
    # A restore does not need the records that the cluster had deleted.
    assert backup.copy("needed") == "d"
    output = backup.run(status=1)
    assert "t-0: offsets 1 to 1" in output and "before offset 3 are lost" in output
    backup.run()
    assert backup.copy("history", earlier_state(output), "--all-records --incomplete", 1) == "acd"


def test_damage_in_a_deleted_topic_is_named_once_and_stops_no_other(system, mock_store):
    backup = Backup(system, mock_store, "bucket")
    backup.site.dmq("topic delete t")
    del mock_store.objects[backup.pieces()[0]]
    assert "cannot be copied again" in backup.run(status=1)
    backup.site.write("y", "u")
    backup.run("--prune 1d")
    assert backup.lost() == [("t", 0, 1)]
    target = Site(system)
    assert "1 topic restored with 2 records" in target.dmq(f"restore {URL}", 1)
    assert "2 topics restored with 4 records" in target.dmq(f"restore {URL} --incomplete", 1)
    assert (target.text(), target.text(topic="u")) == ("bc", "xy")


@pytest.mark.parametrize(
    "how",
    [flipped(-2), flipped(10), flipped(3), lambda batch: bytes(len(batch))],
    ids=["value", "length", "offset", "zeros"],
)
def test_verify_names_what_a_restore_leaves_out_and_a_repair_brings_it_back(system, how):
    backup = Backup(system, None, "folder")
    backup.site.commit(2)
    backup.run()
    backup.change(1, how)
    assert backup.lost() == [("t", 1, 2)]
    target = Site(system)
    output = target.dmq("restore saved", 1)
    assert "t is not restored" in output and "1 topic restored with 1 record" in output
    target.dmq("restore saved --incomplete", 1)
    assert (target.text(), target.committed(), target.text(topic="u")) == ("ac", 1, "x")
    assert "is copied again" in backup.run("--repair", 1)
    assert backup.verify()["isRestorable"]
    assert backup.copy("again") == "abc"


def test_a_restore_that_damage_has_stopped_continues_after_a_repair(system):
    backup, target = Backup(system, None, "folder"), Site(system)
    for kind in "int", "long":
        dmq(system, f"schema register {kind} --type avro -b {backup.site.address}", f'"{kind}"'.encode())
    backup.run()
    backup.change(2, flipped(-2))
    (schemas,) = backup.folder.glob("records/_schemas/*/0.log")
    schemas.write_bytes(flipped(-2)(schemas.read_bytes()))
    target.dmq("restore saved", 1)
    assert target.text() == "ab" and "_schemas" not in target.admin.list_topics().topics
    backup.run("--repair", 1)
    target.dmq("restore saved")
    assert (target.text(), json.loads(target.get("/subjects"))) == ("abc", ["int", "long"])


def test_a_restore_with_gaps_is_not_continued_without_them(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "abcd")
    first, *_, last = backup.pieces()
    lost = mock_store.objects.pop(first)
    mock_store.intercept = lambda asked: (
        asked.path.endswith(last)
        and "copy" in backup.site.admin.list_topics().topics
        and wait_for("a record", lambda: backup.site.read("copy"))
        and error(403, "AccessDenied")
    )
    backup.site.dmq(f"restore {URL} -t t --to copy --incomplete", 1)
    mock_store.objects[first], mock_store.intercept = lost, lambda _: None
    assert "before it changed" in backup.site.dmq(f"restore {URL} -t t --to copy", 1)


def test_pruning_that_meets_damage_copies_the_partition_again(system):
    backup = Backup(system, None, "folder")
    backup.site.dmq("topic trim t --before-offset 2")
    backup.change(0, flipped(-2))
    assert "is copied again" in backup.run("--prune 0", 1)
    assert backup.verify()["isRestorable"]
    backup.run("--prune 0")
    assert backup.copy("again") == "c"


def test_late_requests_of_a_failed_run_change_nothing(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "a")

    def store_and_fail(request):
        if is_upload(request, "/records/"):
            mock_store.answer(request)
            return error(500, "InternalError")
        return None

    backup.site.write("b")
    mock_store.intercept = store_and_fail
    backup.run("--store retries=0", 1)
    mock_store.intercept = lambda _: None
    late = backup.pieces()[1]
    mock_store.requests.clear()
    backup.run()
    for deletion in [request for request in mock_store.requests if request.method == "DELETE"]:
        mock_store.answer(deletion)
    assert backup.copy("first") == "ab"
    # The failed run may have read other records, which the cluster has lost since.
    mock_store.objects[late] = StoredObject(bytes(len(mock_store.objects[backup.pieces()[1]].body)))
    assert backup.copy("second") == "ab"


def test_a_store_that_does_not_answer_has_lost_nothing(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "a")
    older = mock_store.objects["daily/content.json"]
    backup.site.write("b")
    backup.run()
    # A late upload has put an older content file back.
    mock_store.objects["daily/content.json"] = older
    pieces = backup.pieces()
    for part in "/content-copy.json", "/records/":
        mock_store.intercept = lambda asked, part=part: (
            asked.method == "GET" and part in asked.path and Response(500)
        )
        for command in "backup verify", "restore --check", "backup --repair":
            output = backup.site.dmq(f"{command} {URL} --store retries=0", 1)
            assert "status 500" in output and "damage" not in output
    assert backup.pieces() == pieces and not mock_store.keys("daily/earlier")


@pytest.mark.seconds(8)
@pytest.mark.parametrize("cloud", ["s3", "google", "azure"], indirect=True)
def test_commands_outlast_more_server_errors_than_a_broker_retries(system, cloud):
    site, url = Site(system), f"{cloud.url()} {cloud.options}"
    site.create()
    site.write("a")
    for command, part in ("backup", "/records/"), ("bucket check", "/checks/"):
        numbers = itertools.count()
        cloud.server.intercept = lambda asked, part=part, numbers=numbers: (
            is_upload(asked, part) and next(numbers) < 4 and Response(500)
        )
        done = system.run(
            system.dmq, *f"{command} {url}".split(), *["-b", site.address] * (command == "backup")
        )
        assert done.status == 0 and "waiting for up to a minute" in done.output, done.output
    assert not cloud.server.keys("main/locks/")


@pytest.mark.parametrize(
    "command", ["backup verify", "restore -t t --to copy", "restore -t t --to copy --incomplete"]
)
def test_readers_notice_a_run_that_prunes_meanwhile(system, mock_store, command):
    backup = Backup(system, mock_store, "bucket", "ab")
    backup.site.dmq("topic trim t --before-offset 1")

    def prune_first(asked):
        if "/records/" in asked.path:
            mock_store.intercept = lambda _: None
            backup.run("--prune 0")

    mock_store.intercept = prune_first
    output = backup.site.dmq(f"{command} {URL}", 1)
    assert "try again" in output and "damage" not in output


def test_verify_fails_where_a_restore_would_and_a_folder_may_have_its_name(system):
    site = Site(system)
    site.create()
    site.write("a")
    assert "writes to the folder verify" in site.dmq("backup verify")
    site.dmq("backup verify -t t", 1)
    assert "1 topic, 1 record" in site.dmq("backup verify verify")
    report = json.loads(site.dmq("backup verify --json verify"))
    assert report["completed"].startswith(time.strftime("%Y-", time.gmtime()))
    assert "has no topic typo" in site.dmq("backup verify verify -t typo", 1)
    assert "has no topic typo*" in site.dmq("backup verify verify -t typo*", 1)
    assert "no backup" in site.dmq("backup verify nothing", 1)
    assert "changes nothing" in site.dmq("backup verify verify --repair", 1)

    content = system.folder / "verify/content.json"
    content.write_text("damaged")
    assert "which is intact" in site.dmq("backup verify verify", 1)
    content.unlink()
    assert "put it back from content-copy.json" in site.dmq("backup verify verify", 1)
    site.dmq("backup verify verify/content-copy.json")


def test_only_verify_fails_for_a_run_that_did_not_end(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "a")
    backup.site.write("b")
    mock_store.intercept = lambda asked: is_upload(asked, "/records/") and error(403, "AccessDenied")
    backup.run(status=1)
    report = backup.verify(1)
    assert (report["isRestorable"], report["completed"], report["damage"]) == (False, None, [])
    backup.site.dmq(f"restore {URL} --check")


@pytest.mark.parametrize("place", ["folder", "bucket"])
def test_a_topic_that_returns_with_a_snapshot_leaves_its_earlier_state_alone(system, mock_store, place):
    backup = Backup(system, mock_store, place, "a")
    backup.site.broker.stop()
    snapshot = shutil.copytree(backup.site.data, system.new_path("snapshot"))
    backup.site.start()
    backup.site.write("bc")
    backup.run()
    backup.site.dmq("topic delete t")
    backup.site.create()
    earlier = re.search(r"'dmq restore (\S+)'", backup.run(status=1))[1]
    backup.site.broker.stop()
    backup.site = Site(system, data=snapshot)
    backup.site.write("de")
    backup.run(status=1)
    assert (backup.copy("before", earlier), backup.copy("after")) == ("abc", "ade")


def test_a_raised_base_offset_costs_only_its_own_batch(system):
    backup = Backup(system, None, "folder", "abcde")
    backup.change(1, lambda batch: (3).to_bytes(8) + batch[8:])
    assert backup.lost() == [("t", 1, 2)]
    backup.copy("rest", status=1)
    assert backup.copy("rest", words="--incomplete", status=1) == "acde"


def archive(store, keys):
    store.intercept = lambda asked: (
        asked.method == "GET" and asked.path.endswith(tuple(keys)) and error(403, "InvalidObjectState")
    )


def test_archived_pieces_are_named_with_their_remedy_and_kept(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "abcd")
    pieces = backup.pieces()
    archive(mock_store, pieces[1::2])
    assert backup.lost() == [("t", 1, 2), ("t", 3, 4)]
    for command in "backup verify", "restore -t t --to stopped":
        output = backup.site.dmq(f"{command} {URL}", 1)
        assert "is archived" in output and "lifecycle rule" in output
    assert backup.copy("rest", words="--incomplete", status=1) == "ac"

    backup.site.dmq("topic trim t --before-offset 2")
    backup.site.write("y", "u")
    output = backup.run(status=1)
    assert "is archived" in output and "is copied again" in output and "are lost" not in output
    backup.run("--repair")
    assert backup.verify()["isRestorable"]
    assert backup.copy("again") == "cd"

    # The rule reaches the earlier state too.
    archive(mock_store, pieces + mock_store.keys("daily/earlier"))
    backup.site.create("v")
    backup.site.write("z", "v")
    assert "the new records are copied" in backup.run(status=1)
    assert "2 topics, 3 records" in backup.site.dmq(f"backup verify {URL} -t u -t v")
    mock_store.intercept = lambda _: None
    assert backup.copy("history", earlier_state(output)) == "abcd"


@pytest.mark.parametrize("cloud", ["azure"], indirect=True)
@pytest.mark.parametrize("code", ["BlobArchived", "BlobBeingRehydrated"])
def test_an_archived_blob_is_copied_again(system, cloud, code):
    site, url = Site(system), f"{cloud.url()} {cloud.options}"
    site.create()
    site.write("a")
    site.dmq(f"backup {url}")
    (piece,) = cloud.server.keys("main/records/")
    cloud.server.intercept = lambda asked: (
        asked.method == "GET" and asked.path.endswith(piece) and azure_error(409, code)
    )
    output = site.dmq(f"backup {url}", 1)
    assert "is copied again" in output and "to an online tier" in output
    site.dmq(f"backup verify {url}")
    assert piece in cloud.server.objects


@pytest.mark.parametrize(
    ("part", "fault"), [("/records/", "fails"), ("/content-copy.json", "fails"), ("/records/", "is silent")]
)
def test_a_signal_ends_the_wait_for_a_store_and_frees_the_lock(system, mock_store, part, fault):
    backup = Backup(system, mock_store, "bucket", "a")
    backup.site.write("b")
    reached, ended = threading.Event(), threading.Event()

    def fail(asked):
        if part not in asked.path:
            return None
        reached.set()
        if fault == "is silent":
            ended.wait(60)
        return Response(500)

    mock_store.intercept = fail
    process, log = system.start("backup", system.dmq, "backup", URL, "-b", backup.site.address)
    try:
        assert reached.wait(30)
        process.terminate()
        assert process.wait(15) == 1 and "interrupted" in log.read_text()
    finally:
        ended.set()
    assert not mock_store.keys("daily/locks/")
    mock_store.intercept = lambda _: None
    backup.run()
    assert backup.copy("again") == "ab"


def test_a_signal_ends_a_repair_within_a_partition(system, mock_store):
    backup = Backup(system, mock_store, "bucket", "abcdef")
    started = queue.Queue()

    def interrupt(asked):
        if asked.path.endswith(backup.pieces()[0]):
            started.get().terminate()
        if "/records/" in asked.path:
            time.sleep(0.3)

    mock_store.requests.clear()
    mock_store.intercept = interrupt
    process, log = system.start("backup", system.dmq, "backup", URL, "--repair", "-b", backup.site.address)
    started.put(process)
    assert process.wait(30) == 1 and "interrupted" in log.read_text()
    assert not any(asked.path.endswith(backup.pieces()[-1]) for asked in mock_store.requests)


def await_descriptor(process, part):
    def has_opened():
        descriptors = Path(f"/proc/{process.pid}/fd").iterdir()
        with contextlib.suppress(FileNotFoundError):
            return any(part in str(one.readlink()) for one in descriptors)

    wait_for("the reader", has_opened)


def test_a_verify_of_a_folder_does_not_fail_a_backup(system):
    backup = Backup(system, None, "folder", "ab")
    backup.change(0, flipped(-2))
    # Its warning waits for room in the pipe.
    reading, writing = os.pipe()
    os.write(writing, bytes(fcntl.fcntl(writing, fcntl.F_GETPIPE_SZ)))
    with subprocess.Popen([system.dmq, "backup", "verify", backup.folder], stderr=writing) as verify:
        os.close(writing)
        with open(reading, "rb") as pipe:
            await_descriptor(verify, "/saved/")
            backup.site.write("c")
            assert "2 topics with 4 records" in backup.run()
            assert b"t-0: offsets 0 to 0" in pipe.read()


def test_a_run_leaves_the_files_of_a_restore_to_the_next_one(system):
    backup, target = Backup(system, None, "folder"), Site(system)
    backup.site.dmq("topic trim t --before-offset 2")
    (file,) = backup.folder.glob("records/t/*/0.log")
    suspend(target.broker.process)
    try:
        restore, _ = system.start("restore", system.dmq, "restore", backup.folder, "-b", target.address)
        for part in "/saved/", "socket:":
            await_descriptor(restore, part)
        assert "2 records pruned" in backup.run("--prune 0")
    finally:
        target.broker.process.send_signal(signal.SIGCONT)
    assert restore.wait(30) == 0 and target.text() == "abc"
    backup.run()
    assert not file.exists()
