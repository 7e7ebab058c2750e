"""`dmq client list`, `dmq top` and REST show who causes the load."""

import contextlib
import json
import os
import re
import signal
import struct
import subprocess
import urllib.parse
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from client_loads import API_VERSIONS, MARKUP, greet, start_mixed_clients
from clusters import ALONE, FIXED_LEADERS, SMALL_NODES, Cluster
from harness import SECURED_NODES
from rest_client import Rest, basic
from scripts.frames import text_field
from scripts.waiting import PATIENCE_SECONDS, eventually

# librdkafka forgets the statistics of its first connection, which must be well below 2 % of all.
RECORD_COUNT = 100_000


def listing(cluster, *words, status=0):
    output = cluster.dmq("client", "list", "--json", *words, status=status)
    return next(json.loads(line) for line in output.splitlines() if line.startswith("{"))


def row(cluster, client, *words):
    (found,) = listing(cluster, "--since-start", "--client", client, *words)["clients"]
    return found


def first_advice(report):
    return {one["code"]: one for one in reversed(report["advice"])}


@pytest.mark.seconds(20)
def test_among_50_clients_the_costly_and_the_throttled_ones_are_named_first(system):
    cluster = Cluster(system, FIXED_LEADERS)
    start_mixed_clients(cluster)
    rest = Rest(cluster.addresses[2])
    expected = {
        "small-batches": "eager",
        "short-connections": "kafka-python-producer-*",
        "throttled": "capped",
    }

    def has_all_advice(report):
        return {code: one["client"] for code, one in first_advice(report).items()} == expected and report

    report = eventually(lambda: has_all_advice(listing(cluster)))
    advice = first_advice(report)
    assert advice["small-batches"]["setting"] == "linger.ms"
    assert advice["throttled"]["setting"] == "producer_byte_rate"
    assert "keep one producer" in advice["short-connections"]["remedy"]
    assert report["rowCount"] >= 50
    eventually(lambda: has_all_advice(rest.get("clients")))

    def first(order):
        return rest.get(f"clients?intervalMs=500&limit=1&sort={order}")["clients"][0]["clientIds"]["names"][0]

    eventually(lambda: first("batches") == "eager")
    eventually(lambda: first("throttled") == "capped")
    eventually(lambda: first("connects").startswith("kafka-python-producer-"))
    assert row(cluster, "app-7")["libraries"]["names"][0].startswith("confluent-kafka-python ")
    eventually(lambda: row(cluster, "reader-3")["topics"]["names"] == ["orders"])
    assert cluster.total('dmq_quota_throttle_seconds_total{quota="producer_byte_rate"}') > 0
    assert "capped" not in cluster.metrics_page(1)
    assert listing(cluster, "--since-start", "--client", "dmq-node-1")["clients"] == []
    eventually(lambda: 'advice: client "eager" at 127.0.0.1 sends' in cluster.dmq("top", "-n", 1))


@pytest.mark.seconds(6)
def test_the_counters_agree_with_the_statistics_of_librdkafka(system):
    cluster = Cluster(system, FIXED_LEADERS)
    cluster.dmq("topic", "create", "orders", "--partitions", 6)
    cluster.catch_up()
    reports = {"writer": [], "reader": []}

    def settings(name):
        statistics = {
            "statistics.interval.ms": 100,
            "stats_cb": lambda s: reports[name].append(json.loads(s)),
        }
        return {**cluster.client_settings, "client.id": name, **statistics}

    def agrees(name, client, figures):
        count = len(reports[name])
        while len(reports[name]) < count + 2:
            client.poll(0.05)
        theirs, ours = figures(reports[name]), row(cluster, name)["counts"]
        print(theirs, ours)
        return {key: ours[key] for key in theirs} == pytest.approx(theirs, rel=0.02)

    def of_network(all_reports):
        last = all_reports[-1]
        return {"requests": last["tx"], "receivedBytes": last["tx_bytes"], "sentBytes": last["rx_bytes"]}

    def of_producer(all_reports):
        windows = [topic["batchcnt"] for one in all_reports for topic in one["topics"].values()]
        batches = {"batches": sum(window["cnt"] for window in windows)}
        return of_network(all_reports) | batches | {"producedRecords": all_reports[-1]["txmsgs"]}

    producer = Producer(settings("writer") | {"compression.type": "lz4", "acks": 1, "batch.num.messages": 20})
    for number in range(RECORD_COUNT):
        producer.produce("orders", os.urandom(20).hex() * 5, str(number))
    assert producer.flush(PATIENCE_SECONDS) == 0
    eventually(lambda: agrees("writer", producer, of_producer))
    written = row(cluster, "writer")
    assert (written["codecs"][0], written["acks"], written["topics"]["names"]) == ("lz4", ["1"], ["orders"])

    small = {"group.id": "g", "max.partition.fetch.bytes": 1000}
    with contextlib.closing(Consumer(settings("reader") | small)) as consumer:
        consumer.assign([TopicPartition("orders", partition, 0) for partition in range(6)])
        records = []
        eventually(
            lambda: records.extend(consumer.consume(RECORD_COUNT, 0.2)) or len(records) >= RECORD_COUNT
        )
        eventually(lambda: agrees("reader", consumer, of_network))
    fetched = row(cluster, "reader")["counts"]["fetchedBytes"]
    assert fetched == pytest.approx(written["counts"]["producedBytes"], rel=0.02)


