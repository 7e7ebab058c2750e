"""The check before changes: `dmq broker can-stop`, the pods' hook, and what is refused or named."""

import json
import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

from clusters import ALONE, FIXED_LEADERS, NODES, Cluster
from harness import AUTHORIZER, ROOT, SECURED, suspend
from health_reports import finding, gone
from kafka_installation import KafkaInstallation
from leaders import WITHOUT_DEMOTIONS
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually

REPLICA_PATH = "/api/v1/metadata/reassignments"


def whole(system, settings=None):
    cluster = Cluster(system, settings)
    eventually(lambda: "all is well: 3 brokers, 3 voters" in cluster.health())
    return cluster


def can_stop(cluster, *words):
    """The exit status, and the codes of the consequences."""
    command = [cluster.system.dmq, "broker", "can-stop", *words, "--json", "-b", cluster.bootstrap]
    finished = cluster.system.run(*command)
    (answer,) = (json.loads(line) for line in finished.output.splitlines() if line.startswith("{"))
    assert answer["canStop"] == {0: True, 1: False, 3: None}[finished.status]
    return finished.status, [one["code"] for one in answer["consequences"]]


def leader_of(cluster):
    return json.loads(cluster.dmq("cluster", "quorum", "--json"))["leader"]


@pytest.mark.seconds(15)
def test_can_stop_follows_a_rolling_restart(system):
    cluster = whole(system, WITHOUT_DEMOTIONS)
    cluster.dmq("topic", "create", "events", "-p", 3)
    eventually(lambda: can_stop(cluster, 1) == (0, []))
    assert can_stop(cluster, 1, 2) == (1, ["no-majority", "no-writes"])
    assert can_stop(cluster, 7) == (3, [])
    cluster.dmq("broker", "can-stop", "one", status=2)

    # The times of the fetches do not show this stop yet.
    cluster.stop(3)
    assert can_stop(cluster, 1, "--allow-unavoidable") == (1, ["no-majority", "no-writes"])
    assert can_stop(cluster, 3) == (0, [])
    cluster.start(3)
    eventually(lambda: can_stop(cluster, 1) == (0, []))

    # Waiting cannot help these, also not the one that asks for more replicas than it has.
    cluster.dmq("topic", "create", "single", "-p", 3, "-r", 1, "-c", "min.insync.replicas=2")
    cluster.dmq("topic", "create", "pairs", "-p", 3, "-r", 2)
    eventually(lambda: can_stop(cluster, 1) == (1, ["no-leader", "no-writes"]))
    assert "--allow-unavoidable accepts" in cluster.dmq("broker", "can-stop", 1, status=1)
    eventually(lambda: can_stop(cluster, 1, "--allow-unavoidable")[0] == 0)

    cluster.stop(2, 3, kills=True)
    assert can_stop(cluster, 1) == (1, ["no-majority"])
    address = cluster.bootstrap
    cluster.stop(1, kills=True)
    assert system.run(system.dmq, "broker", "can-stop", 1, "-b", address, "--timeout", "1s").status == 3


@pytest.mark.release
@pytest.mark.seconds(12)
def test_a_node_that_hangs_counts_as_stopped(system):
    cluster = whole(system)
    cluster.dmq("topic", "create", "events", "-p", 3)
    paused = leader_of(cluster) % 3 + 1
    process = cluster.running.pop(paused)
    suspend(process)
    assert can_stop(cluster, cluster.nodes[0]) == (1, ["no-majority", "no-writes"])
    assert can_stop(cluster, paused) == (0, [])
    process.send_signal(signal.SIGCONT)


def test_a_further_node_does_not_stop_with_the_only_voter(system):
    cluster = Cluster(system, FIXED_LEADERS, voters=1)
    cluster.start(2)
    assert can_stop(cluster, 1, "--allow-unavoidable") == (0, ["no-majority"])
    assert can_stop(cluster, 1, 2, "--allow-unavoidable") == (1, ["no-majority"])
    cluster.stop(1, kills=True)
    assert can_stop(cluster, 1, 2, "--allow-unavoidable") == (1, ["no-majority"])
    assert can_stop(cluster, 1, "--allow-unavoidable") == (0, ["no-majority"])


