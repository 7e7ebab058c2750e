"""Logins with SASL/GSSAPI at a single node, with MIT's KDC: who gets in, and what the others are told."""

import contextlib
import fcntl
import select
import signal
import socket
import struct
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from clusters import ALONE
from harness import listener, make_certificates, stores, suspend
from health_reports import finding
from process_limits import raise_file_limit
from realms import (
    MODULE,
    REALM,
    Initiator,
    KerberosCluster,
    Realm,
    client_properties,
    entry,
    first_token,
    kcat_options,
    write_properties,
)
from runbook_entries import Address, following
from scripts.frames import choose_mechanism, connect, request_on, send_token, text_field
from scripts.waiting import eventually

SERVICE = f"kafka/localhost@{REALM}"
RULES = rf"RULE:[2:$1-$2@$0](svc-.*@{REALM})s/svc-(.*)@.*/app-$1/L,RULE:[1:$1](mallory)s/.*/a@b/,DEFAULT"


@pytest.fixture
def node(realm):
    return KerberosCluster(realm, {**ALONE, "sasl.kerberos.principal.to.local.rules": RULES}, voters=1)


def dmq(node, properties, *words):
    file = write_properties(node.system, properties)
    return node.system.run(node.system.dmq, *words, "-b", node.bootstrap, "--command-config", file)


def present(node, token):
    """Begins a login. Returns the error message, "" for a challenge, and None if the connection ends."""
    with connect(node.bootstrap) as peer:
        assert choose_mechanism(peer, "GSSAPI")[:2] == b"\0\0"
        try:
            answer = send_token(peer, token)
        except struct.error:
            return None
    code, length = struct.unpack(">hh", answer[:4])
    assert code in (0, 58)
    return answer[4 : 4 + max(length, 0)].decode()


def test_acls_apply_to_the_mapped_names_of_kcat_and_dmq(system, realm, node):
    service, alice = realm.add("svc/Billing"), realm.add("alice")
    node.dmq("topic", "create", "events", "--partitions", 1)
    node.dmq("acl", "add", "app-billing", "write", "topic:events")
    node.dmq("acl", "add", "alice", "read", "topic:events")
    record = system.new_path("record")
    record.write_text("paid")

    def kcat(principal, keytab, *words):
        return system.run(
            *kcat_options(system, principal, keytab), "-b", node.bootstrap, "-t", "events", *words
        )

    assert kcat("svc/Billing", service, "-P", record).status == 0
    assert "Topic authorization failed" in kcat("alice", alice, "-P", record).output
    assert "paid" in kcat("alice", alice, "-C", "-e").output

    # Without a keytab dmq uses the tickets of kinit, and leaves their file as it is.
    with_cache = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI"}
    assert "run kinit" in dmq(node, with_cache, "topic", "list").output
    realm.kinit("alice", alice)
    tickets = (realm.folder / "tickets").read_bytes()
    assert "paid" in dmq(node, with_cache, "consume", "events", "--exit").output
    assert "not to bob@" in dmq(node, with_cache | named_cache(realm, "bob"), "topic", "list").output
    assert (realm.folder / "tickets").read_bytes() == tickets

    as_librdkafka = with_cache | {"sasl.kerberos.keytab": service, "sasl.kerberos.principal": "svc/Billing"}
    assert "events" in dmq(node, as_librdkafka, "topic", "list").output
    assert dmq(node, as_librdkafka, "topic", "delete", "events").status == 1
    assert "User:app-billing" in node.log(1)
    assert (
        'into "a@b"' in dmq(node, client_properties("mallory", realm.add("mallory")), "topic", "list").output
    )


def named_cache(realm, principal):
    options = f'useTicketCache=true ticketCache="{realm.folder}/tickets" principal="{principal}"'
    return {"sasl.jaas.config": f"{MODULE} required {options};"}


@pytest.mark.parametrize("has_folder", [True, False])
def test_a_replayed_ticket_is_refused(realm, monkeypatch, has_folder):
    if not has_folder:
        monkeypatch.setenv("KRB5RCACHEDIR", str(realm.folder / "absent"))
    node = KerberosCluster(realm, ALONE, voters=1)
    realm.kinit("alice", realm.add("alice"))
    token = first_token(SERVICE)
    assert present(node, token) == ""
    assert present(node, token) is None
    assert "replay" in node.log(1)
    if has_folder:
        node.crash()
        assert present(node, token) is None
    assert present(node, first_token(SERVICE)) == ""


