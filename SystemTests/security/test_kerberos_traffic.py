"""Traffic that outlasts Kerberos tickets, keys and the KDC: between nodes, of clients, and of mirrors."""

import math
import re
import subprocess
import time

import pytest

from clusters import ALONE, NODES, Cluster
from installed_programs import java_class_path
from kafka_installation import JAVA_OPTIONS, KafkaInstallation
from realms import (
    MODULE,
    REALM,
    KerberosCluster,
    client_properties,
    entry,
    kcat_options,
    write_properties,
)
from runbook_entries import Address, following
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually, wait_for

TICKET_SECONDS = 4


class Traffic:
    """dmq writes the numbers from 0 to the topic `events`, and kcat reads them."""

    def __init__(self, cluster, writer, reader):
        system, self.end = cluster.system, cluster.system.new_path("end")
        self.written = system.new_path("written")
        numbers = 'n=0; until [ -e "$0" ]; do echo $n; n=$((n + 1)); sleep 0.05; done; echo $n >"$1"'
        produce = [system.dmq, "produce", "events", "-b", cluster.bootstrap, "--timeout", "2m"]
        produce += ["--config", write_properties(system, writer)]
        script = f'({numbers}) | (shift; exec "$@")'
        self.writer, _ = system.start("producer", "sh", "-c", script, self.end, self.written, *produce)
        # Not in kcat's log, where kinit prints its errors in pieces.
        self.output = system.new_path("records")
        self.output.touch()
        consume = [*reader, "-b", cluster.bootstrap, "-t", "events", "-CuEq"]
        system.start("kcat", "sh", "-c", 'exec "$@" >"$0"', self.output, *consume)

    def read(self):
        return [int(line) for line in self.output.read_text().split("\n")[:-1]]

    def flows(self, seconds=0.0):
        """Waits that long, and then for records that are written afterwards."""
        end = time.monotonic() + seconds
        eventually(lambda: time.monotonic() >= end)
        count = len(self.read())
        wait_for("further records", lambda: len(self.read()) > count + 10)

    def finish(self):
        self.end.touch()
        assert self.writer.wait(PATIENCE_SECONDS) == 0
        count = int(self.written.read_text())
        wait_for("the last record", lambda: len(self.read()) >= count)
        assert sorted(self.read()) == list(range(count))


def start_traffic(realm, cluster, seconds=TICKET_SECONDS):
    cluster.dmq("acl", "add", "writer", "write", "topic:events")
    cluster.dmq("acl", "add", "reader", "read", "topic:events")
    writer = client_properties("writer", realm.add("writer", seconds))
    traffic = Traffic(cluster, writer, kcat_options(cluster.system, "reader", realm.add("reader", seconds)))
    traffic.flows()
    return traffic


@pytest.mark.seconds(40)
def test_a_cluster_outlasts_its_tickets_the_kdc_and_a_change_of_its_key(system, realm):
    # Health is asked for on a listener that needs no KDC.
    class Watched(KerberosCluster):
        def settings_of(self, node):
            own = super().settings_of(node)
            more = f",OPEN://{open_addresses[node]}"
            return own | {key: own[key] + more for key in ("listeners", "advertised.listeners")}

    open_addresses = {node: f"127.0.0.1:{free_port()}" for node in NODES}
    settings = {
        "listener.security.protocol.map": "ALL:SASL_PLAINTEXT,OPEN:PLAINTEXT",
        "inter.broker.listener.name": "ALL",
        "super.users": "User:kafka;User:admin;User:ANONYMOUS",
    }
    cluster = Watched(realm, settings, seconds=TICKET_SECONDS)
    cluster.dmq("topic", "create", "events", "--partitions", 3, "--replicas", 3)
    traffic = start_traffic(realm, cluster)

    # Nodes renew their tickets although no connection is opened.
    own = f"kafka/localhost@{REALM} for kafka/localhost"
    count = realm.issued(own)
    wait_for("renewals", lambda: realm.issued(own) >= count + 6)
    traffic.flows()

    realm.stop()
    login = {"KEYTAB": cluster.keytab, "PRINCIPAL": "kafka/localhost"}
    with following("ticket-not-renewed", Address(system, open_addresses[1]), **login) as step:
        assert "Cannot contact any KDC" in str(step.found)
        assert "Cannot contact any KDC" in step("kinit", status=1)
        traffic.flows(TICKET_SECONDS)
        realm.start()

    realm.export("kafka/localhost", cluster.keytab)
    cluster.stop(3, kills=True)
    cluster.start(3)
    eventually(lambda: cluster.dmq("cluster", "health", "--json", status=None).count('"healthy":true'))
    traffic.flows()
    traffic.finish()


