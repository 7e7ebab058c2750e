"""Secrets stay out of messages, logs and responses, also when they are given in a wrong form or place."""

import json
import os
import re
import struct
import subprocess

import pytest

from clusters import http
from harness import AUTHORIZER, BROKER_SECONDS, ROOT, SECURED_NODES, listener, make_certificates, stores
from scripts.frames import choose_mechanism, connect, request, request_on, send_token, text_field
from scripts.ports import free_port
from scripts.waiting import eventually

# The manual's table is generated from the table of settings.
TABLE = (ROOT / "docs/reference/configuration.md").read_text()
LOGIN = "listener.name.clients.plain.sasl.jaas.config"
SETTINGS = [*re.findall(r"^\| `([a-z.]+)` \| \| password \|", TABLE, re.MULTILINE), LOGIN]
PROPERTIES = [
    "sasl.password",
    "sasl.jaas.config",
    "sasl.oauthbearer.client.secret",
    "ssl.key.password",
    "ssl.keystore.key",
    "ssl.key.pem",
]

WORD, OTHER, DOTTED = "qzxjvkw7", "wkvjxzq", "zqqjx.xjqqz"
KEY = "Zq8XjV3kWq7Zx9Jv+K2wQz5XjV1kWq0Zx4Jv/K6wQzXjVk=="
PEM = f"-----BEGIN PRIVATE KEY-----\n{KEY[:-2]}\n{KEY[:-2]}=\n{KEY[8:]}\n-----END PRIVATE KEY-----"
CONNECTION = f"AccountName=a;AccountKey={KEY}"
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
BAD_LOGINS = [
    f"{MODULE} user_a={WORD} {OTHER}==;",
    f"{MODULE} user_a={WORD} {OTHER};",
    f'{MODULE} user_a="{WORD}"{OTHER}=";',
    f"{MODULE} user_a={WORD};{OTHER}",
]
PARTS = {
    text[start : start + 5].lower() for text in (WORD, OTHER, DOTTED, KEY) for start in range(len(text) - 4)
}


def expect_no_secret(text, given=None):
    found = [part for part in PARTS if part in text.lower()]
    assert not found, f"{given} gives: {text}"


def run(system, *words, variables=None):
    """Returns the output, which must not have a part of a secret."""
    done = subprocess.run(
        [str(word) for word in (system.dmq, *words)],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        cwd=system.folder,
        env=os.environ | (variables or {}),
        timeout=BROKER_SECONDS,
        check=False,
    )
    output = (done.stdout + done.stderr).decode()
    assert done.returncode in (0, 1, 2), output
    expect_no_secret(output, (words, variables))
    return output


def check(system, *words, variables=None):
    return run(system, "server", "--check", "--data-dir", "data", *words, variables=variables)


def write(system, text):
    file = system.new_path("properties")
    file.write_text(text)
    return file


def harmless_lines(key):
    """Wrong lines of a file with which a program goes on."""
    lines = [f"{key}={PEM}", f"{key}=\n{WORD}", f"{key}=a\n{DOTTED}", f"{key}{WORD}", f"{key}{KEY}"]
    return "\n".join([*lines, f'{key}={MODULE}\n{OTHER}="{WORD}"\n{OTHER}="a";\n'])


def wrong_files(key, public):
    return [harmless_lines(key), f"{key}={WORD}\\user\n", f"{public}=a\\\n{key} = {WORD}\n"]


def wrong_pairs(key, public):
    """Words for the place of KEY=VALUE, as a shell has split them."""
    joined = [f"{key}:{WORD}", f"{key}:{KEY}", f"{key} {WORD}", f"{key}{WORD}=", f"{public}=a {key}={WORD}"]
    return [[text] for text in joined] + [[key, WORD], [f"{key}={WORD}", OTHER], [f"{key}=a", f"-{WORD}"]]


def variable(key):
    return "DMQ_" + key.upper().replace(".", "_")


def test_the_table_has_the_known_secrets():
    assert {"ssl.keystore.key", "dmq.otlp.headers", "delegation.token.secret.key"} < set(SETTINGS)


@pytest.mark.parametrize("key", SETTINGS)
def test_the_check_shows_no_secret_setting_in_a_wrong_form(system, key):
    for text in wrong_files(key, "num.partitions"):
        assert "line " in check(system, "--config", write(system, text))
    for words in wrong_pairs(key, "broker.rack"):
        assert re.search(r"number \d|goes on with|is ignored", check(system, "--set", *words))
    names = {f"{variable(key)}{end}": "=" for end in (f":{WORD}", f" {WORD}", WORD)}
    check(system, variables={variable(key): PEM, "DMQ_BROKER_RACK": f"a {variable(key)}={WORD}"} | names)


