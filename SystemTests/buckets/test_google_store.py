"""Google Cloud Storage: its credentials, its limits, and what `dmq bucket check` says of a bucket."""

import base64
import json
import time

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from cloud_stores import is_upload
from google_store import google_error
from health_reports import finding, wait_until_gone
from mirror_sites import Site
from object_stores import SECRET, Response
from racks import OBJECTS, THROUGH_BUCKET, RackCluster
from scripts.waiting import wait_for
from token_service import GOOGLE_METADATA, form, json_response

CLOUD = "google"
FROM_FILE = ["credentials=auto", "credentials.endpoint="]
RULE = "add a lifecycle rule"
VERSIONING = {"versioning": {"enabled": True}}


def saved(system, fields):
    """As an editor on Windows saves it."""
    path = system.new_path("credentials.json")
    path.write_bytes(("\ufeff" + json.dumps(fields, indent=2) + "\n").replace("\n", "\r\n").encode())
    return path


def lifecycle(condition, action="Delete"):
    return VERSIONING | {"lifecycle": {"rule": [{"action": {"type": action}, "condition": condition}]}}


def only_rule(condition, **action):
    return {"lifecycle": {"rule": [{"action": action or {"type": "Delete"}, "condition": condition}]}}


def test_a_service_account_signs_its_assertion(system, cloud, monkeypatch):
    key = rsa.generate_private_key(65537, 2048)
    pem = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    ).decode()
    fields = {"type": "service_account", "private_key": pem, "private_key_id": "k1", "client_email": "a@b"}
    fields |= {"token_uri": f"{cloud.tokens.url}/token", "universe_domain": "googleapis.com"}
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", str(saved(system, fields)))
    cloud.check(*FROM_FILE)
    (request,) = cloud.tokens.requests
    assert (request.path, form(request)["grant_type"]) == (
        "/token",
        "urn:ietf:params:oauth:grant-type:jwt-bearer",
    )
    assertion = form(request)["assertion"]
    header, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in assertion.split("."))
    key.public_key().verify(
        signature, assertion.rpartition(".")[0].encode(), padding.PKCS1v15(), hashes.SHA256()
    )
    assert json.loads(header) == {"alg": "RS256", "typ": "JWT", "kid": "k1"}
    claims = json.loads(claims)
    assert (claims["iss"], claims["aud"]) == ("a@b", "https://oauth2.googleapis.com/token")
    assert claims["scope"].endswith("/auth/devstorage.read_write")
    assert claims["exp"] - 3600 == claims["iat"] == pytest.approx(time.time(), abs=120)

    cloud.tokens.intercept = lambda _: json_response(
        {"error": "invalid_grant", "error_description": SECRET}, 400
    )
    assert "invalid_grant; check that the key" in cloud.check("credentials=auto", status=1)
    assert cloud.tokens.requests[-1].path == "/"
    for words, change in {
        "is no RSA key": {"private_key": SECRET},
        "lacks the field client_email": {"client_email": ""},
        "has the universe_domain example.test": {"universe_domain": "example.test"},
        "has the type authorized_user": {"type": "authorized_user"},
    }.items():
        assert words in cloud.check(
            *FROM_FILE, f"credentials.file={saved(system, fields | change)}", status=1
        )
    assert "is not JSON" in cloud.check(*FROM_FILE, f"credentials.file={__file__}", status=1)


@pytest.mark.parametrize("impersonates", [False, True])
def test_federation_reads_its_token_anew(system, cloud, impersonates):
    def write(text):
        token.write_text(json.dumps({"id_token": text}) if impersonates else f"{text}\n")

    token = system.new_path("token")
    fields = {"type": "external_account", "audience": "//iam/pool", "token_url": f"{cloud.tokens.url}/sts"}
    fields |= {"subject_token_type": "urn:jwt", "credential_source": {"file": str(token)}}
    if impersonates:
        fields["credential_source"]["format"] = {"type": "json", "subject_token_field_name": "id_token"}
        fields["service_account_impersonation_url"] = f"{cloud.tokens.url}/v1/a@b:generateAccessToken"
    write("first+")
    cloud.server.intercept = lambda _: write("second+")
    cloud.tokens.lifetime_seconds = 0
    cloud.check(*FROM_FILE, f"credentials.file={saved(system, fields)}")
    exchanges = [form(request) for request in cloud.tokens.requests if request.path == "/sts"]
    assert [one["subject_token"] for one in exchanges[:2]] == ["first+", "second+"]
    assert exchanges[0] == {
        "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange",
        "audience": "//iam/pool",
        "scope": "https://www.googleapis.com/auth/cloud-platform",
        "requested_token_type": "urn:ietf:params:oauth:token-type:access_token",
        "subject_token_type": "urn:jwt",
        "subject_token": "first+",
    }
    if impersonates:
        second = cloud.tokens.requests[1]
        assert cloud.tokens.accepts(second) and json.loads(second.body)["scope"]
        assert second.headers["authorization"] != cloud.server.requests[0].headers["authorization"]


