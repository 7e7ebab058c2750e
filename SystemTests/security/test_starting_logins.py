"""A node that has not read the metadata yet does not tell clients that their passwords are wrong."""

import base64
import shutil
import struct
import urllib.error
import urllib.request

import pytest

from clusters import Cluster
from health_reports import finding
from rest_client import basic
from scripts.frames import choose_mechanism, connect, send_token
from scripts.ports import free_port
from scripts.waiting import eventually


@pytest.mark.seconds(12)
@pytest.mark.parametrize("roles", ["broker,controller", "controller"])
def test_clients_try_again_at_a_node_with_an_empty_disk(system, roles):
    clients = f"127.0.0.1:{free_port()}"
    protocols = "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT"
    cluster = Cluster(system, {"listener.security.protocol.map": protocols})
    password = system.new_path("password")
    password.write_text("secret")
    cluster.dmq("user", "add", "alice", "--password-file", password)
    cluster.stop(1, 2, 3, kills=True)
    shutil.rmtree(cluster.data(2))
    own = {"listeners": f"PLAINTEXT://{cluster.addresses[2]},CLIENTS://{clients}", "process.roles": roles}
    cluster.launch(
        2, own | ({"controller.listener.names": "PLAINTEXT,CLIENTS"} if roles == "controller" else {})
    )
    finding(system, cluster.addresses[2], "quorum-awaited")

    def ask(secret, seconds):
        login = ["-X", "sasl.username=alice", "-X", f"sasl.password={secret}"]
        return system.run(system.dmq, "cluster", "quorum", "-b", clients, *login, "--timeout", f"{seconds}s")

    def is_put_off(finished, words):
        """A short time-out can end before the node has answered. No answer may blame the password."""
        assert "invalid credentials" not in finished.output
        return words in finished.output

    eventually(lambda: is_put_off(ask("secret", 1), "the node is starting, and does not know this user"))
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(urllib.request.Request(f"http://{clients}/metrics", headers=basic("alice")))
    assert refusal.value.code == 503
    kcat = ["kcat", "-L", "-b", clients, "-m", 2, "-X", "security.protocol=SASL_PLAINTEXT"]
    kcat += ["-X", "sasl.mechanism=SCRAM-SHA-256", "-X", "sasl.username=alice", "-X", "sasl.password=secret"]
    eventually(lambda: is_put_off(system.run(*kcat), "Disconnected"))

    with connect(clients) as early:
        choose_mechanism(early, "SCRAM-SHA-256")
        nonce = send_token(early, b"n,,n=alice,r=nonce").partition(b"r=")[2].partition(b",")[0]
        assert nonce.startswith(b"nonce")
        cluster.start(1, 3)
        assert ask("secret", 60).status == 0
        # This login has got the salt of a decoy, so no proof can be right. It ends without an error code.
        with pytest.raises((struct.error, ConnectionError)):
            send_token(early, b"c=biws,r=" + nonce + b",p=" + base64.b64encode(bytes(32)))
    assert "invalid credentials" in ask("wrong", 60).output
