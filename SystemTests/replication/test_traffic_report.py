"""Clients that stay in their rack, and the report of the traffic between racks in the command and REST."""

import itertools
import json
import shlex
import subprocess

import pytest

from clusters import FIXED_LEADERS, SMALL_NODES, WITHOUT_BALANCER
from harness import SECURED_NODES
from racked_cluster import RACKS, RECORD_BYTES, RackedCluster
from rest_client import Rest, basic
from scripts.waiting import eventually

WRITTEN = pytest.approx(200 * RECORD_BYTES, rel=0.1)


def led_by(cluster, node):
    return {one["id"] for one in cluster.partitions("logs") if one["leader"] == node}


def partitions_with(cluster, value):
    """None until all 50 records with the value are there."""
    lines = cluster.run("consume logs -e --last 50 -f %v:%p\\n").split()
    found = [int(line[-1]) for line in lines if line.startswith(f"{value}:")]
    return set(found) if len(found) == 50 else None


def advice(report):
    return {finding["setting"]: finding for finding in report["findings"]}


def without_rates(value):
    if isinstance(value, dict):
        return {key: without_rates(item) for key, item in value.items() if key != "bytesPerSecond"}
    return [without_rates(item) for item in value] if isinstance(value, list) else value


@pytest.mark.seconds(6)
def test_records_without_keys_stay_in_the_rack_while_it_has_a_leader(system):
    cluster = RackedCluster(system, FIXED_LEADERS)
    cluster.create("logs")
    cluster.catch_up()
    near, everywhere = led_by(cluster, 2), {0, 1, 2}
    assert cluster.write("logs", "--rack zone-b") == near
    assert cluster.write("logs", "-X client.rack=zone-b") == everywhere
    assert cluster.write("logs", "--rack elsewhere") == everywhere
    assert cluster.write("logs", "--rack zone-a -k k", 1) == cluster.write("logs", "--rack zone-b -k k", 1)
    assert "client.rack" in cluster.run("produce logs -X partitioner.rack.aware=true", status=2)
    assert "true or false" in cluster.run("produce logs -X partitioner.rack.aware=1", status=2)

    file = system.new_path("client.properties")
    file.write_bytes("client.rack = zone-b \r\npartitioner.rack.aware=TRUE \r\n".encode("utf-8-sig"))
    assert cluster.write("logs", f"--config {file}") == near
    tool = system.folder / "kafka-console-producer"
    tool.symlink_to(system.dmq)
    options = f"--topic logs --batch-size 1 --bootstrap-server {cluster.bootstrap} --command-config {file}"
    subprocess.run([tool, *options.split()], input=b"tool\n" * 50, check=True)
    assert partitions_with(cluster, "tool") == near

    line = f"{system.dmq} produce logs --rack zone-b --batch 1 -b {cluster.bootstrap}"
    with subprocess.Popen(line.split(), stdin=subprocess.PIPE, bufsize=0) as producer:
        rounds = itertools.count()

        def next_partitions():
            value = f"round-{next(rounds)}"
            assert producer.stdin
            producer.stdin.write(f"{value}\n".encode() * 50)
            return eventually(lambda: partitions_with(cluster, value))

        assert next_partitions() == near
        cluster.stop(2)
        eventually(lambda: next_partitions() == everywhere)
        cluster.start(2)
        eventually(lambda: cluster.dmq("topic", "elect-leaders", "logs", status=None) and led_by(cluster, 2))
        eventually(lambda: next_partitions() == near)
    assert producer.returncode == 0


