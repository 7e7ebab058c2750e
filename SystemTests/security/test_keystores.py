"""Stores that keytool has written, their replacement on request, and the metric of their expiry."""

import hashlib
import os
import re
import shutil
import ssl
import urllib.request

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import AUTHORIZER, ROOT, Broker
from scripts.ports import free_port
from scripts.waiting import eventually, wait_for

STORES = ROOT / "SystemTests/keystores"
LOCATION = "listener.name.ssl.ssl.keystore.location"


def stores(keystore, truststore):
    return {
        "ssl.keystore.location": STORES / keystore,
        "ssl.keystore.password": "store-secret",
        "ssl.truststore.location": STORES / truststore,
        "ssl.truststore.password": "store-secret",
    }


def node(kind):
    own = {"listeners": "SSL://127.0.0.1:0", "ssl.key.password": "key-secret"}
    return {**stores(f"node.{kind}", f"trust.{kind}"), **own}


def properties(system, values):
    file = system.new_path("test.properties")
    file.write_text("".join(f"{key}={value}\n" for key, value in values.items()))
    return file


def list_topics(system, broker, values):
    file = properties(system, {"security.protocol": "SSL", **values})
    return system.run(system.dmq, "topic", "list", "-b", broker.address, "--command-config", file)


def check(system, values):
    return system.run(system.dmq, "server", "--check", "--config", properties(system, values))


@pytest.mark.parametrize("kind", ["jks", "p12"])
def test_broker_and_client_read_stores_without_the_legacy_provider(system, monkeypatch, kind):
    monkeypatch.setenv("OPENSSL_MODULES", str(system.new_path("no-modules")))
    broker = system.broker({**node(kind), "ssl.client.auth": "required"})
    client = stores(f"client.{kind}", f"trust.{kind}")
    assert list_topics(system, broker, client).status == 0
    open_store = "trust.jks" if kind == "jks" else "trust-without-password.p12"
    without_password = {**stores(f"client.{kind}", open_store), "ssl.truststore.password": ""}
    assert list_topics(system, broker, without_password).status == 0


def test_a_key_in_a_jks_truststore_does_not_make_its_issuer_trusted(system):
    broker = system.broker(node("jks"))
    assert "not from a CA" in list_topics(system, broker, stores("client.jks", "client.jks")).output


@pytest.mark.parametrize(
    "kind, key, value, reason",
    [
        ("jks", "ssl.keystore.password", "guess", "node.jks: its password is wrong"),
        ("jks", "ssl.truststore.password", "guess", "trust.jks: its password is wrong"),
        ("jks", "ssl.key.password", "guess", "ssl.key.password is missing or wrong"),
        ("jks", "ssl.keystore.location", STORES / "trust.jks", "holds no private key"),
        ("p12", "ssl.keystore.password", "guess", "node.p12: its password is wrong"),
    ],
)
def test_a_wrong_setting_is_named(system, kind, key, value, reason):
    checked = check(system, {**node(kind), key: value})
    assert checked.status > 0 and reason in checked.output


def test_a_truststore_needs_its_password_only_for_encrypted_certificates_that_are_used(system):
    listeners = {"listeners": "SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"}
    settings = node("p12") | listeners | {"inter.broker.listener.name": "PLAINTEXT"}
    del settings["ssl.truststore.password"]
    broker = system.broker(settings)
    plain = system.new_path("plain.p12")
    export = ["openssl", "pkcs12", "-export", "-nokeys", "-certpbe", "NONE", "-passout", "pass:unknown"]
    assert system.run(*export, "-in", STORES / "root.pem", "-out", plain).status == 0
    assert list_topics(system, broker, {"ssl.truststore.location": plain}).status == 0
    for refused in (
        list_topics(system, broker, {"ssl.truststore.location": STORES / "trust.p12"}),
        check(system, settings | {"ssl.client.auth": "requested"}),
    ):
        assert refused.status > 0 and "set ssl.truststore.password" in refused.output


@pytest.mark.parametrize("weakness", ["-newkey rsa:512", "-newkey rsa:2048 -sha1"])
def test_the_refusal_of_an_old_certificate_names_the_remedy(system, weakness):
    authority, old = system.new_path("ca.pem"), system.new_path("old.pem")
    for file, options in ((authority, []), (old, [*weakness.split(), "-CA", authority])):
        request = ["openssl", "req", "-x509", "-noenc", "-subj", f"/CN={file.stem}"]
        assert system.run(*request, "-keyout", file, "-out", file, *options).status == 0
    checked = check(system, {"listeners": "SSL://127.0.0.1:0", "ssl.keystore.location": old})
    assert checked.status > 0 and "signed with SHA-256" in checked.output


