"""Azure Blob Storage: the mock and dmq against Microsoft's SDK, credentials, and `dmq bucket check`."""

import time
import urllib.parse
from datetime import UTC, datetime, timedelta

import pytest
from azure.core.exceptions import HttpResponseError
from azure.core.pipeline import PipelineContext, PipelineRequest
from azure.core.pipeline.transport import HttpRequest
from azure.storage.blob import ContainerClient, generate_container_sas
from azure.storage.blob._shared.authentication import SharedKeyCredentialPolicy

from azure_store import ACCOUNT, KEY, azure_error
from health_reports import gone, told
from mirror_sites import Site
from object_stores import BUCKET, SECRET, Response, check
from racks import OBJECTS, THROUGH_BUCKET, RackCluster
from scripts.waiting import eventually
from token_service import AZURE_METADATA, form, json_response

CLOUD = "azure"
WITH_KEY = ["credentials=auto", f"azure.account.key={KEY}"]
WRONG_KEY = "A" * 86 + "=="


def sas(permission="rwdl", hours=1):
    expiry = datetime.now(UTC) + timedelta(hours=hours)
    return generate_container_sas(ACCOUNT, BUCKET, KEY, permission=permission, expiry=expiry)


def client(cloud, credential=None, container=BUCKET):
    credential = credential or {"account_name": ACCOUNT, "account_key": KEY}
    return ContainerClient(cloud.server.url, container, credential, retry_total=0)


def code_of(call):
    with pytest.raises(HttpResponseError) as caught:
        call()
    return caught.value.error_code


@pytest.mark.parametrize("credential", [None, sas], ids=["key", "sas"])
def test_the_sdk_accepts_the_mock(cloud, credential):
    blobs = client(cloud, credential and credential())
    names = sorted(f"a b+é&<%41>/{number}" for number in range(7))
    for name in names:
        blobs.upload_blob(name, name.encode(), metadata={"crc32c": "x"}, validate_content=True)
    blobs.upload_blob("empty", b"")
    cloud.server.has_empty_pages = True
    listed = list(blobs.list_blobs("a b"))
    assert [(blob.name, blob.size) for blob in listed] == [(name, len(name.encode())) for name in names]
    assert listed[0].last_modified.timestamp() == pytest.approx(time.time(), abs=120)
    whole = blobs.download_blob(names[0])
    assert (whole.readall(), whole.properties.metadata) == (names[0].encode(), {"crc32c": "x"})
    assert blobs.download_blob(names[0], 2, 2).readall() == b"b+"
    assert blobs.download_blob("empty").readall() == b""
    assert code_of(lambda: blobs.download_blob(names[0], 99, 1)) == "InvalidRange"
    blobs.delete_blob(names[0])
    assert code_of(lambda: blobs.delete_blob(names[0])) == "BlobNotFound"
    assert code_of(lambda: client(cloud, container="other").delete_blob("a")) == "ContainerNotFound"
    stranger = client(cloud, {"account_name": ACCOUNT, "account_key": WRONG_KEY})
    assert code_of(lambda: stranger.delete_blob(names[1])) == "AuthenticationFailed"


def test_signatures_equal_those_of_the_sdk_which_reads_a_backup(system, cloud):
    cloud.access |= {"credentials": "auto", "azure.account.key": KEY}
    site = Site(system, cloud.tiering)
    site.create()
    site.write("abc")
    # The backup's lock is an empty blob, and each listing gets a marker.
    cloud.server.has_empty_pages = True
    site.dmq(f"backup {cloud.url('é+&')} {cloud.options}")
    cloud.check()
    described = site.dmq("config list --broker 1")
    assert "azure.account.key" in described and KEY not in described
    site.broker.stop()
    cloud.expect_no_secret()

    requests = list(cloud.server.requests)
    assert {request.method for request in requests} == {"PUT", "GET", "DELETE"}
    assert any(request.method == "PUT" and not request.body for request in requests)
    for sent in requests:
        headers = {name: text for name, text in sent.headers.items() if name != "authorization"}
        request = HttpRequest(sent.method, f"http://{headers['host']}{sent.target}", headers)
        SharedKeyCredentialPolicy(ACCOUNT, KEY).on_request(PipelineRequest(request, PipelineContext(None)))
        assert request.headers["Authorization"] == sent.headers["authorization"]
    assert b'"t"' in client(cloud).download_blob("é+&/content.json").readall()
    assert not cloud.tokens.requests