def test_the_check_shows_no_secret_in_a_wrong_place(system):
    tls = ["--set", "listeners=SSL://127.0.0.1:0"]
    for content in (PEM, CONNECTION, KEY, json.dumps({"private_key": WORD})):
        assert "looks like its content" in check(system, f"--config={content}")
        assert "error" in check(system, *tls, "--set", f"ssl.keystore.location={content}")
        check(system, "--set", content)
        for key in ("dmq.remote.storage.credentials.file", "num.partitions"):
            check(system, variables={variable(key): content})
    sasl = {"listeners": "CLIENTS://127.0.0.1:0", "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT"}
    options = [f"--set={key}={value}" for key, value in (sasl | {"sasl.enabled.mechanisms": "PLAIN"}).items()]
    for login in BAD_LOGINS:
        assert "cannot be read" in check(system, *options, "--set", f"{LOGIN}={login}")
    user = f"SCRAM-SHA-256=name=a,password={WORD}"
    assert "--add-scram" in run(system, "cluster", "format", "--data-dir", "data", "--add-scram", user)
    assert "number 1" in run(system, "up", "--set", f"ssl.key.password:{WORD}")


@pytest.mark.seconds(10)
def test_commands_show_no_secret_property_in_a_wrong_form(system):
    address = ["-b", system.broker().address]
    for key in PROPERTIES:
        for text in wrong_files(key, "security.protocol"):
            run(system, "topic", "list", *address, "--command-config", write(system, text))
        for words in wrong_pairs(key, "security.protocol"):
            assert "dmq: " in run(system, "topic", "list", *address, "-X", *words)
    for words in wrong_pairs("sasl.password", "client.id"):
        run(system, "profile", "create", "wrong", *address, "-X", *words)
        run(system, "mirror", "create", "wrong", *address, "--source-property", *words)
    for login in BAD_LOGINS:
        run(system, "topic", "list", *address, "-X", f"sasl.jaas.config={login}")
    tls = ["-X", "security.protocol=SSL", "-X", f"ssl.certificate.location={PEM}"]
    run(system, "topic", "list", *address, *tls)
    run(system, "topic", "list", *address, f"--command-config={BAD_LOGINS[0]}")
    run(system, "bucket", "check", f"file://{system.folder}", "--store-config", CONNECTION)
    for words in ([WORD], ["--password-file", WORD]):
        run(system, "user", "add", "alice", *words, *address)
    run(system, "profile", "create", "right", *address, *(f"-X={key}={WORD}" for key in PROPERTIES))
    run(system, "profile", "set", "right", "--secret", WORD)
    assert "(secret)" in run(system, "profile", "show", "right")


@pytest.mark.seconds(10)
def test_a_running_node_shows_no_secret(system):
    address = f"127.0.0.1:{free_port()}"
    # The last line for a key counts.
    usable = f"dmq.otlp.headers=a={WORD}\n"
    # An authorizer turns the audit log on.
    usable += (
        "".join(f"{key}={value}\n" for key, value in AUTHORIZER.items()) + "super.users=User:ANONYMOUS\n"
    )
    file = write(system, "".join(map(harmless_lines, SETTINGS)) + usable)
    options = ["--config", file, "--listen", address, "--data-dir", system.new_path("data")]
    _, log = system.start("node", system.dmq, "server", *options)
    eventually(lambda: http(address, "/health/ready")[0] == 200)
    assert "if the line belongs to ssl.keystore.password" in log.read_text()
    run(system, "topic", "create", "t", "-b", address)
    for key in SETTINGS:
        for name in (key, f"{key}:{WORD}", f"{key}{WORD}"):
            expect_no_secret(str(http(address, "/api/v1/metadata/topics/t/settings", {name: OTHER})), name)
            # IncrementalAlterConfigs for broker 1.
            change = struct.pack(">i", 1) + text_field(name) + b"\0" + text_field(OTHER)
            body = struct.pack(">ib", 1, 4) + text_field("1") + change + b"\0"
            expect_no_secret(request(address, 44, 0, body).decode("latin-1"), name)
    for words in wrong_pairs("listener.name.plaintext.ssl.key.password", "log.cleanup.policy"):
        run(system, "config", "set", "-b", address, "--broker", "1", *words)
    run(system, "config", "get", "-b", address, "--broker", "1", f"ssl.key.password={WORD}")
    assert "(secret)" in run(system, "config", "list", "-b", address, "--broker", "1")
    expect_no_secret(str(http(address, "/api/v1/metadata/brokers/1/settings")))
    expect_no_secret(log.read_text())