@pytest.mark.seconds(6)
def test_expired_tickets_and_wrong_clocks_are_refused(realm, monkeypatch):
    with monkeypatch.context() as strict:
        strict.setenv("KRB5_CONFIG", str(realm.configuration("clockskew = 1")))
        node = KerberosCluster(realm, ALONE, voters=1)
    alice = realm.add("alice")
    realm.kinit("alice", alice)
    late = first_token(SERVICE)

    # After a pause of the machine, the short ticket may have expired before it is used for the token.
    def short_token():
        start = time.time()
        realm.kinit("alice", alice, "-l", "3s")
        try:
            return first_token(SERVICE), time.time() + 3
        except AssertionError:
            assert time.time() > start + 2
            return None

    expired, end = eventually(short_token)
    eventually(lambda: time.time() > end + 2)
    assert "the ticket has expired" in present(node, expired)
    assert "the clocks of the client and the node are too far apart" in present(node, late)
    with_cache = {"security.protocol": "SASL_PLAINTEXT"} | named_cache(realm, "alice")
    assert "has expired; run kinit" in dmq(node, with_cache, "topic", "list").output


def test_foreign_tickets_and_other_tokens_are_refused(system, realm, node, monkeypatch):
    realm.kinit("alice", realm.add("alice"))
    # The keytab of a host often has the keys of other services too.
    realm.run("kadmin.local", "addprinc", "-randkey", "HTTP/localhost")
    realm.run("kadmin.local", "ktadd", "-k", node.keytab, "HTTP/localhost")
    assert "a principal or a realm other than the node's" in present(node, first_token("HTTP/localhost"))
    token = first_token(SERVICE)
    for damaged in (b"", b"\x60", bytes(range(256)), token[:-20], token[:-1] + bytes([token[-1] ^ 1])):
        assert present(node, damaged).startswith("Authentication failed")

    for name, words in (("OTHER.TEST", "a principal or a realm other"), (REALM, "lacks the ticket's key")):
        foreign = Realm(system, name)
        foreign.use(monkeypatch)
        foreign.add("kafka/localhost")
        foreign.kinit("admin", foreign.add("admin"))
        assert words in present(node, first_token(f"kafka/localhost@{name}"))
    assert "kafka/localhost@OTHER.TEST not found in keytab" in node.log(1)


def test_a_user_of_a_trusted_realm_needs_a_rule(system, realm, monkeypatch):
    other = Realm(system, "OTHER.TEST")
    for each in (realm, other):
        each.run("kadmin.local", "addprinc", "-pw", "shared", f"krbtgt/{REALM}@OTHER.TEST")
    rules = "RULE:[1:$1@$0](bob@OTHER.TEST)s/.*/admin/,DEFAULT"
    node = KerberosCluster(realm, {**ALONE, "sasl.kerberos.principal.to.local.rules": rules}, voters=1)
    both = system.new_path("krb5.conf")
    both.write_text(f"{other.file.read_text()}{realm.file.read_text()}[domain_realm]\nlocalhost = {REALM}\n")
    monkeypatch.setenv("KRB5_CONFIG", str(both))
    assert dmq(node, client_properties("bob", other.add("bob")), "topic", "create", "t").status == 0
    refused = dmq(node, client_properties("admin", other.add("admin")), "topic", "list")
    assert f"no rule applies to admin@OTHER.TEST, and DEFAULT is only for the realm {REALM}" in refused.output


def test_a_client_names_the_cause(realm, node):
    alice = realm.add("alice")
    usual = client_properties("alice", alice)

    def refusal(properties, *words):
        finished = dmq(node, properties, "topic", "list", *words)
        assert finished.status == 1 and "password" not in finished.output
        return finished.output

    assert "no ticket for other/localhost" in refusal(usual | {"sasl.kerberos.service.name": "other"})
    assert f"no key of bob@{REALM}; it has keys of alice@{REALM}" in refusal(client_properties("bob", alice))
    assert "absent cannot be read" in refusal(client_properties("alice", Path("/absent")))
    stranger = Realm(realm.system, "OTHER.TEST").add("alice")
    assert "check the realm" in refusal(client_properties("alice@OTHER.TEST", stranger))
    realm.export("alice", realm.system.new_path("newer.keytab"))
    assert "compare the key versions" in refusal(usual)
    realm.run("kadmin.local", "delprinc", "-force", "alice")
    assert f"alice@{REALM}' not found in Kerberos database" in refusal(usual)
    realm.stop()
    # On a busy machine the time can end before the first attempt has failed.
    eventually(lambda: "Cannot contact any KDC" in refusal(usual, "--timeout", "2s"))


