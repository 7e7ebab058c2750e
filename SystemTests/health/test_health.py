"""Health is one examination: its checks, its metrics, its advice on layouts, and whose clock it trusts."""

import os
import re
import signal
import struct
import subprocess
import time
import urllib.request
from unittest import mock

import pytest

from clusters import Cluster
from commands import dmq
from harness import SCRIPTS, SECURED, SECURED_NODES, suspend
from health_reports import codes, gone, report, told
from leaders import WITHOUT_DEMOTIONS
from rest_client import Rest, basic
from scripts.waiting import wait_for

CHECKS = ["quorum", "partitions", "disks", "nodes", "balancer", "settings", "mirrors", "groups", "features"]


def findings_in(page: str) -> set[tuple[str, str]]:
    """The codes and severities. Advice depends on the machine, such as on its free disk space."""
    found = re.findall(r'^dmq_health_findings{code="(.*)",severity="(.*)"} \d+$', page, re.M)
    return {(code, severity) for code, severity in found if severity != "advice"}


def await_well(cluster: Cluster) -> None:
    wait_for("health", lambda: "all is well: 3 brokers" in cluster.health())


@pytest.mark.seconds(20)
def test_the_command_rest_and_the_metrics_have_the_same_checks_and_findings(system):
    cluster = Cluster(system)
    cluster.dmq("topic", "create", "events", "-r", 3)
    await_well(cluster)
    made = 'dmq_health_check_made{check="%s"} %d'
    wait_for("all checks", lambda: all(made % (name, 1) in cluster.metrics_page(1) for name in CHECKS))
    assert not findings_in(cluster.metrics_page(1))
    assert "dmq_health_check_made{" not in cluster.metrics_page(3)

    cluster.stop(1, kills=True)
    stopped = {("node-stopped", "at-risk")}
    for node in (2, 3):
        wait_for(
            "the metric", lambda node=node: findings_in(cluster.metrics_page(node)) == stopped, pause=0.5
        )
    assert made % ("disks", 0) in cluster.metrics_page(2)
    # The finding can precede the fencing, which would change the checks between the two examinations.
    cluster.wait_offline(1)
    checks = report(system, cluster.addresses[2])["checks"]
    assert checks == Rest(cluster.addresses[2]).get("overview")["checks"]
    assert [one["name"] for one in checks] == CHECKS
    results = {one["name"]: one["result"] for one in checks}
    assert (results["quorum"], results["disks"], results["mirrors"]) == ("found", "not-made", "well")

    # The last node has no leader of the quorum, and waits for a silent one.
    suspend(cluster.running[2])
    try:
        lost = ("no-majority", "broken")
        wait_for("the metric", lambda: lost in findings_in(cluster.metrics_page(3)), pause=0.5)
    finally:
        cluster.running[2].send_signal(signal.SIGCONT)


@pytest.mark.seconds(10)
def test_the_metrics_of_a_broker_show_that_its_only_controller_is_paused(system):
    cluster = Cluster(system, voters=1, starts=False)
    cluster.launch(1, {"process.roles": "controller"})
    cluster.start(2)
    wait_for("an examination", lambda: "dmq_health_check_made{" in cluster.metrics_page(2))
    suspend(cluster.running[1])
    start = time.monotonic()
    try:
        lost = ("no-majority", "broken")
        wait_for("the metric", lambda: lost in findings_in(cluster.metrics_page(2)), pause=0.5)
    finally:
        cluster.running[1].send_signal(signal.SIGCONT)
    # A request of REST would wait for a minute.
    assert time.monotonic() - start < 50


def test_a_scrape_by_a_user_with_few_rights_is_examined_without_a_denial(system):
    broker = system.broker({**SECURED, "dmq.disk.reserve.bytes": str(2**60)})
    admin = Rest(broker.address, basic("admin"))
    admin.allow("bob", "Describe", "Cluster", "kafka-cluster")
    request = urllib.request.Request(f"http://{broker.address}/metrics", headers=basic("bob"))

    def scrape() -> str:
        with urllib.request.urlopen(request) as page:
            return str(page.read().decode())

    wait_for("the metric", lambda: ("disk-full", "broken") in findings_in(scrape()), pause=0.5)
    assert 'dmq_health_check_made{check="settings"} 1' in scrape()
    assert "denied" not in broker.log.read_text()