@pytest.mark.seconds(6)
def test_the_report_adds_up_all_brokers_and_its_advice_can_be_followed(system):
    cluster = RackedCluster(system, FIXED_LEADERS)
    rest = Rest(cluster.addresses[1])
    cluster.create("logs")
    cluster.catch_up()
    cluster.write("logs", f"-X client.rack={RACKS[3]} -p {min(led_by(cluster, 1))}")
    cluster.run("consume logs -e")
    cluster.run("consume logs -e --rack zone-b")
    cluster.run("consume logs -e --rack Zone_A")

    report = cluster.traffic()
    flows = {(flow["from"], flow["to"]): flow for flow in report["flows"]}
    assert flows[RACKS[3], "zone-a"]["producing"]["bytes"] == WRITTEN
    assert flows["zone-a", "zone-b"]["replication"]["bytes"] == WRITTEN
    assert flows["zone-a", None]["consuming"]["bytes"] == WRITTEN
    assert flows["zone-b", "zone-b"]["consuming"]["bytes"] == WRITTEN
    assert report["replication"]["crossRack"]["bytes"] / 2 == WRITTEN
    assert [topic["topic"] for topic in report["topics"]] == ["logs"]
    served = rest.get("traffic?intervalMs=0")
    for field in ("flows", "topics", "brokers"):
        assert without_rates(served[field]) == without_rates(report[field])
    for found in (report, served):
        assert {(one["setting"], one["value"]) for one in found["findings"]} == {
            ("dmq.client.racks", None),
            ("client.rack", None),
            ("client.rack", "zone-a"),
            ("dmq.leader.rack", RACKS[3]),
        }
    text = cluster.run("cluster traffic --since-start")
    assert "(unknown)" in text
    assert "those at 127.0.0.1" in text
    assert cluster.traffic("--interval 50ms")["flows"] == rest.get("traffic?intervalMs=50")["flows"] == []

    cluster.dmq(*shlex.split(advice(report)["dmq.leader.rack"]["remedy"])[1:])
    cluster.catch_up()
    assert "dmq.leader.rack" not in advice(cluster.traffic())

    cluster.stop(2)
    cluster.wait_offline(2)
    for found in (cluster.traffic(status=1), rest.get("traffic?intervalMs=1")):
        assert [broker["state"] for broker in found["brokers"]] == ["counted", "offline", "counted"]
    assert "broker 2 is offline" in cluster.run("cluster traffic --since-start", status=1)


@pytest.mark.seconds(3)
def test_clients_that_cross_racks_although_they_have_one_get_advice(system):
    cluster = RackedCluster(system, {**WITHOUT_BALANCER, "dmq.client.racks": "127.0.0.0/8=zone-1"})
    cluster.run("topic create logs --partitions 3 --replication-factor 1")
    cluster.write("logs")
    for rack in RACKS.values():
        cluster.run(f"consume logs -e --rack {rack}")
    found = advice(cluster.traffic())
    assert '"zone-1"' in found["dmq.client.racks"]["message"]
    assert found["client.rack"]["topics"] == ["logs"]

    leaders = "org.apache.kafka.common.replica.LeaderSelector"
    cluster.run(f"config set --broker all replica.selector.class={leaders}")
    remedy = eventually(lambda: advice(cluster.traffic()).get("replica.selector.class"))["remedy"]
    cluster.run(remedy.removeprefix("dmq"))
    eventually(lambda: "replica.selector.class" not in advice(cluster.traffic()))


@pytest.mark.seconds(3)
def test_the_report_names_only_topics_that_the_caller_may_describe(system):
    settings = {**SMALL_NODES, **SECURED_NODES, "sasl.mechanism.controller.protocol": "PLAIN"}
    cluster = RackedCluster(system, defaults=settings, listener="CLIENTS")
    login = "-X sasl.mechanism=PLAIN -X sasl.password=secret -X sasl.username="
    cluster.login = login + "admin"
    for topic in ("logs", "payroll"):
        cluster.create(topic)
        cluster.write(topic, "-X client.rack=zone-a")
    cluster.login = login + "bob"
    admin, bob = (Rest(cluster.addresses[1], basic(user)) for user in ("admin", "bob"))
    bob.get("traffic", 403)
    assert "User:bob" in cluster.run("cluster traffic", status=1)

    admin.allow("bob", "Describe", "Topic", "logs")
    admin.allow("bob", "Describe", "Cluster", "kafka-cluster")
    for node in cluster.nodes:
        Rest(cluster.addresses[node], basic("admin")).get("metadata/brokers?consistency=linearizable")
    for report in (cluster.traffic(), bob.get("traffic?intervalMs=0")):
        assert "payroll" not in json.dumps(report)
        assert report["unlistedCrossRackBytes"] > 400 * RECORD_BYTES
        assert (report["unadvisedTopics"], report["findings"]) == (["logs"], [])