def test_a_new_keytab_needs_no_restart(system, realm, node):
    newer = realm.export("kafka/localhost", system.new_path("newer.keytab"))
    assert "lacks the ticket's key or key version" in node.dmq("topic", "list", status=1)
    assert "kvno 3 not found in keytab; keytab is likely out of date" in node.log(1)
    newer.replace(node.keytab)
    node.dmq("topic", "list")


@pytest.mark.seconds(6)
def test_health_reports_a_lost_keytab(system, realm):
    keytab = realm.add("kafka/127.0.0.1")
    broker = system.broker(
        {
            "listeners": "OPEN://127.0.0.1:0,CLIENTS://127.0.0.1:0",
            "listener.security.protocol.map": "OPEN:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
            "listener.name.clients.gssapi.sasl.jaas.config": entry("*", keytab),
        }
    )
    file = write_properties(system, client_properties("alice", realm.add("alice")))
    away = keytab.rename(system.new_path("away"))
    client, log = system.start(
        "dmq", system.dmq, "topic", "list", "-b", broker.addresses[1], "--command-config", file
    )
    with following("keytab-unusable", Address(system, broker.address)) as step:
        assert f"{keytab} cannot be read" in str(step.found)
        eventually(lambda: "the node cannot use its keytab" in log.read_text())
        away.rename(keytab)
        assert "kafka/127.0.0.1" in step("klist", FILE=keytab)
        assert client.wait(60) == 0


@pytest.mark.parametrize("has_handshake", [True, False])
def test_tokens_without_requests_around_them_log_in(realm, node, has_handshake):
    realm.kinit("alice", realm.add("alice"))
    initiator = Initiator(SERVICE)
    with connect(node.bootstrap) as peer, peer.makefile("rb") as frames:

        def send(token):
            peer.sendall(struct.pack(">i", len(token)) + token)

        if has_handshake:
            assert request_on(peer, 17, 0, text_field("GSSAPI"))[:2] == b"\0\0"
        send(initiator.first_token)
        send(initiator.last_token(frames.read(struct.unpack(">i", frames.read(4))[0])))
        # The last token gets no answer, so the next frame is this response.
        assert b"localhost" in request_on(peer, 3, 1, struct.pack(">i", 0))


def test_a_listener_without_kerberos_names_a_token_without_a_handshake(system):
    broker = system.broker(listener("SASL_PLAINTEXT"))
    with connect(broker.address) as peer:
        peer.sendall(struct.pack(">i", 20) + b"\x60\x82" + bytes(18))
        assert peer.recv(1) == b""
    assert "a Kerberos token without SaslHandshake" in broker.log.read_text()


@pytest.mark.seconds(8)
def test_clients_try_again_while_krb5_conf_is_rewritten(system, realm, monkeypatch):
    file, good = realm.configuration(), realm.file.read_text()
    with monkeypatch.context() as server:
        server.setenv("KRB5_CONFIG", str(file))
        broker = system.broker(
            {
                "listeners": "OPEN://127.0.0.1:0,CLIENTS://127.0.0.1:0",
                "listener.security.protocol.map": "OPEN:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
                "listener.name.clients.gssapi.sasl.jaas.config": entry(SERVICE, realm.add(SERVICE)),
            }
        )
    node = SimpleNamespace(bootstrap=broker.addresses[1])
    realm.kinit("alice", realm.add("alice"))
    for text in (f"includedir {realm.folder}/absent\n{good}", good[: good.index("]")], ""):
        file.write_text(text)
        assert present(node, first_token(SERVICE)) is None
    eventually(lambda: "no default_realm" in str(finding(system, broker.address, "keytab-unusable")))
    file.write_text(good)
    eventually(lambda: present(node, first_token(SERVICE)) == "")