def test_only_a_setting_leads_to_the_metadata_service(system, cloud):
    assert "workload-identity on GKE" in cloud.check(*FROM_FILE, status=1)
    fields = {"type": "external_account", "credential_source": {"url": cloud.tokens.url}}
    assert "only from a file" in cloud.check(
        *FROM_FILE, f"credentials.file={saved(system, fields)}", status=1
    )
    assert not cloud.tokens.requests
    # More failures than the retries of other errors, as in a pod's first seconds.
    cloud.tokens.intercept = lambda _: len(cloud.tokens.requests) <= 2 and Response(503)
    cloud.check("credentials=instance", "credentials.endpoint=", "retries=1")
    assert [request.path for request in cloud.tokens.requests] == [GOOGLE_METADATA] * 3


def test_a_second_change_of_an_object_waits_for_its_second(cloud):
    cloud.server.limits_changes = True
    cloud.check()
    assert [request.method for request in cloud.server.requests].count("DELETE") <= 2


def test_refusals_name_their_remedy_and_are_not_retried(cloud):
    for remedy, response in {
        "grant roles/storage.objectUser": google_error(403, "forbidden"),
        "access scope": google_error(403, "forbidden", "Provided scope(s) are not authorized"),
        "without a retention policy": google_error(403, "retentionPolicyNotMet"),
        "retention policy and holds": google_error(403, "forbidden", "'o' is under active Temporary hold"),
        "403, accountDisabled\n": google_error(403, "accountDisabled"),
        "serves the JSON API": Response(400, b"<Error/>"),
    }.items():
        cloud.server.requests.clear()
        cloud.server.intercept = lambda _, response=response: response
        assert remedy in cloud.check(status=1)
        assert len(cloud.server.requests) == 1
    assert "only for s3://" in cloud.check("encryption=AES256", status=1)


def test_a_check_names_what_costs_money(cloud):
    for settings, words in [
        ({"softDeletePolicy": {"retentionDurationSeconds": "604800"}}, "billed for 7 days"),
        ({"softDeletePolicy": {"retentionDurationSeconds": "0"}}, None),
        ({"hierarchicalNamespace": {"enabled": True}}, "has a hierarchical namespace"),
        (None, "allow storage.buckets.get"),
        (only_rule({"age": 30}), "deletes current objects"),
        (
            only_rule({"age": 30, "isLive": True, "matchesPrefix": ["main/records"]}),
            "deletes current objects",
        ),
        (only_rule({"age": 30, "matchesPrefix": ["other"]}), None),
        (only_rule({"daysSinceCustomTime": 1}), None),
        (only_rule({"age": 1}, type="AbortIncompleteMultipartUpload"), None),
        (only_rule({"age": 1}, type="SetStorageClass", storageClass="COLDLINE"), "at least 90 days"),
        ({"storageClass": "ARCHIVE"}, "at least 365 days"),
        ({"storageClass": "STANDARD"}, None),
        (VERSIONING, RULE),
        (lifecycle({"isLive": False, "age": 1}), None),
        (lifecycle({"daysSinceNoncurrentTime": 1, "matchesPrefix": ["x", "ma"]}), None),
        (lifecycle({"daysSinceNoncurrentTime": 1, "matchesPrefix": ["main/segments/"]}), RULE),
        (lifecycle({"isLive": False, "numNewerVersions": 2}), RULE),
        (lifecycle({"isLive": False}, "SetStorageClass"), RULE),
    ]:
        cloud.server.settings = settings
        _, *warnings = cloud.check(prefix="main").splitlines()
        assert [words in line for line in warnings] == ([True] if words else []), settings


@pytest.mark.seconds(4)
def test_health_asks_for_a_rule_until_it_is_there(system, cloud):
    cloud.server.settings = VERSIONING
    site = Site(system, cloud.tiering)
    assert cloud.url() in str(finding(system, site.address, "bucket-keeps-versions"))
    cloud.server.settings = lifecycle({"isLive": False})
    wait_until_gone(system, site.address, "bucket-keeps-versions")


@pytest.mark.seconds(8)
def test_replication_leaves_no_versions_and_writes_no_name_twice(system, cloud):
    store = cloud.server
    store.PAGE_LENGTH = 100
    quick = {"dmq.replica.bucket.retention.ms": 1000, "dmq.replica.bucket.url": cloud.url()}
    cluster = RackCluster(system, cloud.settings | quick)
    cluster.create("events", THROUGH_BUCKET)
    with cluster.writer("events"):
        cluster.wait_for_downloads()
        wait_for("an object of broker 3", lambda: any("-3-" in key for key in store.keys(OBJECTS)))
        cluster.stop(3, kills=True)
    wait_for("the removal", lambda: not store.keys(OBJECTS))
    names = [request.query["name"] for request in store.requests if is_upload(request)]
    assert not store.kept and len(names) == len(set(names))
