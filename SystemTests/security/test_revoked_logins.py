"""Connections end when the password or delegation token with which they logged in is changed or removed."""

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
        for user in ("removed", "changed", "kept"):
            run(f"user add {user} --mechanism SCRAM-SHA-256", b"secret")
            peers[user] = stack.enter_context(connect(secured))
            log_in(peers[user], user, "secret")
        for name, owner in {"orphaned": "removed", "expired": "kept", "valid": "kept"}.items():
            tokens[name] = json.loads(run_as(owner, "token create --json"))
            peers[name] = stack.enter_context(connect(secured))
            log_in(peers[name], tokens[name]["id"], tokens[name]["secret"], ",tokenauth=true")

        run("user remove removed")
        run("user set-password changed", b"other")
        run_as("kept", f"token expire {tokens['expired']['id']}")
        assert tokens["orphaned"]["id"] not in run_as("kept", "token list")
        ended = ["removed", "changed", "orphaned", "expired"]
        wait_for("the end of the connections", lambda: not any(is_served(peers[name]) for name in ended))
        assert is_served(peers["kept"]) and is_served(peers["valid"])
