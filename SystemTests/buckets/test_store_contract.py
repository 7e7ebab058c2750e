"""What dmq needs of every store, against mocks of S3, Google Cloud Storage and Azure that misbehave."""

import itertools
import json

import pytest

from azure_store import KEY
from cloud_stores import is_listing, is_upload
from mirror_sites import Site
from object_stores import SECRET, Response, StoredObject
from scripts.waiting import eventually

for_each_store = pytest.mark.parametrize("cloud", ["s3", "google", "azure"], indirect=True)

PAGE = b"<html>Not Found</html>"


def local_start(site):
    tiers = json.loads(site.dmq("topic describe t --offsets --json"))["tiers"]
    return tiers and tiers[0]["localStartOffset"]


@for_each_store
def test_a_check_uses_one_token_and_connection_and_keeps_the_prefix_as_it_is(cloud):
    stored = []
    cloud.server.intercept = lambda _: stored.extend(cloud.server.objects)
    assert cloud.check().endswith("deleting work\n")
    assert stored[0].startswith("a b+c=é&<%41>?#/checks/")
    assert not cloud.server.objects
    assert len({request.client_port for request in cloud.server.requests}) == len(cloud.tokens.requests) == 1


@for_each_store
def test_damaged_uploads_and_answers_of_other_servers_do_not_count(cloud):
    cloud.server.intercept = lambda _: Response(200, b"{}")
    assert "put " in cloud.check("retries=0", status=1)
    for body in [PAGE, b"{}", b""]:
        cloud.server.intercept = lambda asked, body=body: is_listing(asked) and Response(200, body)
        assert "not the next page" in cloud.check("retries=0", status=1)
    cloud.server.intercept = lambda asked: asked.method == "DELETE" and Response(404, PAGE)
    assert "status 404" in cloud.check("retries=0", status=1)
    cloud.server.intercept = lambda asked: asked.method == "DELETE" and Response(200, PAGE)
    assert "which was just deleted" in cloud.check("retries=0", status=1)

    def damage_first(asked):
        if is_upload(asked) and not damaged:
            damaged.append(asked)
            asked.body = asked.body.replace(b"dmq checks", b"dmq chucks")

    # The mock of S3 verifies nothing; MinIO does in test_object_store.py.
    if cloud.scheme != "s3":
        damaged, cloud.server.intercept = [], damage_first
        cloud.server.requests.clear()
        cloud.check()
        assert len(list(filter(is_upload, cloud.server.requests))) == 2


@for_each_store
def test_a_refused_token_is_renewed_unless_its_service_refuses_too(cloud):
    def expire_once(asked):
        if len(cloud.server.requests) == 2:
            cloud.tokens.expire()

    cloud.server.intercept = expire_once
    cloud.check()
    assert len(cloud.tokens.requests) == 2
    cloud.tokens.intercept = lambda _: Response(403)
    assert f"no credentials from {cloud.tokens.url}" in cloud.check(status=1)


@pytest.mark.parametrize("cloud", ["google", "azure"], indirect=True)
def test_a_secret_in_the_wrong_place_is_not_printed(system, cloud):
    connection = f"AccountName=account;AccountKey={KEY}"
    for content in (json.dumps({"private_key": SECRET}), connection):
        assert "is a key or a credential" in cloud.check(
            "credentials=auto", f"credentials.file={content}", status=1
        )
    mistyped = system.run(
        system.dmq, "bucket", "check", cloud.url(), *cloud.options.split(), f"--store=azure.account.key:{KEY}"
    )
    assert mistyped.status != 0 and KEY[:8] not in mistyped.output
    misplaced = system.run(system.dmq, "bucket", "check", cloud.url(), f"--store=credentials={connection}")
    assert "it must be auto" in misplaced.output and KEY[:8] not in misplaced.output
    if cloud.scheme == "az":
        assert "not in the store's URL" in cloud.check(prefix=connection, status=1)
        assert "is a key or a credential" in cloud.check(f"azure.account={connection}", status=1)
        both = [f"azure.account={KEY}", f"azure.connection.string={connection}"]
        assert "differs" in cloud.check("credentials=auto", *both, status=1)
        assert "not end with the container" in cloud.check(f"endpoint={cloud.server.url}/bucket", status=1)
    assert not cloud.server.requests