@pytest.mark.seconds(10)
def test_a_client_replaces_a_ticket_that_is_older_than_the_nodes_key(realm):
    node = KerberosCluster(realm, ALONE, voters=1)
    node.dmq("topic", "create", "events", "--partitions", 1)
    node.dmq("acl", "add", "writer", "write", "topic:events")
    file = write_properties(node.system, client_properties("writer", realm.add("writer")))
    command = [
        node.system.dmq,
        "produce",
        "events",
        "-b",
        node.bootstrap,
        "--config",
        file,
        "--timeout",
        "2m",
    ]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True, bufsize=1) as writer:
        writer.stdin.write("before\n")
        node.dmq("consume", "events", "--count", 1)
        realm.export("kafka/localhost", node.keytab)
        node.crash()
        writer.stdin.write("after\n")
    assert writer.returncode == 0 and "ticket is likely out of date" in node.log(1)
    assert "after" in node.dmq("consume", "events", "--exit")


@pytest.mark.seconds(15)
def test_sessions_are_renewed_with_a_ticket_of_kinit_after_its_end(realm):
    node = KerberosCluster(realm, ALONE | {"connections.max.reauth.ms": 1500}, voters=1)
    node.dmq("topic", "create", "events", "--partitions", 1)
    node.dmq("acl", "add", "alice", "all", "topic:events")
    alice = realm.add("alice")
    realm.kinit("alice", alice, "-l", "6s", "-r", "1h")
    login = f"{MODULE} required useTicketCache=true renewTGT=true;"
    traffic = Traffic(node, {"sasl.jaas.config": login}, kcat_options(node.system, "alice", alice))
    traffic.flows(8)
    traffic.finish()


@pytest.mark.seconds(10)
def test_a_silent_kdc_delays_neither_clients_nor_a_stop(system, realm):
    cluster = KerberosCluster(realm, {"dmq.lanes": 1}, seconds=TICKET_SECONDS)
    cluster.dmq("topic", "create", "events", "--partitions", 3, "--replicas", 3)
    traffic = start_traffic(realm, cluster)
    realm.freeze()
    assert (
        "no Kerberos ticket from the KDC"
        in system.run(
            system.dmq,
            "topic",
            "list",
            "-b",
            cluster.addresses[1],
            "--command-config",
            cluster.admin,
            "--timeout",
            "4s",
        ).output
    )
    # By now each node waits for the KDC, which would take half a minute.
    traffic.flows()
    traffic.finish()
    began = time.monotonic()
    assert cluster.stop(3) == [0] and time.monotonic() - began < 20


@pytest.mark.seconds(10)
def test_a_mirror_logs_in_with_a_file_on_the_brokers_and_spares_the_kdc(system, realm):
    source, target = KerberosCluster(realm, ALONE, voters=1), Cluster(system, ALONE, voters=1)
    source.dmq("topic", "create", "events", "--partitions", 1)
    record = system.new_path("record")
    record.write_text("copied")
    properties = client_properties(f"kafka/localhost@{REALM}", source.keytab)
    kcat = kcat_options(system, "kafka/localhost", source.keytab)
    assert system.run(*kcat, "-b", source.bootstrap, "-t", "events", "-P", record).status == 0

    file = write_properties(system, properties | source.client_settings)
    create = ["mirror", "create", "m", "--source", source.bootstrap, "--topic", "events"]
    assert "only from a file on the brokers" in target.dmq(*create, "--source-config", file, status=1)
    target.dmq(*create, "--source-credentials", file)
    eventually(lambda: "copied" in target.dmq("consume", "events", "--exit", status=None))

    # With an outdated keytab the node tries after 1, 2, 4 ... seconds, however many connections wait.
    newer = realm.export("kafka/localhost", system.new_path("newer.keytab"))
    began = time.monotonic()
    target.crash()
    eventually(lambda: "compare the key versions" in target.dmq("mirror", "describe", "m", status=None))
    eventually(lambda: time.monotonic() > began + 3)
    assert 1 <= realm.log.read_text().count("PREAUTH_FAILED") <= 1 + math.log2(time.monotonic() - began + 1)
    newer.replace(source.keytab)
    record.write_text("later")
    kcat = kcat_options(system, "kafka/localhost", source.keytab)
    assert system.run(*kcat, "-b", source.bootstrap, "-t", "events", "-P", record).status == 0
    eventually(lambda: "later" in target.dmq("consume", "events", "--exit", status=None))


def start_java(realm, properties, *arguments):
    class_path = java_class_path()
    options = [*JAVA_OPTIONS, f"-Djava.security.krb5.conf={realm.file}", "--class-path", class_path]
    file = write_properties(realm.system, properties)
    return realm.system.start("java", "java", *options, "Scenario", file, *arguments)


class JavaWriter:
    """Java's client writes the numbers from 0 to the topic `java`, and asks about the cluster."""

    def __init__(self, realm, cluster, properties):
        self.end = realm.system.new_path("end")
        self.process, self.log = start_java(
            realm, cluster.client_settings | properties, "steady", "java", self.end
        )

    def count(self):
        return self.log.read_text().count("acknowledged ")

    def flows(self):
        count = self.count()
        wait_for("further acknowledgements", lambda: self.count() > count + 100)

    def finish(self, cluster):
        self.end.touch()
        assert self.process.wait(PATIENCE_SECONDS) == 0
        assert not [
            line for line in self.log.read_text().splitlines() if line.startswith(("refused", "failed"))
        ]
        stored = [int(word) for word in cluster.dmq("consume", "java", "--exit").split() if word.isdigit()]
        assert sorted(stored) == list(range(self.count()))


