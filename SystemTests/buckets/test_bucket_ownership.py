"""Restored volumes that are not detached, and reach the bucket of their original."""

import os
import re
import subprocess
import time

import pytest

from clusters import ALONE, Cluster
from health_reports import codes, finding
from object_stores import QUICK_TIERING, error
from runbook_entries import following, settings_file
from scripts.waiting import wait_for
from volume_copies import copy_volume, copy_volumes

CODE = "bucket-superseded"


class Site(Cluster):
    def __init__(self, system, voters, settings=None):
        self.bucket = system.folder / "bucket"
        self.bucket.mkdir(exist_ok=True)
        own = {**QUICK_TIERING, "dmq.remote.storage.url": f"file://{self.bucket}", **(settings or {})}
        super().__init__(system, own | (ALONE if voters == 1 else {}), voters, starts=False)

    def create(self, topic, uploads=True):
        tiered = ("-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")
        self.dmq("topic", "create", topic, "--partitions", 1, *tiered)
        if uploads:
            self.upload(topic, 1)

    def upload(self, topic, end):
        subprocess.run([self.system.dmq, "produce", topic, "-b", self.bootstrap], input=b"x\n", check=True)
        words = ("topic", "describe", topic, "--offsets", "--json")
        wait_for("the upload", lambda: f'"localStartOffset":{end}' in self.dmq(*words).replace(" ", ""))

    def count(self, topic):
        return self.dmq("consume", topic, "-e").splitlines().count("x")

    def await_tokens(self):
        """The second one may have been committed before the call."""
        seen = set()

        def has_three():
            seen.update(path.read_bytes() for path in self.bucket.glob("clusters/*/owner"))
            return len(seen) >= 3

        wait_for("new tokens", has_three)

    def snapshot(self):
        self.await_tokens()
        copy = Site(self.system, len(self.founders))
        copy_volumes(self, {node: copy.data(node) for node in self.founders})
        self.await_tokens()
        return copy

    def objects(self):
        return {path: path.read_bytes() for path in self.bucket.rglob("*") if path.is_file()}

    def has_object(self):
        """Opens no file, because a running node renames its drafts. A draft is no object yet."""
        return any(names for folder, _, names in os.walk(self.bucket) if not folder.endswith("/.drafts"))

    def remedy(self, pattern):
        text = finding(self.system, self.bootstrap, CODE)["remedy"]
        return re.search(pattern, text)[1].split()

    def reclaim(self, *words, status=0):
        return self.dmq(*self.remedy(r"dmq (restore \S+ --reclaim)"), *words, status=status)

    def await_health(self):
        wait_for("health", lambda: "all is well" in self.health())


@pytest.mark.seconds(25)
def test_a_drill_changes_no_object_while_its_original_is_down(system):
    original = Site(system, 3)
    original.start(1, 2, 3)
    for topic in ("deleted", "expired"):
        original.create(topic)
    copy = original.snapshot()
    original.stop(1, 2, 3, kills=True)
    before = original.objects()

    copy.start(1, 2, 3)
    assert copy.count("deleted") == 1
    copy.dmq("topic", "delete", "deleted")
    copy.dmq("config", "set", "--topic", "expired", "retention.ms=1", "--yes")
    wait_for("the copy's retention", lambda: copy.count("expired") == 0)
    copy.crash()
    # A purge and a sweep take two ticks.
    time.sleep(2)
    assert original.objects() == before
    assert copy.remedy(r"dmq cluster detach (\S+ ID)") == ["--cluster-id", "ID"]
    assert "store-fails" not in codes(system, copy.bootstrap)
    # A broker logs the refusal of another node's controller once after each start, and not at every tick.
    assert 1 <= sum(copy.log(node).count("INVALID_UPDATE_VERSION") for node in copy.founders) <= 12

    with following("bucket-superseded", copy) as step:
        copy.stop(1, 2, 3)
        for node in copy.founders:
            step("detach", FILE=settings_file(copy, node), ID="drill")
        copy.start(1, 2, 3)
    copy.await_health()
    original.start(1, 2, 3)
    original.upload("expired", 2)
    assert (original.count("deleted"), original.count("expired")) == (1, 2)
    original.await_health()


@pytest.mark.seconds(25)
def test_a_copy_reclaims_the_bucket_only_once_its_original_has_ended(system):
    # A longer interval gives a busy machine more time for the next heartbeat.
    original = Site(system, 1, {"dmq.remote.describe.interval.ms": 1000})
    original.start(1)
    original.create("events")
    copy = original.snapshot()
    # The copy does not find its original at the new address, and the move raises no alarm.
    original.stop(1, kills=True)
    original.addresses[1] = original.addresses[2]
    original.start(1)
    # Refused operations are not tried again at once.
    copy.settings["remote.log.manager.task.interval.ms"] = 4000
    copy.start(1)
    assert "still runs" in copy.reclaim(status=1)
    original.upload("events", 2)
    assert "later state" not in original.log(1)

    original.stop(1, kills=True)
    with following("bucket-superseded", copy) as step:
        step("--reclaim", is_advised=True, URL=f"file://{copy.bucket}")
        assert not {CODE, "store-fails"} & codes(system, copy.bootstrap)
    copy.upload("events", 3)
    assert copy.count("events") == 3
    copy.await_health()