def test_rc4_needs_allow_weak_crypto(system, realm, monkeypatch):
    keytab = realm.add(SERVICE)
    for name, cipher in (("ticket", "arcfour-hmac"), ("session", "aes128-cts")):
        realm.run("kadmin.local", "addprinc", "-randkey", f"{name}/localhost")
        realm.run("kadmin.local", "ktadd", "-k", keytab, "-e", f"{cipher}:normal", f"{name}/localhost")
    realm.run("kadmin.local", "setstr", "ticket/localhost", "session_enctypes", "aes128-cts")
    realm.run("kadmin.local", "setstr", "session/localhost", "session_enctypes", "arcfour-hmac")
    weak = realm.configuration("allow_weak_crypto = true\nallow_rc4 = true")
    realm.stop()
    realm.variables["KRB5_CONFIG"] = str(weak)
    realm.start()
    realm.kinit("alice", realm.add("alice"))
    settings = listener("SASL_PLAINTEXT") | {
        "listener.name.clients.gssapi.sasl.jaas.config": entry("*", keytab)
    }
    strict = SimpleNamespace(bootstrap=system.broker(settings).address)
    monkeypatch.setenv("KRB5_CONFIG", str(weak))
    lenient = SimpleNamespace(bootstrap=system.broker(settings).address)
    assert present(strict, first_token(SERVICE)) == ""
    for server in ("ticket/localhost", "session/localhost"):
        assert "weak cipher such as RC4" in present(strict, first_token(server))
        assert present(lenient, first_token(server)) == ""


def test_a_jaas_file_is_read_as_java_reads_it(system, realm, monkeypatch):
    jaas = system.new_path("jaas file.conf")
    options = f'useKeyTab=true "keyTab"="{realm.add(SERVICE)}" principal=*'
    jaas.write_text(f'"clients.KafkaServer" {{ "{MODULE}" "required" {options}; }};')
    realm.kinit("alice", realm.add("alice"))
    for url in (jaas.as_uri(), jaas.as_uri().replace("file://", "file:")):
        monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={url}")
        broker = system.broker(listener("SASL_PLAINTEXT"))
        assert present(SimpleNamespace(bootstrap=broker.address), first_token(SERVICE)) == ""


def test_a_listener_for_kerberos_takes_no_passwords_unless_a_setting_names_them(system, realm):
    settings = listener("SASL_PLAINTEXT") | {
        "listener.name.clients.gssapi.sasl.jaas.config": entry(SERVICE, realm.add(SERVICE))
    }

    def offers_scram(broker):
        with connect(broker.address) as peer:
            answer = choose_mechanism(peer, "SCRAM-SHA-256")
        assert b"GSSAPI" in answer
        return answer[:2] == b"\0\0"

    assert not offers_scram(system.broker(settings))
    assert offers_scram(system.broker(settings | {"sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-256"}))

    settings |= {
        "listener.name.clients.scram-sha-256.sasl.jaas.config": 'M required username="node" password="a";',
        "controller.quorum.voters": "1@localhost:1,2@localhost:2",
    }
    options = [f"--set={key}={value}" for key, value in settings.items()]
    checked = system.run(system.dmq, "server", "--check", "--data-dir", system.new_path("data"), *options)
    assert checked.status == 1 and "takes only Kerberos, but nodes log in there with SCRAM" in checked.output


def test_settings_that_cannot_work_stop_the_start(system, realm):
    keytab, key = realm.add("kafka/localhost"), "listener.name.clients.gssapi.sasl.jaas.config"
    damaged = system.new_path("keytab")
    damaged.write_text("no keytab")

    def check(settings):
        options = [
            word
            for pair in (listener("SASL_PLAINTEXT") | settings).items()
            for word in ("--set", "=".join(pair))
        ]
        return system.run(system.dmq, "server", "--check", "--data-dir", system.new_path("data"), *options)

    for words, settings in {
        f"it has keys of {SERVICE}": {key: entry("kafka/other", keytab)},
        f"{damaged} cannot be read": {key: entry(SERVICE, damaged)},
        "needs the options useKeyTab=true": {key: f"{MODULE} required useTicketCache=true;"},
        "RULE:[1:$1 is neither": {
            key: entry(SERVICE, keytab),
            "sasl.kerberos.principal.to.local.rules": "RULE:[1:$1",
        },
    }.items():
        for mechanisms in ({"sasl.enabled.mechanisms": "GSSAPI"}, {}):
            refused = check(settings | mechanisms)
            assert refused.status == 1 and words in refused.output and "does not start" in refused.output


def test_commands_take_their_login_from_kafka_opts(system, realm, node, monkeypatch):
    realm.kinit("kafka/localhost", node.keytab)
    jaas = system.new_path("jaas.conf")
    jaas.write_text(f"KafkaClient {{ {entry('alice', realm.add('alice'))} }};")
    properties = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}
    assert dmq(node, properties, "topic", "create", "first").status == 0
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas}")
    assert dmq(node, properties, "topic", "create", "second").status == 1
    assert "User:alice" in node.log(1)
    jaas.unlink()
    assert "the JAAS file in KAFKA_OPTS" in dmq(node, properties, "topic", "list").output