@pytest.mark.release
@pytest.mark.seconds(60)
def test_javas_client_outlasts_its_tickets_and_the_kdc(realm):
    rules = {"sasl.kerberos.principal.to.local.rules": "RULE:[2:$1](Shop)/L,DEFAULT"}
    cluster = KerberosCluster(realm, rules, seconds=10)
    cluster.dmq("topic", "create", "java", "--partitions", 3, "--replicas", 3)
    properties = client_properties(f"Shop/web1@{REALM}", realm.add("Shop/web1", seconds=10))
    properties["sasl.kerberos.min.time.before.relogin"] = 1000
    cluster.dmq("acl", "add", "Shop", "write", "topic:java")
    denied = JavaWriter(realm, cluster, properties)
    eventually(lambda: "TopicAuthorizationException" in denied.log.read_text())
    denied.process.kill()
    assert denied.count() == 0

    cluster.dmq("acl", "add", "shop", "write", "topic:java")
    writer = JavaWriter(realm, cluster, properties)
    logins = f"Shop/web1@{REALM} for krbtgt"
    count = realm.issued(logins)
    wait_for("three lifetimes", lambda: realm.issued(logins) >= count + 4)
    realm.stop()
    end = time.monotonic() + 12
    while time.monotonic() < end:
        writer.flows()
    count = realm.issued(logins)
    realm.start()
    # Java's client takes a login without a ticket for a final failure.
    wait_for("a new ticket", lambda: realm.issued(logins) > count)
    cluster.stop(2)
    cluster.start(2)
    writer.flows()
    writer.finish(cluster)


@pytest.mark.release
@pytest.mark.kafka
@pytest.mark.seconds(200)
def test_dmq_replaces_the_nodes_of_a_kafka_with_kerberos(request, system, realm, monkeypatch):
    if not request.config.option.kafka:
        pytest.skip("needs --kafka")
    kafka = KafkaInstallation(system, request.config.option.kafka)
    cluster = KerberosCluster(realm, starts=False)
    jaas = system.new_path("jaas.conf")
    jaas.write_text(f"KafkaServer {{ {entry(f'kafka/localhost@{REALM}', cluster.keytab)} }};")
    options = f"-Djava.security.auth.login.config={jaas} -Djava.security.krb5.conf={realm.file}"
    monkeypatch.setenv("KAFKA_OPTS", options)
    ports = {node: free_port() for node in NODES}
    files = {}
    for node in NODES:
        settings = {key: value for key, value in cluster.settings_of(node).items() if "gssapi" not in key}
        settings.pop("dmq.lanes")
        settings["listeners"] += f",CONTROLLER://127.0.0.1:{ports[node]}"
        settings["advertised.listeners"] += f",CONTROLLER://localhost:{ports[node]}"
        settings |= {
            "process.roles": "broker,controller",
            "listener.security.protocol.map": "ALL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "inter.broker.listener.name": "ALL",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{one}@localhost:{ports[one]}" for one in NODES),
            "min.insync.replicas": 2,
            "log.dirs": cluster.data(node),
        }
        files[node] = write_properties(system, settings)
        arguments = ["format", "--config", files[node], "--cluster-id", "a2VyYmVyb3MtY2x1c3Rlcg"]
        assert system.run(*kafka.command("kafka.tools.StorageTool", *arguments)).status == 0

    def start_kafka(node):
        java, *rest = kafka.command("kafka.Kafka", files[node])
        cluster.running[node], log = system.start("kafka", java, *options.split(), *rest)
        return log

    def is_in_sync():
        output = cluster.dmq("topic", "describe", "events", "java", "--json", status=None)
        return [len(found.split(",")) for found in re.findall(r'"inSync":\[(.*?)\]', output)] == [3] * 6

    def replace(node, is_kafka):
        cluster.stop(node)
        wait_for("the node's absence", lambda: not is_in_sync(), pause=1)
        if is_kafka:
            start_kafka(node)
        else:
            command = [system.dmq, "server", "--config", files[node], "--set", "dmq.balancer.enable=false"]
            cluster.running[node], _ = system.start("broker", *command)
        wait_for("all replicas", is_in_sync, pause=1)
        traffic.flows()
        writer.flows()

    for log in [start_kafka(node) for node in NODES]:
        wait_for("the start of Kafka", lambda log=log: "Kafka Server started" in log.read_text())
    for topic in ("events", "java"):
        cluster.dmq("topic", "create", topic, "--partitions", 3, "--replicas", 3)
    cluster.dmq("acl", "add", "shop", "write", "topic:java")
    assert "blocker" not in cluster.dmq("migrate", "check").replace("no blocker", "")
    traffic = start_traffic(realm, cluster, seconds=3600)
    writer = JavaWriter(realm, cluster, client_properties("shop", realm.add("shop")))
    for node, is_kafka in ((1, False), (1, True), (1, False), (2, False), (3, False)):
        replace(node, is_kafka)
    assert "all nodes run dmq" in cluster.dmq("migrate", "check")
    traffic.finish()
    writer.finish(cluster)