@pytest.mark.release
@pytest.mark.kafka
@pytest.mark.seconds(40)
def test_a_dead_broker_that_kafka_lists_as_in_sync_counts_as_stopped(request, system):
    if not request.config.option.kafka:
        pytest.skip("needs --kafka")
    controller = f"127.0.0.1:{free_port()}"
    common = {"controller.quorum.voters": f"1@{controller}", "controller.listener.names": "CONTROLLER"}
    cluster = Cluster(system, {**common, "process.roles": "broker"}, voters=2, starts=False)
    own = {
        "node.id": 1,
        "process.roles": "broker,controller",
        "listeners": f"PLAINTEXT://{cluster.addresses[1]},CONTROLLER://{controller}",
        "log.dirs": cluster.data(1),
        "broker.session.timeout.ms": 120_000,
    }
    cluster.running[1] = KafkaInstallation(system, request.config.option.kafka).start_node(common | own)
    cluster.start(2)
    cluster.dmq("topic", "create", "events", "-r", 2, "-c", "min.insync.replicas=1")
    eventually(lambda: can_stop(cluster, 1, "--allow-unavoidable") == (0, ["no-majority"]))
    cluster.stop(2, kills=True)
    assert can_stop(cluster, 1, "--allow-unavoidable") == (1, ["no-leader", "no-majority"])
    assert can_stop(cluster, 2) == (0, [])


@pytest.mark.release
@pytest.mark.seconds(8)
def test_topics_that_come_and_go_leave_an_answer(system):
    cluster = whole(system)
    admin = AdminClient(cluster.client_settings)

    def churn():
        for number in range(300):
            name = f"brief-{number}"
            admin.create_topics([NewTopic(name, 1, 3)])[name].result(PATIENCE_SECONDS)
            admin.delete_topics([name])[name].result(PATIENCE_SECONDS)

    with ThreadPoolExecutor() as pool:
        churning = pool.submit(churn)
        statuses = []
        while not churning.done():
            statuses.append(can_stop(cluster, 1)[0])
        churning.result()
    assert 0 in statuses and 3 not in statuses


def test_hidden_topics_do_not_make_a_yes(system):
    address = system.broker(SECURED).address

    def dmq(user, line):
        login = ["-X", "sasl.mechanism=PLAIN", "-X", f"sasl.username={user}", "-X", "sasl.password=secret"]
        return system.run(system.dmq, *line.split(), "-b", address, *login).status

    assert dmq("admin", "topic create events") == 0
    for permission in ("cluster", "topic:*"):
        assert dmq("bob", "broker can-stop 1 --allow-unavoidable") == 3
        assert dmq("admin", f"acl add bob describe {permission}") == 0
    assert dmq("bob", "broker can-stop 1 --allow-unavoidable") == 0


@pytest.mark.seconds(10)
def test_a_mistyped_voter_stays_and_the_dead_one_goes(system):
    cluster = whole(system)
    dead = leader_of(cluster)
    cluster.stop(dead, kills=True)
    mistyped = cluster.nodes[0]
    for options in ([], ["--dry-run"]):
        refusal = cluster.dmq("cluster", "remove-controller", mistyped, *options, status=1)
        assert f"first start or replace voter {dead}" in refusal
    assert "two voters tolerate no failure" in cluster.dmq("cluster", "remove-controller", dead)
    cluster.dmq("topic", "create", "events", "-r", 2)