def test_an_address_stands_for_its_name(system, node):
    address = node.bootstrap.replace("localhost", "127.0.0.1")
    assert system.run(system.dmq, "topic", "list", "-b", address, "--command-config", node.admin).status == 0


def present_at_once(node, tokens, stack):
    """Returns the connections, without waiting for responses."""
    peers = [stack.enter_context(connect(node.bootstrap)) for _ in tokens]
    for peer in peers:
        choose_mechanism(peer, "GSSAPI")
    suspend(node.running[1])
    for peer, token in zip(peers, tokens, strict=True):
        frame = struct.pack(">hhihi", 36, 0, 7, 0, len(token)) + token
        peer.sendall(struct.pack(">i", len(frame)) + frame)
    node.running[1].send_signal(signal.SIGCONT)
    return peers


@pytest.mark.release
@pytest.mark.seconds(10)
def test_logins_beyond_the_limit_are_closed_while_the_keytab_hangs(realm):
    node = KerberosCluster(realm, {**ALONE, "dmq.login.timeout.ms": 300_000}, voters=1)
    raise_file_limit()
    realm.kinit("alice", realm.add("alice"))
    tokens = [first_token(SERVICE) for _ in range(2100)]
    with contextlib.ExitStack() as stack, open(node.keytab, "r+b") as keytab:
        # The library waits for this lock before it reads the keytab.
        fcntl.lockf(keytab, fcntl.LOCK_EX)
        peers = present_at_once(node, tokens, stack)
        readable = select.poll()
        for peer in peers:
            readable.register(peer, select.POLLIN)
        eventually(lambda: len(readable.poll(0)) >= 2100 - 2049)
        keytab.close()
        answers = [peer.recv(10) for peer in peers]
    # The thread works on one login, or on its regular check of the keytab, which may also wait in the queue.
    assert 2047 <= sum(answer[8:] == b"\0\0" for answer in answers) <= 2049
    assert {answer[8:] for answer in answers} == {b"\0\0", b""}
    assert present(node, first_token(SERVICE)) == ""


def test_a_burst_of_logins_locks_nobody_out(realm, node):
    realm.kinit("alice", realm.add("alice"))
    tokens = [first_token(SERVICE) for _ in range(400)]
    # These are replays, which are not counted as guesses either.
    tokens += tokens[:60]
    with contextlib.ExitStack() as stack:
        peers = present_at_once(node, tokens, stack)
        peers[399].recv(1, socket.MSG_PEEK)
        assert present(node, first_token(SERVICE)) == ""
        assert sum(peer.recv(10)[8:] == b"\0\0" for peer in peers) == 400
    assert present(node, bytes(65 << 10)) is None
    assert "too many" not in node.log(1)


def test_kafkas_files_in_kafka_opts_work_over_tls(system, realm, monkeypatch):
    certificates, jaas = system.new_path("certificates"), system.new_path("jaas.conf")
    make_certificates(system, certificates)
    keytab = realm.add("broker/127.0.0.1")
    jaas.write_text(f"KafkaServer {{\n{entry('broker/127.0.0.1', f'file:{keytab}')}\n}};\n")
    with monkeypatch.context() as server:
        # The node asks no KDC. With the machine's krb5.conf it would not find its principal in the keytab.
        server.delenv("KRB5_CONFIG")
        options = f"-Djava.security.krb5.conf={realm.file} -Djava.security.auth.login.config={jaas}"
        server.setenv("KAFKA_OPTS", f"-Xmx1G {options}")
        broker = system.broker(
            listener("SASL_SSL") | stores(certificates) | {"sasl.enabled.mechanisms": "GSSAPI"}
        )
    login = entry("alice", realm.add("alice")).replace(";", ' serviceName="broker";')
    trust = {"security.protocol": "SASL_SSL", "ssl.truststore.location": certificates / "ca.pem"}
    file = write_properties(system, trust | {"sasl.jaas.config": login})
    assert (
        system.run(system.dmq, "topic", "create", "t", "-b", broker.address, "--command-config", file).status
        == 0
    )


def test_the_library_is_loaded_only_for_kerberos(system, node):
    def has_library(process):
        return "libgssapi_krb5" in Path(f"/proc/{process.pid}/maps").read_text()

    other = system.broker(listener("SASL_PLAINTEXT"))
    assert has_library(node.running[1]) and not has_library(other.process)