def test_secrets_are_taken_as_users_have_them(system, cloud, monkeypatch):
    token, endpoint = sas(), cloud.server.url
    for text in [
        token,
        f"?{token}",
        f'"{token}"',
        f"{endpoint}/{BUCKET}?{token}",
        urllib.parse.unquote(token),
    ]:
        cloud.check("credentials=auto", f"azure.sas.token={text}")
    file = system.new_path("secret")
    bare = ["credentials=auto", "endpoint=", "azure.account="]
    for text in [
        f"DefaultEndpointsProtocol=http;AccountName={ACCOUNT};AccountKey={KEY};BlobEndpoint={endpoint};",
        f"BlobEndpoint={endpoint}/;SharedAccessSignature={token}",
    ]:
        cloud.check(*bare, f"azure.connection.string={text}")
        file.write_bytes(f"\ufeff{text}\r\n".encode())
        cloud.check(*bare, f"credentials.file={file}")
    assert "no credentials for az://" in cloud.check("credentials=auto", status=1)
    monkeypatch.setenv("AZURE_STORAGE_KEY", KEY)
    assert "account's name" in cloud.check("credentials=auto", "azure.account=", status=1)
    monkeypatch.setenv("AZURE_STORAGE_ACCOUNT", ACCOUNT)
    cloud.check("credentials=environment", "azure.account=", f"azure.account.key={WRONG_KEY}")
    assert not cloud.tokens.requests


def test_a_refusal_stops_a_start_with_another_account(system, cloud):
    site = Site(system, cloud.tiering)
    site.broker.stop()
    cloud.server.bucket = "renamed"
    site.start()
    site.broker.stop()
    other = site.settings | {"dmq.remote.storage.azure.account": "other"}
    assert system.start_broker(other, site.data).wait(60) != 0


def test_a_file_is_read_again_when_its_secret_is_refused(system, cloud):
    file = system.new_path("secret")
    file.write_text(sas(hours=-1))
    cloud.server.intercept = lambda _: file.write_text(sas()) and None
    cloud.check("credentials=auto", f"credentials.file={file}")


def test_wrong_secrets_are_named_but_not_shown(system, cloud):
    for words, setting in {
        "check the account key from": f"azure.account.key={WRONG_KEY}",
        "has no account key in Base64": f"azure.account.key={SECRET}",
        "has expired": f"azure.sas.token={sas(hours=-1)}",
        "is not valid for this container": f"azure.sas.token={sas()}x",
        "sp=rwdl": f"azure.sas.token={sas('rwl')}",
    }.items():
        assert words in cloud.check("credentials=auto", setting, status=1)
    token = f"azure.sas.token={sas()}"
    assert "only one of" in cloud.check(*WITH_KEY, token, status=1)
    assert "a SAS belongs in" in cloud.check(prefix=f"main?{sas()}", status=1)
    assert "without a user and a query" in cloud.check(f"endpoint={cloud.server.url}?{sas()}", status=1)
    cloud.server.intercept = lambda _: Response(200, headers={"Content-Length": "1", "Connection": "close"})
    assert "put az://" in cloud.check("credentials=auto", token, "retries=0", status=1)
    assert "is not for s3://" in check(system, "credentials=managed-identity", status=1)


def test_workload_identity_reads_its_token_anew(system, cloud, monkeypatch):
    token = system.new_path("token")
    token.write_text("first+\n")
    for name, value in {"CLIENT_ID": "app", "TENANT_ID": "tenant", "FEDERATED_TOKEN_FILE": token}.items():
        monkeypatch.setenv(f"AZURE_{name}", str(value))
    assert "no credentials for az://" in cloud.check("credentials=auto", status=1)
    assert not cloud.tokens.requests
    cloud.server.intercept = lambda _: token.write_text("second+") and None
    cloud.tokens.lifetime_seconds = 0
    cloud.check("credentials=workload-identity", "credentials.endpoint=")
    first, second, *_ = cloud.tokens.requests
    assert (first.path, form(second)["client_assertion"]) == ("/tenant/oauth2/v2.0/token", "second+")
    assert form(first) == {
        "grant_type": "client_credentials",
        "client_id": "app",
        "scope": "https://storage.azure.com/.default",
        "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        "client_assertion": "first+",
    }
    refusal = {"error": "invalid_client", "error_description": SECRET, "error_codes": [700213]}
    cloud.tokens.intercept = lambda _: json_response(refusal, 401)
    assert "AADSTS700213; give the identity app" in cloud.check("credentials=workload-identity", status=1)


def test_a_managed_identity_outlasts_the_start_of_its_service(cloud):
    failures = [Response(404), Response(410)]
    cloud.tokens.intercept = lambda _: failures and failures.pop()
    cloud.check("azure.client.id=app", "credentials.endpoint=", "retries=1")
    request = cloud.tokens.requests[-1]
    query = {"api-version": "2018-02-01", "resource": "https://storage.azure.com", "client_id": "app"}
    assert (request.method, request.path, request.query) == ("GET", AZURE_METADATA, query)