@pytest.mark.seconds(5)
@for_each_store
def test_backups_outlast_throttling_expired_tokens_and_empty_pages(system, cloud):
    store, url, numbers = cloud.server, cloud.url("daily"), itertools.count(1)

    def misbehave(asked):
        number = next(numbers)
        if number % 11 == 0:
            cloud.tokens.expire()
        return number % 7 == 0 and cloud.throttling

    # Azure drops a dot at the end of a part of a name.
    site, topic = Site(system), "dotted."
    site.create(topic)
    site.write("ab", topic)
    store.has_empty_pages = True
    foreign = "other/records/t/id/0.log/0-9"
    store.objects[foreign] = StoredObject(b"not dmq's")
    assert "has other objects" in site.dmq(f"backup {cloud.url('other')} {cloud.options}", 1)
    store.intercept = misbehave
    site.dmq(f"backup {url} {cloud.options}")
    store.intercept = lambda _: None
    site.write("c", topic)
    site.dmq(f"backup {url} --prune 0 {cloud.options}")
    keys = store.keys()

    # Neither answer may be taken for a backup without content, whose records would be removed.
    store.bucket = "renamed"
    assert "create the " in site.dmq(f"backup {url} --prune 0 {cloud.options}", 1)
    store.bucket = "bucket"
    store.intercept = lambda asked: asked.path.endswith("/content.json") and Response(404, PAGE)
    assert "status 404" in site.dmq(f"backup {url} --prune 0 {cloud.options} --store=retries=0", 1)
    assert store.keys() == keys and foreign in keys

    store.intercept = misbehave
    site.dmq(f"topic delete {topic}")
    site.dmq(f"restore {url} {cloud.options}")
    assert site.text(topic=topic) == "abc"
    store.intercept = lambda _: None
    store.objects["daily/content.json"].body += b" "
    assert "its checksum is wrong" in site.dmq(f"restore {url} --check {cloud.options} --store=retries=0", 1)


@pytest.mark.seconds(15)
@pytest.mark.parametrize(
    "cloud", [pytest.param("s3", marks=pytest.mark.release), "google", "azure"], indirect=True
)
def test_tiering_loses_and_deletes_nothing_while_the_store_misbehaves(system, cloud):
    store = cloud.server
    store.has_empty_pages = True
    site = Site(system, cloud.tiering | {"dmq.remote.sweep.interval.ms": 200})
    site.dmq("topic create t -c remote.storage.enable=true -c local.retention.ms=1")
    site.write("a")
    eventually(lambda: local_start(site) == 1)
    segments = store.keys("main/segments/")

    def keeps_on_disk(value):
        """Health shows only the oldest failure, so the requests tell that the broker has tried."""
        site.write(value)
        count = len(store.requests)
        eventually(lambda: len(store.requests) > count + 30)
        assert local_start(site) == 1

    # Uploads work, but the check before an eviction cannot.
    store.intercept = lambda asked: asked.method == "GET" and cloud.throttling
    keeps_on_disk("b")
    eventually(lambda: f"status {cloud.throttling.status}" in site.dmq("topic describe t"))
    store.bucket, store.intercept = "renamed", lambda _: None
    keeps_on_disk("c")
    cloud.tokens.intercept = lambda _: Response(503)
    cloud.tokens.expire()
    store.bucket = "bucket"
    keeps_on_disk("d")
    cloud.tokens.intercept = lambda _: None
    eventually(lambda: local_start(site) == 4)
    assert site.text() == "abcd"
    assert set(segments) < set(store.keys())
    cloud.expect_no_secret()


@pytest.mark.parametrize("cloud", ["azure"], indirect=True)
@pytest.mark.parametrize("status", [None, 500, 403])
def test_the_owners_token_is_not_overwritten_while_its_reads_fail(system, cloud, status):
    store = cloud.server
    site = Site(system, cloud.tiering | {"dmq.remote.storage.retries": 0})
    site.dmq("topic create t -c remote.storage.enable=true -c local.retention.ms=1")
    site.write("a")
    eventually(lambda: any(key.endswith("/owner") for key in store.keys()))
    methods = []

    def throttle(asked):
        if asked.path.endswith("/owner") and (methods or asked.method == "GET"):
            methods.append(asked.method)
            return asked.method == "GET" and (Response(status) if status else cloud.throttling)
        return None

    store.intercept = throttle
    eventually(lambda: len(methods) >= 3)
    assert set(methods) == {"GET"}
    assert "check of ownership" in site.dmq("topic describe t")