def test_a_damaged_store_is_refused(system):
    whole, file = (STORES / "trust.jks").read_bytes(), system.new_path("damaged.jks")
    no_certificate = whole[:-20].replace(b"\x30\x82", b"\x31\x82", 2)
    checksum = hashlib.sha1("store-secret".encode("utf-16-be") + b"Mighty Aphrodite" + no_certificate)
    for content, reason in [
        (whole[:200], "truncated or damaged"),
        (whole[:8] + b"\xff" * 4 + whole[12:], "more than 10000 certificates"),
        (no_certificate + checksum.digest(), "a certificate cannot be read"),
    ]:
        file.write_bytes(content)
        assert reason in check(system, {**node("jks"), "ssl.truststore.location": file}).output


def expiry(system, certificate):
    line = system.run("openssl", "x509", "-noout", "-enddate", "-in", certificate).output
    return ssl.cert_time_to_seconds(line.strip().removeprefix("notAfter="))


def measured_expiry(broker, authority):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(authority)
    with urllib.request.urlopen(f"https://{broker.address}/metrics", context=context) as page:
        pattern = r'dmq_tls_certificate_expiry_time_seconds{listener="SSL",store="(\w+)"} (\d+)'
        return [(store, int(seconds)) for store, seconds in re.findall(pattern, page.read().decode())]


def test_the_expiry_of_a_keystore_is_the_earliest_of_its_chain(system):
    assert measured_expiry(system.broker(node("jks")), STORES / "root.pem") == [
        ("keystore", expiry(system, STORES / "issuer.pem")),
        ("truststore", expiry(system, STORES / "root.pem")),
    ]


class Renewal:
    """Certificates of one CA, and the requests of a renewal script."""

    def __init__(self, system):
        self.system, self.folder = system, system.new_path("certificates")
        self.first = self.issue()
        self.settings = {
            "listeners": "SSL://127.0.0.1:0",
            "ssl.keystore.location": self.first,
            # A copy, because `issue` writes the original again, and the broker would notice that.
            "ssl.truststore.location": shutil.copy(self.folder / "ca.pem", system.new_path("ca.pem")),
        }

    def issue(self):
        """Returns a new keystore. All have the same size and time, so that the broker sees no change."""
        self.system.run(self.system.dmq, "tls", "make-test-certificates", self.folder, "--host", "127.0.0.1")
        file = self.system.new_path("node.pem")
        file.write_text((self.folder / "node.pem").read_text().ljust(8000, "\n"))
        os.utime(file, (1, 1))
        return file

    def alter(self, broker, value, key=LOCATION, number=1, is_incremental=True, **options):
        """Sets a key, or deletes it for None. Returns the error, or an empty text."""
        tls = {"security.protocol": "SSL", "ssl.ca.location": str(self.folder / "ca.pem")}
        admin = AdminClient({"bootstrap.servers": broker.address, **tls})
        if is_incremental:
            operation = AlterConfigOpType.SET if value else AlterConfigOpType.DELETE
            entry = ConfigEntry(key, value and str(value), incremental_operation=operation)
            resource = ConfigResource("broker", str(number), incremental_configs=[entry])
            answers = admin.incremental_alter_configs([resource], **options)
        else:
            resource = ConfigResource("broker", str(number), {key: str(value)})
            answers = admin.alter_configs([resource], **options)
        try:
            answers[resource].result()
        except KafkaException as error:
            return str(error)
        return ""


def serves(broker, keystore):
    host, port = broker.address.split(":")
    return ssl.get_server_certificate((host, int(port))) in keystore.read_text()


def wait_until_served(broker, keystore):
    wait_for(f"the certificate of {keystore}", lambda: serves(broker, keystore))


@pytest.mark.filterwarnings("ignore:alter_configs")
@pytest.mark.parametrize("is_incremental", [True, False])
def test_a_request_reloads_the_keystore_before_its_response(system, is_incremental):
    renewal = Renewal(system)
    broker = system.broker(renewal.settings)
    # The second request changes no setting.
    for _ in range(2):
        shutil.move(renewal.issue(), renewal.first)
        assert renewal.alter(broker, renewal.first, is_incremental=is_incremental, validate_only=True) == ""
        assert not serves(broker, renewal.first)
        assert renewal.alter(broker, renewal.first, is_incremental=is_incremental) == ""
        assert serves(broker, renewal.first)
        # A new setting has the file read once more. This request waits behind that.
        assert renewal.alter(broker, renewal.first, validate_only=True) == ""
    assert "cannot be read" in renewal.alter(broker, system.new_path("none"), is_incremental=is_incremental)


