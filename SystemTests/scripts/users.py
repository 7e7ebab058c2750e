"""What users of a broker with authentication may expect: quotas of their own, passwords that can be changed under
load, delegation tokens, and an audit log in a topic.

    users.py --list                                     prints the names of the cases
    users.py CASE --program DMQ --directory DIRECTORY   runs one, with a broker of its own
"""

import argparse
import json
import os
import subprocess
import threading
import time

import confluent_kafka
from brokers import by_name, single_node
from waiting import PATIENCE_SECONDS, wait_for

TOPIC = "events"
PASSWORDS = {"admin": "root", "alice": "wonder", "bob": "builder"}
PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"


class Server:
    """A broker with the users above (PLAIN), and SCRAM."""

    def __init__(self, program, directory, settings):
        users = " ".join(f'user_{name}="{password}"' for name, password in PASSWORDS.items())
        login = f'{PLAIN_MODULE} username="admin" password="{PASSWORDS["admin"]}" {users};'
        self.directory = directory
        self.broker = single_node(program, directory)
        self.bootstrap = self.broker.bootstrap
        self.broker.settings = by_name([
            f"listeners=CLIENTS://{self.bootstrap}", "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=PLAIN",
            f"listener.name.clients.plain.sasl.jaas.config={login}", *settings,
        ])
        self.broker.cluster.start_all()

    def try_dmq(self, *arguments, user="admin", properties=None, text=None):
        """Runs a command of dmq and returns its status and output."""
        login = properties or [
            "sasl.mechanism=PLAIN", f"sasl.username={user}", f"sasl.password={PASSWORDS[user]}"]
        command = [*self.broker.program, *arguments, "-b", self.bootstrap, "--timeout", "60s"]
        for pair in login:
            command += ["-X", pair]
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        return done.returncode, done.stdout + done.stderr

    def dmq(self, *arguments, **options):
        status, output = self.try_dmq(*arguments, **options)
        assert status == 0, (arguments, output)
        return output

    def client(self, user, mechanism="PLAIN", password=None, **options):
        return {
            "bootstrap.servers": self.bootstrap, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism,
            "sasl.username": user, "sasl.password": password or PASSWORDS[user], **options}


def quotas(server):
    """Quotas hold for a user, for a client, and for both together."""
    server.dmq("quota", "set", "--user", "alice", "producer_byte_rate=10000")
    server.dmq("quota", "set", "--client", "importer", "producer_byte_rate=10000")
    server.dmq("quota", "set", "--user", "bob", "--client", "slow", "producer_byte_rate=10000")

    def is_throttled(user, client):
        events = []
        producer = confluent_kafka.Producer(
            server.client(user, throttle_cb=events.append, **{"client.id": client, "linger.ms": 0}))
        for _ in range(8):
            producer.produce(TOPIC, bytes(20_000))
            producer.flush(PATIENCE_SECONDS)
        # The last pause is told with the response, which the callback may get later.
        producer.poll(0.2)
        return any(event.throttle_time > 0 for event in events)

    found = {
        pair: is_throttled(*pair)
        for pair in [("alice", "x"), ("bob", "x"), ("bob", "slow"), ("bob", "importer"), ("admin", "slow")]}
    assert found == {
        ("alice", "x"): True, ("bob", "x"): False, ("bob", "slow"): True, ("bob", "importer"): True,
        ("admin", "slow"): False}, found


class Load(threading.Thread):
    """Writes records as one user until told to end."""

    def __init__(self, server, user, password):
        super().__init__(daemon=True)
        self.ending = threading.Event()
        self.errors, self.delivered = [], 0
        self.producer = confluent_kafka.Producer(
            server.client(user, "SCRAM-SHA-256", password, error_cb=self.errors.append))

    def note(self, error, _):
        if error:
            self.errors.append(error)
        self.delivered += 1

    def run(self):
        while not self.ending.is_set():
            self.producer.produce(TOPIC, b"hello", on_delivery=self.note)
            self.producer.poll(0.002)
        assert self.producer.flush(PATIENCE_SECONDS) == 0

    def wait(self, count):
        wait_for(f"{count} records", lambda: self.errors or self.delivered >= count)
        assert not self.errors, self.errors

    def finish(self):
        self.ending.set()
        self.join()
        assert not self.errors, self.errors