def test_refusals_name_their_remedy_and_are_not_retried(cloud):
    for remedy, response in {
        "Storage Blob Data Contributor": azure_error(403, "AuthorizationPermissionMismatch"),
        "firewall": azure_error(403, "AuthorizationFailure"),
        "to an online tier": azure_error(409, "BlobArchived"),
        "delete the blob's snapshots": azure_error(409, "SnapshotsPresent"),
        "serves Azure Blob Storage": Response(404),
    }.items():
        cloud.server.requests.clear()
        cloud.server.intercept = lambda _, response=response: response
        assert remedy in cloud.check(status=1)
        assert len(cloud.server.requests) == 1
    assert "no part that ends with" in cloud.check(prefix="a./b", status=1)


def test_a_check_names_what_costs_money(cloud):
    cloud.server.has_empty_pages = True
    for flag, words in {
        "has_versioning": "has versioning",
        "has_soft_deletion": "has soft deletion",
        "is_hierarchical": "has a hierarchical namespace",
    }.items():
        setattr(cloud.server, flag, True)
        _, warning = cloud.check().splitlines()
        assert words in warning
        setattr(cloud.server, flag, False)
    cloud.server.has_versioning = cloud.server.has_soft_deletion = True
    assert "may have soft deletion" in cloud.check()


def test_directories_and_their_order_do_not_confuse_a_backup(system, cloud):
    cloud.server.is_hierarchical = True
    site, url = Site(system), f"{cloud.url()} {cloud.options}"
    for topic in ["t", "t-a"]:
        site.create(topic)
    for value in "ab":
        site.write(value)
        site.write(value * 2, "t-a")
        site.dmq(f"backup {url} --prune 0")
    target = Site(system)
    target.dmq(f"restore {url}")
    assert (target.text(), target.text(topic="t-a")) == ("ab", "aabb")


def test_blobs_that_mark_directories_are_ignored(system, cloud):
    def mark(name):
        client(cloud).upload_blob(name, b"", metadata={"Hdi_isfolder": "true"})

    site, url = Site(system), f"{cloud.url()} {cloud.options}"
    site.create()
    site.write("a")
    mark("main/empty")
    site.dmq(f"backup {url}")
    (piece,) = cloud.server.keys("main/records/")
    for place in [place for place, letter in enumerate(piece) if letter == "/"]:
        mark(piece[:place])
    listed = client(cloud).list_blobs("main/empty", include=["metadata"])
    assert [blob.metadata for blob in listed] == [{"hdi_isfolder": "true"}]
    site.write("b")
    site.dmq(f"backup {url}")
    assert "2 records" in site.dmq(f"backup verify {url}")


def test_a_connection_string_with_a_sas_of_another_account_is_refused(cloud, monkeypatch):
    text = f"BlobEndpoint={cloud.server.url};SharedAccessSignature={sas()}"
    monkeypatch.setenv("AZURE_STORAGE_CONNECTION_STRING", text)
    assert "differs" in cloud.check("credentials=auto", "endpoint=", "azure.account=production", status=1)
    assert not cloud.server.requests
    cloud.check("credentials=auto", "endpoint=")


@pytest.mark.release
@pytest.mark.seconds(6)
def test_versions_that_replication_may_not_remove_are_reported(system, cloud):
    cloud.server.has_versioning, cloud.server.permits_erasing = True, False
    quick = {"dmq.replica.bucket.retention.ms": 1000, "dmq.replica.bucket.url": cloud.url()}
    cluster = RackCluster(system, cloud.settings | quick)
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events"):
        told(cluster, "bucket-keeps-versions", "Storage Blob Data Owner")
        cloud.server.permits_erasing = True
        gone(cluster, "bucket-keeps-versions")


@pytest.mark.seconds(6)
def test_versions_whose_deletion_was_throttled_are_removed_later(system, cloud):
    store = cloud.server
    store.has_versioning, store.PAGE_LENGTH = True, 100
    store.intercept = lambda asked: "versionid" in asked.query and cloud.throttling
    quick = {"dmq.replica.bucket.retention.ms": 1000, "dmq.replica.bucket.url": cloud.url()}
    cluster = RackCluster(system, cloud.settings | quick | {"dmq.remote.storage.retries": 0})
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events"):
        eventually(lambda: len(store.versions) > len(store.objects) + 3)
    eventually(lambda: not store.keys(OBJECTS))
    told(cluster, "bucket-keeps-versions", "repeats the deletions")
    store.intercept = lambda _: None
    eventually(lambda: not store.versions)