def test_client_ids_stay_text_in_tables_json_and_on_a_terminal(system):
    cluster = Cluster(system, ALONE, voters=1)
    names = [MARKUP, "a\x1b[2Jb\nc", '"; $(reboot)', ""]
    with contextlib.ExitStack() as stack:
        for name in [*names, "x" * 30_000]:
            stack.enter_context(greet(cluster.addresses[1], name))
        rest = Rest(cluster.addresses[1])
        for name in names:
            assert row(cluster, name)["clientIds"]["names"] == [name]
            served = rest.get(f"clients?intervalMs=0&client={urllib.parse.quote(name)}")
            assert [one["clientIds"]["names"] for one in served["clients"]] == [[name]]
        assert row(cluster, "x" * 253 + "...")["connections"] == 1
        table = cluster.dmq("client", "list", "--since-start", "--by", "all")
        assert MARKUP in table
        assert "a\\u001b[2Jb\\nc" in table
        assert "\x1b" not in table

        keyboard, terminal = os.openpty()
        command = [system.dmq, "top", "--interval", "100ms", "-b", cluster.bootstrap]
        with open(keyboard, "rb", 0) as screen, subprocess.Popen(command, stdout=terminal) as top:
            os.close(terminal)
            shown = b""
            while shown.count(b"\x1b[?7h") < 2:
                shown += screen.read(4096)
            top.send_signal(signal.SIGINT)
    assert b"a\\u001b[2Jb" in shown
    assert b"\x1b[2J" not in shown


def test_a_producer_without_acknowledgements_has_its_errors_counted(system):
    cluster = Cluster(system, ALONE, voters=1)
    cluster.dmq("topic", "create", "small", "-c", "max.message.bytes=100")
    producer = Producer({**cluster.client_settings, "client.id": "blind", "acks": 0, "log_level": 0})
    producer.produce("small", "x" * 1000)
    producer.flush(PATIENCE_SECONDS)
    eventually(lambda: row(cluster, "blind")["errorCodes"] == {"MESSAGE_TOO_LARGE": 1})


@pytest.mark.lanes(1)
@pytest.mark.seconds(5)
def test_a_flood_of_client_ids_is_summed_within_bounded_memory(system):
    cluster = Cluster(system, ALONE, voters=1)
    address, count = cluster.addresses[1], 100_000

    def resident_bytes():
        status = Path(f"/proc/{cluster.running[1].pid}/status").read_text()
        return int(re.search(r"RssAnon:\s+(\d+)", status)[1]) << 10

    with greet(address, "steady"), greet(address, "flood") as peer, peer.makefile("rb") as answers:
        before = resident_bytes()
        for start in range(0, count, 100):
            ids = (f"{number:x>1000}"[::-1] for number in range(start, start + 100))
            frames = [struct.pack(">hhi", API_VERSIONS, 0, 7) + text_field(one) for one in ids]
            peer.sendall(b"".join(struct.pack(">i", len(frame)) + frame for frame in frames))
            for _ in frames:
                answers.read(struct.unpack(">i", answers.read(4))[0])
        assert resident_bytes() - before < 16 << 20
        report = listing(cluster, "--since-start")
        assert row(cluster, "steady")["connections"] == 1
    assert report["rowCount"] <= 4096 + 3
    assert report["total"]["counts"]["requests"] == pytest.approx(count, abs=100)
    assert report["unnamed"]["counts"]["requests"] > count - 4200
    assert "(unnamed clients)" in cluster.dmq("client", "list", "--since-start", "--limit", 1)