def passwords(server):
    """A password is changed while clients write with a second user. Sessions are renewed all the time."""
    def set_password(command, user, password):
        server.dmq("user", command, user, "--mechanism", "SCRAM-SHA-256", text=password) if command == "add" \
            else server.dmq("user", command, user, text=password)

    set_password("add", "app-1", "old")
    set_password("add", "app-2", "other")
    first = Load(server, "app-1", "old")
    first.start()
    first.wait(500)
    for round in range(3):
        second = Load(server, "app-2", "other")
        second.start()
        second.wait(500)
        first.finish()
        set_password("set-password", "app-1", f"new-{round}")
        first = Load(server, "app-1", f"new-{round}")
        first.start()
        # Long enough for two sessions.
        first.wait(500)
        time.sleep(2.5)
        second.finish()
    first.finish()


def delegation(server):
    """A program logs in with a token of a user, as this user, until the token ends."""
    token = json.loads(server.dmq("token", "create", "--renewer", "bob", "--json", user="alice"))
    assert token["owner"] == "User:alice"
    module = "org.apache.kafka.common.security.scram.ScramLoginModule required"
    login = [
        "sasl.mechanism=SCRAM-SHA-256",
        f'sasl.jaas.config={module} username="{token["id"]}" password="{token["secret"]}" tokenauth="true";']
    server.dmq("topic", "list", properties=login)
    status, output = server.try_dmq("token", "create", properties=login)
    assert status != 0 and "log in with a user" in output, output
    wrong = [login[0], login[1].replace(token["secret"], "x")]
    status, output = server.try_dmq("topic", "list", properties=wrong)
    assert status != 0 and "uthentication failed" in output, output
    assert token["id"] in server.dmq("token", "list", "alice", user="bob")
    server.dmq("token", "renew", token["id"], "--for", "1h", user="bob")
    # Without access control administrators see all tokens, but cannot end those of others.
    status, output = server.try_dmq("token", "expire", token["id"], user="admin")
    assert status != 0 and "owner" in output, output
    server.dmq("token", "expire", token["id"], user="alice")
    status, output = server.try_dmq("topic", "list", properties=login)
    assert status != 0 and "uthentication failed" in output, output


def audit(server):
    """Denied requests and changes by administrators are records of a topic."""
    status, output = server.try_dmq("topic", "create", "secret", user="alice")
    assert status != 0, output
    server.dmq("topic", "create", "made")

    def denials():
        status, output = server.try_dmq("consume", "audit", "--exit")
        lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
        denied = [line for line in lines if line["event"] == "access denied" and line["principal"] == "User:alice"]
        made = [line for line in lines if line["event"] == "changed" and line.get("resource") == "Topic:made"]
        return made and denied

    denied = wait_for("the records of the denial and of the change", denials, pause=0.2)
    assert denied[0]["node"] == 1, denied


CASES = {
    "quotas": (quotas, []), "passwords": (passwords, ["connections.max.reauth.ms=2000"]),
    "delegation": (delegation, ["delegation.token.secret.key=a secret of all nodes"]),
    "audit": (audit, [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
        "dmq.audit.topic=audit"]),
}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("case", nargs="?", choices=CASES)
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--program")
    parser.add_argument("--directory")
    arguments = parser.parse_args()
    if arguments.list:
        print("\n".join(CASES))
        return
    os.makedirs(arguments.directory, exist_ok=True)
    run, settings = CASES[arguments.case]
    server = Server(arguments.program, arguments.directory, settings)
    run(server)
    assert server.broker.stop() == 0


if __name__ == "__main__":
    main()
