"""Requests to a bucket: credentials, retries, deadlines and messages, mostly through `dmq bucket check`."""

import json
import ssl
import time
import urllib.parse
from pathlib import Path

import pytest

from object_stores import (
    BUCKET,
    KEY_ID,
    SECRET,
    MockStore,
    Response,
    S3Server,
    check,
    error,
    iso_time,
    key_id,
)
from scripts.ports import free_port

pytestmark = pytest.mark.usefixtures("mock_store")


def test_requests_share_one_connection_and_leave_nothing(system, mock_store):
    check(system)
    methods = [request.method for request in mock_store.requests]
    assert methods == ["PUT", "GET", "GET", "DELETE", "GET", "GET"]
    assert len({request.client_port for request in mock_store.requests}) == 1
    assert not mock_store.objects


def test_settings_precede_the_environment_and_profiles_and_no_service_is_a_fallback(
    system, mock_store, monkeypatch
):
    def used(*settings):
        check(system, *settings)
        return key_id(mock_store.requests[-1])

    file = system.folder / ".aws/credentials"
    file.parent.mkdir()
    section = "[{0}]\r\n# aws_access_key_id=old\naws_access_key_id = {0}\r\naws_secret_access_key=s=\n"
    file.write_text(section.format("default") + section.format("other"))
    assert used("access.key.id=set", f"secret.access.key={SECRET}") == "set"
    assert used() == KEY_ID
    assert used("credentials=profile", "profile=other") == "other"
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    assert used() == "default"

    monkeypatch.setenv("AWS_ROLE_ARN", "role")
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(file.rename(system.new_path("token"))))
    mock_store.requests.clear()
    assert "no credentials" in check(system, status=1)
    assert not mock_store.requests


@pytest.mark.parametrize("source", ["web-identity", "instance", "container"])
def test_temporary_credentials_are_renewed_when_they_expire_or_are_refused(system, mock_store, source):
    token = system.new_path("token")
    token.write_text("token+0\n")
    used, issued = [], []

    def issue(token_field):
        issued.append(f"key-{len(issued) + 1}")
        token.write_text(f"token+{len(issued)}\n")
        expiry = iso_time(time.time() + (0 if len(issued) == 1 else 3600))
        return {
            "AccessKeyId": issued[-1],
            "SecretAccessKey": SECRET,
            token_field: issued[-1],
            "Expiration": expiry,
        }

    def answer(request):
        if request.path.startswith(f"/{BUCKET}"):
            used.append(key_id(request))
            assert request.headers["x-amz-security-token"] == used[-1]
            return error(400, "ExpiredToken") if used[-1] == "key-2" else None
        if source == "web-identity":
            form = dict(urllib.parse.parse_qsl(request.body.decode()))
            assert (form["RoleArn"], form["WebIdentityToken"]) == ("arn:role/a", f"token+{len(issued)}")
            text = "".join(f"<{name}>{value}</{name}>" for name, value in issue("SessionToken").items())
            for name in ["Credentials", form["Action"] + "Result", form["Action"] + "Response"]:
                text = f"<{name}>{text}</{name}>"
            return Response(body=text.encode())
        if source == "container":
            assert request.headers["authorization"] == f"token+{len(issued)}"
        elif (request.method, request.path) == ("PUT", "/latest/api/token"):
            assert int(request.headers["x-aws-ec2-metadata-token-ttl-seconds"]) > 0
            return Response(body=b"session")
        else:
            assert request.headers["x-aws-ec2-metadata-token"] == "session"
            role = request.path.removeprefix("/latest/meta-data/iam/security-credentials/")
            if role != "broker":
                return error(404, "") if role else Response(body=b"broker\n")
        return Response(body=json.dumps(issue("Token")).encode())

    mock_store.intercept = answer
    settings = [
        f"credentials={source}",
        f"credentials.endpoint={mock_store.url}",
        f"credentials.file={token}",
    ]
    check(system, *settings, "role.arn=arn:role/a")
    assert used == ["key-1", "key-2", *["key-3"] * 5]
    mock_store.intercept = lambda _: error(403, "AccessDenied")
    assert f"no credentials from {mock_store.url}" in check(system, *settings, "role.arn=r", status=1)