PARTITION = b"\2" + struct.pack(">iiqiqi", 0, 1, 0, 0, -1, 1 << 20) + b"\0"
LIMITS = struct.pack(">iiiibii", 99, 0, 0, 1 << 20, 0, 0, -1)
FETCH = (1, 12, b"\0" + LIMITS + b"\2\x13__cluster_metadata" + PARTITION + b"\0\1\1\0")
NO_TOPICS = struct.pack(">hi", -1, 0)
# Fetch, Vote, BeginQuorumEpoch, EndQuorumEpoch, FetchSnapshot and UpdateRaftVoter.
QUORUM_REQUESTS = [
    FETCH,
    (52, 0, b"\0\0\1\0"),
    (53, 0, NO_TOPICS),
    (54, 0, NO_TOPICS),
    (59, 0, b"\0" + struct.pack(">ii", 99, 1) + b"\1\0"),
    (82, 0, b"\0\0" + bytes(24) + b"\1" + bytes(6)),
]


def response(address, key, version, body, user=None):
    """None if the node closes the connection."""
    with connect(address) as peer:
        if user:
            choose_mechanism(peer, "PLAIN")
            assert send_token(peer, f"\0{user}\0secret".encode())[:2] == b"\0\0"
        try:
            return request_on(peer, key, version, body)
        except (struct.error, ConnectionError):
            return None


@pytest.mark.parametrize(
    "access", [{"authorizer.class.name": ""}, {"allow.everyone.if.no.acl.found": "true"}]
)
def test_only_nodes_and_super_users_read_the_metadata_log_on_a_shared_port(system, access):
    clients, other = (f"127.0.0.1:{free_port()}" for _ in range(2))
    listeners = {"listeners": f"CLIENTS://{clients},OTHER://{other}", "inter.broker.listener.name": "CLIENTS"}
    system.broker(SECURED_NODES | listeners | access | {"super.users": "User:admin"})
    run(system, "topic", "create", "marker", "-b", other)
    for user in ("node", "admin"):
        assert b"marker" in response(clients, *FETCH, user)
    for asked in QUORUM_REQUESTS:
        assert response(clients, *asked, "bob") is None, asked
        assert response(other, *asked) is None, asked


def test_nodes_with_certificates_on_the_port_of_clients_must_be_named(system):
    certificates = system.new_path("certificates")
    make_certificates(system, certificates)
    shared = {"listeners": "SSL://127.0.0.1:1", "controller.quorum.voters": "1@127.0.0.1:1,2@127.0.0.1:2"}
    settings = shared | stores(certificates) | {"ssl.client.auth": "required"}
    options = [f"--set={key}={value}" for key, value in settings.items()]
    for others in ([], ["--set=super.users=User:admin"]):
        assert "add the principals of all nodes to super.users" in check(system, *options, *others)
    assert "the settings are valid" in check(system, *options, "--set=super.users=User:CN=127.0.0.1")


def test_only_the_listener_of_controllers_serves_the_metadata_log_and_the_quorum(system):
    controllers = f"127.0.0.1:{free_port()}"
    broker = system.broker(
        {
            "listeners": f"PLAINTEXT://127.0.0.1:0,CONTROLLER://{controllers}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"1@{controllers}",
        }
    )
    run(system, "topic", "create", "marker", "-b", broker.address)
    assert b"marker" in response(controllers, *FETCH)
    for asked in QUORUM_REQUESTS:
        assert response(controllers, *asked), asked
        assert response(broker.address, *asked) is None, asked
    assert "only the listeners in controller.listener.names" in broker.log.read_text()
    run(system, "cluster", "quorum", "-b", broker.address)


def test_the_check_names_the_listeners_that_serve_the_metadata_log(system):
    def is_told(settings):
        output = check(system, *(f"--set={key}={value}" for key, value in settings.items()))
        assert "the settings are valid" in output
        return "can read the metadata log" in output

    apart = {"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093", "controller.listener.names": "CONTROLLER"}
    assert is_told({})
    assert is_told(AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"})
    assert is_told(apart | {"controller.quorum.voters": "1@localhost:9092"})
    assert not is_told(AUTHORIZER)
    assert not is_told(apart)
    assert not is_told(listener("SASL_PLAINTEXT"))