@pytest.mark.seconds(15)
@pytest.mark.parametrize("later", ["later", "earlier"])
def test_a_reclaim_needs_no_topic_in_common(system, later):
    original = Site(system, 1)
    original.start(1)
    original.create("earlier")
    copy = original.snapshot()
    original.dmq("topic", "delete", "earlier")
    original.create(later)
    original.stop(1)
    copy.start(1)
    archive = ("--archive", next(copy.bucket.glob("clusters/*")).name)
    if later == "earlier":
        assert "delete it, and run this command again" in copy.reclaim(*archive, status=1)
    copy.dmq("topic", "delete", "earlier")
    copy.reclaim(*archive)
    copy.upload(later, 2)
    assert CODE not in codes(system, copy.bootstrap)


@pytest.mark.seconds(20)
def test_metadata_without_a_token_take_the_bucket_only_if_nobody_renews_it(system):
    settings = {"dmq.remote.describe.interval.ms": 1500}
    original, copy = Site(system, 1, settings), Site(system, 1, settings)
    # Without a tick it commits no token, like release 0.5.0.
    original.launch(1, {"remote.log.manager.task.interval.ms": 1 << 40})
    wait_for("the start", lambda: original.is_ready(1))
    original.create("events", uploads=False)
    wait_for("the manifest", original.has_object)
    copy_volume(original, 1, copy.data(1))
    original.stop(1)
    original.addresses[1] = original.addresses[2]
    original.start(1)
    original.await_tokens()

    copy.start(1)
    wait_for("a verdict", lambda: "later state" in original.log(1) + copy.log(1))
    assert "later state" not in original.log(1)
    original.stop(1)
    copy.crash()
    copy.upload("events", 1)
    copy.await_tokens()
    copy.await_health()


@pytest.mark.seconds(10)
@pytest.mark.parametrize("fault", ["damaged", "unmounted"])
def test_a_copy_stays_out_when_the_token_cannot_be_read(system, fault):
    original = Site(system, 1)
    original.start(1)
    original.create("events")
    copy = original.snapshot()
    original.stop(1)
    copy.start(1)
    finding(system, copy.bootstrap, CODE)
    copy.dmq("topic", "delete", "events")
    if fault == "damaged":
        next(copy.bucket.glob("clusters/*/owner")).write_bytes(b"damage")
    else:
        copy.bucket.rename(system.folder / "mounted")
        copy.bucket.mkdir()
    before = copy.objects()
    time.sleep(1)
    assert CODE in codes(system, copy.bootstrap)
    assert copy.objects() == before


@pytest.mark.seconds(10)
def test_a_start_with_a_damaged_token_waits_for_its_removal(system, mock_store):
    def hide_missing(request):
        key = request.path.split("/", 2)[-1]
        is_missing = request.method == "GET" and key.endswith("/owner") and key not in mock_store.objects
        return error(403, "AccessDenied") if is_missing else None

    mock_store.intercept = hide_missing
    site = Site(system, 1, QUICK_TIERING | {"dmq.remote.storage.endpoint": mock_store.url})
    site.start(1)
    site.create("events")
    (key,) = wait_for("a token", lambda: [key for key in mock_store.keys() if key.endswith("/owner")])
    site.stop(1)
    mock_store.objects[key].body = b"damage"
    site.start(1)
    named = wait_for("the remedy", lambda: re.search(r"delete (clusters/\w+/owner)", site.health()))
    del mock_store.objects[f"main/{named[1]}"]
    site.upload("events", 2)
    site.await_health()


def fail_reads(store, keys):
    store.intercept = lambda asked: (
        asked.method == "GET" and asked.path.endswith(tuple(keys)) and error(500, "InternalError")
    )


@pytest.mark.seconds(8)
def test_an_older_disk_does_not_replace_a_description_that_it_cannot_read(system, mock_store):
    def keys(part):
        return [key for key in mock_store.keys("main/clusters/") if part in key]

    def is_described(topic):
        return any(topic in found.body for key in keys("/topics/") if (found := mock_store.objects.get(key)))

    settings = QUICK_TIERING | {"dmq.remote.storage.endpoint": mock_store.url}
    original, copy = Site(system, 1, settings), Site(system, 1, settings)
    original.start(1)
    original.create("events")
    copy_volume(original, 1, copy.data(1))
    original.create("later")
    wait_for("the description", lambda: is_described(b"later"))
    original.stop(1)
    del mock_store.objects[keys("/owner")[0]]
    fail_reads(mock_store, keys("/topics/"))
    copy.start(1)
    # Its metadata log passes the offset of that description.
    for number in range(3):
        copy.dmq("topic", "create", f"plain-{number}", "--partitions", 30)
    wait_for("a verdict", lambda: not is_described(b"later") or "stays unreadable" in copy.health())
    assert is_described(b"later")


@pytest.mark.seconds(6)
def test_a_manifest_that_cannot_be_read_stays_until_an_operator_deletes_it(system, mock_store):
    site = Site(system, 1, QUICK_TIERING | {"dmq.remote.storage.endpoint": mock_store.url})
    site.start(1)
    site.create("events")
    site.stop(1)
    key = mock_store.keys("main/manifests/")[-1]
    fail_reads(mock_store, [key])
    site.start(1)
    subprocess.run([system.dmq, "produce", "events", "-b", site.bootstrap], input=b"x\n", check=True)
    remedy = f"delete {key.removeprefix('main/')}"
    wait_for("a verdict", lambda: key not in mock_store.objects or remedy in site.health())
    assert mock_store.objects.pop(key, None)
    mock_store.intercept = lambda _: None
    site.upload("events", 3)
    site.await_health()