@pytest.mark.seconds(10)
def test_fragile_topics_and_brokers_are_refused_or_named(system):
    cluster = whole(system, FIXED_LEADERS)

    def dmq(line, status=0):
        return cluster.dmq(*line.split(), status=status)

    dmq("topic create events -c dmq.protected=true")
    cluster.catch_up()
    for options in ("", "--dry-run"):
        assert "is protected" in dmq(f"topic alter events -r 1 {options}", 1)
    status, answer = cluster.http(1, REPLICA_PATH, {"topic": "events", "partition": 0, "replicas": [1]})
    assert status == 400 and "dmq.protected=false" in answer["message"]
    assert "while one of its 3 replicas is down" in dmq("config set -t events min.insync.replicas=3")
    dmq("config set -t events min.insync.replicas= dmq.protected=false")
    cluster.catch_up()
    assert "loses its records if a disk fails" in dmq("topic alter events -r 1")
    assert "loses its records if a disk fails" in dmq("topic create single -r 1 -c dmq.protected=true")

    dmq("topic create __consumer_offsets -p 2")
    admin = AdminClient(cluster.client_settings)
    with pytest.raises(KafkaException, match="committed offsets"):
        admin.create_partitions([NewPartitions("__consumer_offsets", 3)])["__consumer_offsets"].result(60)
    assert (
        cluster.http(2, "/api/v1/metadata/topics/__consumer_offsets/partitions", {"numPartitions": 3})[0]
        == 400
    )
    assert "--force" in dmq("topic alter __consumer_offsets -p 3", 1)
    dmq("topic alter __consumer_offsets -p 3 --force")

    assert "clients time out" in dmq("quota set --client slow producer_byte_rate=10")
    assert "warning" not in dmq("quota set --client slow producer_byte_rate=10MB")
    quota = {"entity": {"clientId": "slow"}, "values": {"consumer_byte_rate": 10}}
    assert "clients time out" in cluster.http(1, "/api/v1/quotas", quota)[1]["warnings"][0]

    assert "stays until it is removed" in dmq(
        "config set --broker all follower.replication.throttled.rate=1000"
    )
    cluster.catch_up()
    assert "throttle" not in dmq("topic alter events -r 3 --dry-run")
    dmq("config set -t events follower.replication.throttled.replicas=*")
    # Each of the next commands reads the topic's settings from any broker.
    cluster.catch_up()
    eventually(lambda: "1000 bytes per second" in dmq("topic alter events -r 3 --dry-run"))
    (home,) = cluster.partitions("events")[0]["replicas"]
    assert "1000 bytes per second" in dmq(f"broker drain {home} --dry-run", None)

    assert "more than 2 replicas" in dmq("broker cordon 1")
    cluster.catch_up()
    assert "more than 1 replica " in dmq("config set --broker 2 cordoned.log.dirs=*")
    cluster.catch_up()
    assert "no broker takes new replicas" in dmq("broker cordon 3")

    cluster.stop(home)
    cluster.wait_offline(home)
    assert "may have the last copy" in dmq(f"broker unregister {home}", 1)
    assert f"broker {home} unregistered" in dmq(f"broker unregister {home} --force")


def test_uncordon_names_the_setting_that_still_cordons(system):
    cluster = Cluster(system, ALONE, voters=1)
    warning = cluster.dmq("config", "set", "--broker", "all", "cordoned.log.dirs=*")
    assert "no broker takes new replicas" in warning
    cluster.catch_up()
    refusal = cluster.dmq("broker", "uncordon", 1, status=1)
    assert "still cordoned" in refusal and "uncordoned" not in refusal
    cluster.dmq(*re.search(r"dmq (config set .*)", refusal)[1].split())
    assert cluster.dmq("broker", "uncordon", 1) == "broker 1 uncordoned\n"

    cluster.dmq("config", "set", "--broker", "all", f"cordoned.log.dirs={cluster.data(1)}")
    cluster.catch_up()
    assert f"still cordons {cluster.data(1)}" in cluster.dmq("broker", "uncordon", 1)

    cluster.dmq("config", "set", "--broker", "all", "cordoned.log.dirs=")
    cluster.stop(1)
    cluster.settings["cordoned.log.dirs"] = "*"
    cluster.start(1)
    assert "its configuration file" in cluster.dmq("broker", "uncordon", 1, status=1)


@pytest.mark.release
@pytest.mark.seconds(8)
def test_a_topic_with_one_replica_keeps_it_over_a_restart(system):
    cluster = whole(system)
    cluster.dmq("topic", "create", "events", "-p", 1, "-r", 1)
    cluster.stop(*NODES)
    cluster.start(*NODES)
    cluster.catch_up()
    assert len(cluster.partitions("events")[0]["replicas"]) == 1