@pytest.mark.seconds(6)
def test_users_errors_and_topics_are_shown_only_to_who_may_describe_them(system):
    settings = {**SMALL_NODES, **SECURED_NODES, "sasl.mechanism.controller.protocol": "PLAIN"}
    cluster = Cluster(system, FIXED_LEADERS, defaults=settings, listener="CLIENTS", starts=False)

    def login(user):
        return ["-X", "sasl.mechanism=PLAIN", "-X", "sasl.password=secret", "-X", f"sasl.username={user}"]

    cluster.start(1, 2, 3)
    admin, bob = (Rest(cluster.addresses[1], basic(user)) for user in ("admin", "bob"))
    eventually(lambda: len(admin.get("metadata/brokers")["brokers"]) == 3)
    sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.password": "secret"}
    sasl |= {**cluster.client_settings, "sasl.username": "admin", "log_level": 0}
    creator = AdminClient(sasl | {"client.id": "creator"})
    for _ in range(3):
        creator.create_topics([NewTopic("payroll", 3)])["payroll"].exception()
    producer = Producer(sasl | {"client.id": "writer"})
    for partition in range(3):
        eventually(lambda: len(producer.list_topics("payroll").topics["payroll"].partitions) == 3)
        producer.produce("payroll", "x", partition=partition)
    assert producer.flush(PATIENCE_SECONDS) == 0
    guesser = Producer(sasl | {"client.id": "guesser", "sasl.password": "wrong"})

    def of(rest, client):
        return rest.get(f"clients?intervalMs=0&client={client}")["clients"]

    eventually(lambda: guesser.poll(0.1) >= 0 and of(admin, "guesser"))
    assert of(admin, "guesser")[0]["errorCodes"]["SASL_AUTHENTICATION_FAILED"] >= 1
    assert of(admin, "creator")[0]["errorCodes"]["TOPIC_ALREADY_EXISTS"] == 2
    (written,) = of(admin, "writer")
    assert (written["topics"]["names"], written["counts"]["producedRecords"] >= 3) == (["payroll"], True)
    of_user = listing(cluster, "--since-start", "--by", "user", "--user", "User:admin", *login("admin"))
    assert {"writer", "creator"} <= set(of_user["clients"][0]["clientIds"]["names"])

    bob.get("clients", 403)
    assert "User:bob" in cluster.dmq("client", "list", *login("bob"), status=1)
    admin.allow("bob", "Describe", "Cluster", "kafka-cluster")
    for node in cluster.nodes:
        Rest(cluster.addresses[node], basic("admin")).get("metadata/brokers?consistency=linearizable")
    for report in (listing(cluster, "--since-start", *login("bob")), bob.get("clients?intervalMs=0")):
        assert "writer" in json.dumps(report)
        assert "payroll" not in json.dumps(report)
        assert "dmq-node" not in json.dumps(report)
    assert bob.get("clients?intervalMs=0&topic=payroll")["clients"] == []


@pytest.mark.seconds(8)
def test_top_names_a_broker_that_is_away_and_counts_it_again_when_it_returns(system):
    cluster = Cluster(system)
    _, log = system.start("top", system.dmq, "top", "--json", "--interval", "200ms", "-b", cluster.bootstrap)

    def states():
        lines = [line for line in log.read_text().splitlines(keepends=True) if line.endswith("}\n")]
        return lines and [broker["state"] for broker in json.loads(lines[-1])["brokers"]]

    eventually(lambda: states() == ["counted"] * 3)
    cluster.stop(2)
    eventually(lambda: states() == ["counted", "offline", "counted"])
    cluster.catch_up()
    assert "broker 2 is offline" in cluster.dmq("client", "list", "--interval", "1ms", status=1)
    cluster.start(2)
    eventually(lambda: states() == ["counted"] * 3)