def test_passing_failures_are_retried(system, mock_store):
    cut = Response(206, b"ch", {"Content-Length": "6", "Connection": "close"})
    answers = [error(503, "SlowDown"), error(200, "InternalError"), Response(), None]
    answers += [
        cut,
        Response(206, b"dmq ch", {"Content-Range": "bytes 0-5/38"}),
        Response(206, b"x" * 7),
        None,
    ]
    answers += [Response(body=b"<ListBucketResult>"), Response(body=b"<a>" * 50_000 + b"</a>" * 50_000), None]
    answers += [error(200, "InternalError"), error(404, "NoSuchKey"), Response(body=b"<ListBucketResult/>")]
    # The bucket's rules.
    answers += [None]
    mock_store.intercept = lambda _: answers.pop(0)
    check(system)
    assert not answers


def test_retries_and_waiting_are_bounded(system, mock_store):
    mock_store.intercept = lambda _: error(500, "InternalError")
    assert "status 500, InternalError" in check(system, "retries=2", status=1)
    assert len(mock_store.requests) == 3
    mock_store.intercept = lambda _: Response(headers={"Content-Length": "1"})
    assert "timed out after 100 ms" in check(system, "retries=0", "timeout.ms=100", status=1)


def test_refusals_name_their_remedy_and_are_not_retried(system, mock_store):
    for remedy, response in {
        f"create the bucket {BUCKET}": error(404, "NoSuchBucket"),
        "allow s3:PutObject": error(403, "AccessDenied"),
        "secret access key from the environment is wrong": error(403, "SignatureDoesNotMatch"),
        "clock": error(403, "RequestTimeTooSkewed"),
        "region=eu-west-1": Response(301, headers={"x-amz-bucket-region": "eu-west-1"}),
        "is an S3 server": Response(404, b"<html>"),
    }.items():
        mock_store.requests.clear()
        mock_store.intercept = lambda _, response=response: response
        assert remedy in check(system, status=1)
        assert len(mock_store.requests) == 1


def test_a_directory_bucket_is_named_whether_it_refuses_or_not(system, mock_store):
    name = "logs--euw1-az1--x-s3"
    assert "S3 Express" in check(system, url=f"s3://{name}", status=1)
    mock_store.bucket = name
    assert "S3 Express" in check(system, url=f"s3://{name}")


def test_the_certificate_of_the_server_is_verified(system):
    folder = system.new_path("tls")
    assert system.run(system.dmq, "tls", "make-test-certificates", folder, "--host", "127.0.0.1").status == 0
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "node.pem")
    with MockStore() as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        endpoint = f"endpoint=https://127.0.0.1:{server.server_port}"
        assert "certificate" in check(system, endpoint, status=1)
        check(system, endpoint, f"ca.location={folder}/ca.pem")
        # The same server as the agent of another store's credentials.
        agent = [f"endpoint=https://localhost:{server.server_port}", "credentials=container"]
        agent.append(f"credentials.{endpoint}")
        assert "certificate" in check(system, *agent, f"ca.location={folder}/ca.pem", status=1)
        server.shutdown()


def test_a_broker_checks_its_bucket_and_loads_libraries_only_for_one(system):
    log = system.new_path("broker.log")
    assert system.start_broker({"dmq.remote.storage.url": "s3://missing"}, log=log).wait(120) != 0
    assert "create the bucket missing" in log.read_text()
    for settings in [{}, {"dmq.remote.storage.url": f"s3://{BUCKET}"}]:
        libraries = Path(f"/proc/{system.broker(settings).process.pid}/maps").read_text()
        assert ("libcurl" in libraries) == ("libexpat" in libraries) == bool(settings)


@pytest.mark.release
def test_minio_accepts_the_signatures_and_refuses_wrong_keys(system):
    endpoint = f"endpoint={S3Server(system, 'minio', free_port()).url}"
    for checksum in ["md5", "crc32c"]:
        check(system, endpoint, f"checksum={checksum}")
    assert "is wrong" in check(system, endpoint, f"access.key.id={KEY_ID}", "secret.access.key=x", status=1)
    assert "does not know" in check(system, endpoint, "access.key.id=other", "secret.access.key=x", status=1)
    assert "create the bucket" in check(system, endpoint, url="s3://missing", status=1)