@pytest.mark.seconds(8)
def test_no_entry_locks_the_nodes_out(system):
    cluster = whole(system, {**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    refusal = cluster.dmq("acl", "add", "prometheus", "describe", "cluster", status=1)
    entry = {"principal": "User:prometheus", "operation": "Describe", "resourceType": "Cluster"}
    for node in NODES:
        assert "ClusterAction" in cluster.http(node, "/api/v1/acls", entry)[1]["message"]
    cluster.dmq(*re.search(r"dmq (acl add \S+ all cluster)", refusal)[1].split())
    cluster.dmq("acl", "add", "prometheus", "describe", "cluster")
    assert "ClusterAction" in cluster.dmq("acl", "add", "*", "all", "cluster", "--deny", status=1)
    assert "ClusterAction" in cluster.dmq("acl", "remove", "ANONYMOUS", "any", "any", "--yes", status=1)
    cluster.dmq("topic", "create", "events")
    cluster.fill(10)


@pytest.mark.seconds(8)
def test_the_password_of_the_nodes_is_not_removed_while_they_use_it(system):
    port = free_port()
    login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="a";'
    settings = {
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,NODES:SASL_PLAINTEXT",
        "inter.broker.listener.name": "NODES",
        "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
        "listener.name.nodes.scram-sha-256.sasl.jaas.config": login,
        "controller.quorum.voters": f"1@127.0.0.1:{port}",
    }
    cluster = Cluster(system, settings, voters=1, starts=False)
    password = system.new_path("password")
    password.write_text("a")

    def start(node, port, **own):
        listeners = f"PLAINTEXT://{cluster.addresses[node]},NODES://127.0.0.1:{port}"
        cluster.launch(node, {"listeners": listeners, **own})
        eventually(lambda: cluster.is_ready(node))

    start(1, port)
    for user in ("node", "alice"):
        cluster.dmq("user", "add", user, "--password-file", password, "--mechanism", "SCRAM-SHA-256")
    start(2, free_port(), **{"process.roles": "broker", "controller.quorum.bootstrap.servers": ""})
    assert "node is the login of node 2" in cluster.dmq("user", "remove", "node", status=1)
    cluster.dmq("user", "remove", "alice")
    cluster.stop(2)
    eventually(lambda: "node is the login" not in cluster.dmq("user", "remove", "node", status=None))
    assert "node" not in cluster.dmq("user", "list")


class CertifiedPair(Cluster):
    """A voter and a further broker, which are super users by the subject of their certificates."""

    def __init__(self, system):
        super().__init__(system, AUTHORIZER, voters=1, starts=False)
        self.keys = system.new_path("keys")
        self.keys.mkdir()
        self.ports = {1: free_port(), 2: free_port()}
        self.openssl("-subj /CN=authority -keyout ca.key -out ca.pem")
        for node in (1, 2):
            self.issue(node, "node")
        self.start(1, 2)

    def openssl(self, line):
        command = f"openssl req -x509 -newkey ed25519 -noenc -days 365 {line}".split()
        return subprocess.run(command, cwd=self.keys, check=True, capture_output=True).stdout

    def issue(self, node, name):
        extensions = "-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
        store = self.openssl(f"-CA ca.pem -CAkey ca.key -subj /CN={name} {extensions} -keyout -")
        (self.keys / "new.pem").write_bytes(store)
        (self.keys / "new.pem").replace(self.keys / f"{node}.pem")

    def settings_of(self, node):
        return self.settings | {
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "broker",
            "listeners": f"PLAINTEXT://{self.addresses[node]},SSL://127.0.0.1:{self.ports[node]}",
            "controller.quorum.voters": f"1@127.0.0.1:{self.ports[1]}",
            "inter.broker.listener.name": "SSL",
            "ssl.client.auth": "required",
            "ssl.keystore.location": self.keys / f"{node}.pem",
            "ssl.truststore.location": self.keys / "ca.pem",
            "super.users": "User:ANONYMOUS;User:CN=node;User:CN=successor",
        }


@pytest.mark.seconds(20)
def test_a_subject_without_permissions_is_refused_or_reported(system):
    pair = CertifiedPair(system)
    pair.issue(2, "stranger")
    assert "User:CN=stranger to super.users" in str(finding(system, pair.bootstrap, "certificate-refused"))
    pair.issue(2, "successor")
    gone(pair, "certificate-refused")

    # At its start a node has no earlier subject to compare with.
    pair.stop(2)
    pair.issue(2, "stranger")
    pair.launch(2)
    for node in (1, 2):
        assert finding(system, pair.addresses[node], "node-denied")["nodes"] == [2]
    assert "User:CN=stranger" in pair.log(1)

    pair.stop(2, kills=True)
    pair.issue(2, "node")
    pair.launch(2, {"ssl.allow.dn.changes": "true"})
    gone(pair, "node-denied")
    count = pair.log(2).count("TLS keys replaced")
    pair.issue(2, "stranger")
    eventually(lambda: pair.log(2).count("TLS keys replaced") > count)


class Pods:
    """Runs the chart's hook beside three nodes. Stand-ins for curl and getent take the place of DNS."""

    def __init__(self, cluster):
        self.cluster, self.folder = cluster, cluster.system.new_path("pod")
        self.folder.mkdir()
        # The first has a byte for each call of getent. The second names a program that will fail.
        self.rounds, self.failure = self.folder / "rounds", self.folder / "failure"
        hosts = "".join(
            f"*//dmq-{node - 1}.dmq:*) at={cluster.addresses[node]} pod={node};;" for node in NODES
        )
        self.program(
            "curl",
            f'case "${{@: -1}}" in {hosts} *) at=$DMQ_BOOTSTRAP;; esac\n'
            "/usr/bin/curl -fs --noproxy '*' -o /dev/null http://$at/health/ready && echo -n pod$pod",
        )
        self.program("dmq", f'exec {cluster.system.dmq} "$@"')
        self.keep(*NODES)

    def program(self, name, script):
        fails = f"if grep -qsx {name} {self.failure}; then rm {self.failure}; exit 3; fi"
        (self.folder / name).write_text(f"#!/bin/bash\n{fails}\n{script}\n")
        (self.folder / name).chmod(0o755)

    def fail_once(self, name):
        self.failure.write_text(name)

    def keep(self, *nodes):
        """Sets the pods that are not being deleted."""
        addresses = "".join(f"echo 'pod{node} STREAM'\n" for node in nodes)
        self.program("getent", f"echo >>{self.rounds}\n{addresses}")

    def delete(self, node):
        script = (ROOT / "packaging/helm/dmq/files/wait-for-voters.sh").read_text()
        self.log = self.folder / "log"
        self.log.write_text("")
        script = script.replace("/proc/1/fd/2", str(self.log)).replace("/dev/shm", str(self.folder))
        variables = [
            f"PATH={self.folder}:{os.environ['PATH']}",
            f"DMQ_BOOTSTRAP={self.cluster.addresses[node]}",
        ]
        command = ["bash", "-c", f"HOSTNAME=dmq-{node - 1}\n{script}", "hook", "dmq", 3, "http", 9092]
        return self.cluster.system.start("hook", "env", *variables, *command)[0]

    def expect_wait(self, hook, words):
        eventually(lambda: words in self.log.read_text())
        assert hook.poll() is None


@pytest.mark.release
@pytest.mark.seconds(15)
def test_the_hook_waits_for_replicas_and_for_lower_pods(system):
    cluster = whole(system)
    pods = Pods(cluster)
    cluster.dmq("topic", "create", "single", "-p", 3, "-r", 1)
    pods.keep(1, 2)
    assert pods.delete(3).wait(PATIENCE_SECONDS) == 0

    pods.keep(1)
    hook = pods.delete(3)
    pods.expect_wait(hook, "waiting for the voter dmq-1: nodes 2, 3 cannot stop")
    pods.keep(1, 2)
    assert hook.wait(PATIENCE_SECONDS) == 0

    # All voters are ready, but a replica on a further broker is missing.
    cluster.start(4)
    cluster.dmq("topic", "create", "events", "-r", 4, "-c", "min.insync.replicas=3")
    cluster.stop(4)
    hook = pods.delete(3)
    pods.expect_wait(hook, "replicas on broker 4 are in sync")
    (pods.folder / "stop-now").touch()
    assert hook.wait(PATIENCE_SECONDS) == 0

    # The image of an earlier release does not know the command.
    pods.program("dmq", "exit 2")
    assert pods.delete(3).wait(PATIENCE_SECONDS) == 0
    cluster.stop(1)
    hook = pods.delete(3)
    pods.expect_wait(hook, "waiting for the voter dmq-0")
    pods.keep()
    assert hook.wait(PATIENCE_SECONDS) == 0


@pytest.mark.release
@pytest.mark.seconds(12)
def test_the_hook_outlasts_a_lost_answer(system):
    cluster = whole(system)
    pods = Pods(cluster)
    cluster.start(4)
    cluster.dmq("topic", "create", "events", "-r", 4, "-c", "min.insync.replicas=3")
    cluster.stop(4)
    hook = pods.delete(1)
    pods.expect_wait(hook, "replicas on broker 4 are in sync")

    for name in ("getent", "dmq"):
        pods.fail_once(name)
        eventually(lambda: hook.poll() is not None or not pods.failure.exists())
        pods.rounds.write_text("")
        eventually(lambda: hook.poll() is not None or len(pods.rounds.read_text()) > 1)
        assert hook.poll() is None, name
    cluster.start(4)
    assert hook.wait(PATIENCE_SECONDS) == 0
