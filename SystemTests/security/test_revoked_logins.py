"""Connections end when the user or delegation token with which they logged in is removed."""

import base64
import hashlib
import hmac
import json
import struct
from contextlib import ExitStack

import pytest

from commands import dmq
from scripts.frames import choose_mechanism, connect, request_on, send_token
from scripts.ports import free_port
from scripts.waiting import wait_for


def log_in(peer, user, password, extensions=""):
    """Logs in with SCRAM-SHA-256."""
    choose_mechanism(peer, "SCRAM-SHA-256")
    first = f"n={user},r=nonce{extensions}"
    answer = send_token(peer, f"n,,{first}".encode())
    challenge = answer[answer.index(b"r=nonce") :].decode()
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
    key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
    proof = base64.b64encode(bytes(one ^ other for one, other in zip(key, signature, strict=True)))
    assert send_token(peer, f"{final},p={proof.decode()}".encode())[:2] == b"\0\0"


def is_served(peer):
    try:
        return bool(request_on(peer, 18, 0, b""))
    except (struct.error, ConnectionError):
        return False


@pytest.mark.seconds(8)
def test_connections_end_with_their_credentials_and_others_stay(system):
    secured = f"127.0.0.1:{free_port()}"
    broker = system.broker(
        {
            "listeners": f"PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://{secured}",
            "delegation.token.secret.key": "key",
        }
    )

    def run(line, data=b""):
        return dmq(system, f"{line} -b {broker.address}", data)

    def run_as(user, line):
        return dmq(system, f"{line} -b {secured} -X sasl.username={user} -X sasl.password=secret")

    with ExitStack() as stack:
        peers, tokens = {}, {}
        for user in ("removed", "replaced", "changed", "kept"):
            run(f"user add {user} --mechanism SCRAM-SHA-256", b"secret")
            peers[user] = stack.enter_context(connect(secured))
            log_in(peers[user], user, "secret")
        for name, owner in {"orphaned": "removed", "expired": "kept", "valid": "kept"}.items():
            tokens[name] = json.loads(run_as(owner, "token create --json"))
            peers[name] = stack.enter_context(connect(secured))
            log_in(peers[name], tokens[name]["id"], tokens[name]["secret"], ",tokenauth=true")

        run("user set-password changed", b"other")
        run_as("kept", f"token expire {tokens['expired']['id']}")
        run("user remove removed")
        run("user remove replaced")
        run("user add replaced --mechanism SCRAM-SHA-256", b"other")
        assert tokens["orphaned"]["id"] not in run_as("kept", "token list")
        peers["new"] = stack.enter_context(connect(secured))
        log_in(peers["new"], "replaced", "other")
        ended = ["removed", "replaced", "orphaned", "expired"]
        wait_for("the end of the connections", lambda: not any(is_served(peers[name]) for name in ended))
        assert all(is_served(peers[name]) for name in ("kept", "changed", "valid", "new"))