@pytest.mark.seconds(10)
def test_topics_that_the_user_may_not_describe_cannot_fail_unnoticed(system):
    settings = {**SECURED_NODES, **WITHOUT_DEMOTIONS, "min.insync.replicas": 1}
    cluster = Cluster(system, settings, voters=1, listener="CLIENTS")
    cluster.start(2)

    def run(user: str, line: str, status: int = 0) -> str:
        login = system.new_path("client.properties")
        login.write_text(
            f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={user}\nsasl.password=secret\n"
        )
        return dmq(system, f"{line} -b {cluster.addresses[1]}", status=status, DMQ_CONFIG=str(login))

    run("admin", "acl add bob describe cluster")
    run("admin", "topic create secret -p 2 -r 1")
    assert "all is well" in run("bob", "cluster health")
    cluster.stop(2)
    health = run("bob", "cluster health", status=1)
    assert "broken: topics that you may not describe have partitions without a leader" in health
    assert "secret" not in health
    assert "may not describe" not in run("admin", "cluster health", status=1)
    problems = Rest(cluster.addresses[1], basic("bob")).get("overview")["problems"]
    assert "hidden-topics-fail" not in [one["code"] for one in problems]


@pytest.mark.seconds(12)
def test_the_clock_of_the_caller_changes_nothing(system):
    library, shift = system.new_path("clock.so"), system.new_path("clock")
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SCRIPTS / "clock_stand_in.c"], check=True)
    cluster = Cluster(system, starts=False)
    for node, roles in ((1, "broker,controller"), (2, "broker,controller"), (3, "controller")):
        cluster.launch(node, {"process.roles": roles})

    def ask(seconds: int, command: str = "health") -> str:
        shift.write_bytes(struct.pack("q", seconds))
        with mock.patch.dict(os.environ, LD_PRELOAD=str(library), STAND_IN_CLOCK=str(shift)):
            return system.run(system.dmq, "cluster", command, "-b", cluster.addresses[1]).output

    wait_for("health", lambda: "all is well: 2 brokers, 3 voters" in ask(100))
    assert max(map(int, re.findall(r"(\d+) ms ago", ask(100, "quorum")))) < 50_000
    cluster.stop(3, kills=True)
    wait_for("the dead voter", lambda: "voter 3 does not respond" in ask(-120), pause=0.5)


@pytest.mark.seconds(12)
def test_a_long_time_out_of_the_quorum_raises_no_alarm(system):
    names = ("controller.quorum.fetch.timeout.ms", "controller.quorum.request.timeout.ms")
    cluster = Cluster(system, dict.fromkeys(names, 20_000) | WITHOUT_DEMOTIONS)
    await_well(cluster)
    # A fetch that waited for two fifths of the time-out would look silent from the fifth second on.
    time.sleep(6)
    assert "all is well" in cluster.health()


@pytest.mark.seconds(10)
def test_layouts_that_survive_no_failure_and_lasting_restrictions_get_advice(system):
    cluster = Cluster(system, WITHOUT_DEMOTIONS, voters=1)
    cluster.start(2, 3)
    await_well(cluster)
    told(cluster, "one-voter", "3 brokers")
    cluster.dmq("topic", "create", "triples", "-r", 3)
    before = codes(system, cluster.bootstrap)
    assert not before & {"all-replicas-needed", "all-brokers-cordoned", "quota-tiny", "throttle-left"}

    cluster.dmq("topic", "create", "pairs", "-r", 2)
    assert "triples" not in told(cluster, "all-replicas-needed", "pairs-0")["text"]
    cluster.dmq("topic", "alter", "pairs", "-c", "min.insync.replicas=1")
    gone(cluster, "all-replicas-needed")

    cluster.dmq("config", "set", "--topic", "pairs", "follower.replication.throttled.replicas=*")
    cluster.dmq("config", "set", "--broker", "all", "follower.replication.throttled.rate=1000")
    told(cluster, "throttle-left", "pairs-0")
    cluster.dmq("config", "set", "--broker", "all", "cordoned.log.dirs=*")
    told(cluster, "all-brokers-cordoned")
    cluster.dmq("quota", "set", "--client", "importer", "producer_byte_rate=10")
    assert "importer" not in told(cluster, "quota-tiny", "producer_byte_rate is 10")["text"]
    assert "all is well" in cluster.dmq("cluster", "health")