def test_other_stores_are_used_until_their_settings_are_deleted(system):
    renewal, data = Renewal(system), system.new_path("data")
    broker, second = system.broker(renewal.settings, data), renewal.issue()
    assert renewal.alter(broker, STORES / "trust.jks", "listener.name.ssl.ssl.truststore.location") == ""
    assert renewal.alter(broker, second) == ""
    wait_until_served(broker, second)
    measured = dict(measured_expiry(broker, renewal.folder / "ca.pem"))
    assert measured["truststore"] == expiry(system, STORES / "root.pem")
    assert broker.stop() == 0
    broker = system.broker(renewal.settings, data)
    wait_until_served(broker, second)
    assert renewal.alter(broker, None) == ""
    wait_until_served(broker, renewal.first)


def test_passwords_and_keys_change_without_a_restart_and_stay_hidden(system):
    def export(pem, password, file):
        options = ["-in", pem, "-out", file, "-passout", f"pass:{password}"]
        assert system.run("openssl", "pkcs12", "-export", *options).status == 0

    def config(verb, *words):
        client = properties(
            system, {"security.protocol": "SSL", "ssl.ca.location": renewal.folder / "ca.pem"}
        )
        options = ["--broker", 1, "-b", broker.address, "--command-config", client]
        return system.run(system.dmq, "config", verb, *words, *options)

    renewal, store, other = Renewal(system), system.new_path("node.p12"), system.new_path("other.p12")
    export(renewal.first, "first-secret", store)
    keystore = {"ssl.keystore.location": store, "ssl.keystore.password": "first-secret"}
    broker, prefix = system.broker(renewal.settings | keystore), "listener.name.ssl.ssl.keystore."
    assert "password is wrong" in renewal.alter(broker, "guess", prefix + "password")

    # Another file, with its password in the same request.
    export(second := renewal.issue(), "second-secret", other)
    assert config("set", f"{prefix}location={other}", f"{prefix}password=second-secret").status == 0
    wait_until_served(broker, second)
    assert "the next start needs" not in broker.log.read_text()

    # The same file.
    export(third := renewal.issue(), "third-secret", other)
    store.unlink()
    assert renewal.alter(broker, "third-secret", prefix + "password") == ""
    wait_until_served(broker, third)
    wait_for("the warning", lambda: "the next start needs" in broker.log.read_text())

    # No file.
    text = (fourth := renewal.issue()).read_text().strip()
    assert config("set", f"{prefix}certificate.chain={text}", f"{prefix}key={text}").status == 0
    wait_until_served(broker, fourth)
    listed = config("list").output
    assert prefix + "password" in listed
    for output in [listed, broker.log.read_text()]:
        assert "-secret" not in output and "PRIVATE KEY" not in output


def test_what_cannot_be_changed_is_refused_with_the_reason(system):
    renewal, pipe = Renewal(system), system.new_path("pipe")
    os.mkfifo(pipe)
    broker = system.broker(renewal.settings)
    assert "not a regular file" in renewal.alter(broker, pipe)
    assert "INVALID_REQUEST" in renewal.alter(broker, "/" + "x" * 32_700)
    assert "set listener.name.NAME." in renewal.alter(broker, renewal.first, "ssl.keystore.location")
    assert "cannot be changed" in renewal.alter(broker, "required", "listener.name.ssl.ssl.client.auth")
    assert "set listener.name.NAME." in renewal.alter(broker, "secret", "ssl.keystore.password")
    assert "not applicable: each lane" in renewal.alter(broker, "4", "num.replica.fetchers")
    assert serves(broker, renewal.first)


def test_no_file_is_read_for_a_client_without_permission(system):
    renewal = Renewal(system)
    broker = system.broker({**renewal.settings, **AUTHORIZER})
    assert "CLUSTER_AUTHORIZATION_FAILED" in renewal.alter(broker, system.new_path("none"))


@pytest.mark.seconds(5)
def test_a_broker_that_is_not_the_controller_tries_its_files(system):
    renewal, ports = Renewal(system), [free_port(), free_port()]
    for number, roles in [(1, "broker,controller"), (2, "broker")]:
        own = {
            "node.id": number,
            "process.roles": roles,
            "listeners": f"SSL://127.0.0.1:{ports[number - 1]}",
            "controller.quorum.voters": f"1@127.0.0.1:{ports[0]}",
        }
        log = system.new_path("broker.log")
        broker = Broker(system.start_broker({**renewal.settings, **own}, log=log), log)
    eventually(lambda: "unfenced by the controller" in log.read_text())
    assert "holds no private key" in renewal.alter(broker, STORES / "root.pem", number=2)
    second = renewal.issue()
    assert renewal.alter(broker, second, number=2) == ""
    wait_until_served(broker, second)
