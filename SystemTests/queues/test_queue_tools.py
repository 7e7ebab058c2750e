"""Share groups in the command line, REST, backups, dmq-dump-log and dmq-bench."""

import json
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
import pytest

from clusters import Cluster
from commands import dmq
from harness import SECURED_NODES
from leaders import WITHOUT_DEMOTIONS
from queue_commands import SMALL, Queue, values
from rest_client import TIMEOUT_SECONDS, basic
from scripts.waiting import eventually

pytestmark = pytest.mark.seconds(5)


@pytest.fixture
def queue(system):
    broker = system.broker(SMALL, system.folder / "data")
    yield Queue(system, broker.address)
    assert broker.stop() == 0


def test_commands_take_reset_and_delete_a_queue(queue):
    queue.create().write("abcde")
    assert values(queue.json("consume jobs --share workers -n 2")) == "ab"
    rest = queue.json("consume jobs --share workers --exit")
    assert (values(rest), {record["deliveryCount"] for record in rest}) == ("cde", {1})
    assert "leave out --from" in queue.dmq("consume jobs --share workers --from 3", 2)
    queue.dmq("group reset-offsets workers --shift-by=-2 --execute")
    assert queue.drain() == "de"
    assert "whole topics" in queue.dmq("group delete-offsets workers -t jobs:0", 1)
    queue.dmq("group delete-offsets workers -t jobs")
    assert queue.json("group describe workers")[0]["offsets"] == []
    queue.dmq("group delete workers")
    queue.dmq("group reset-offsets others --share -t jobs --to-offset 4 --execute")
    assert [(group["group"], group["type"]) for group in queue.json("group list")] == [("others", "share")]


def test_a_queue_that_nobody_has_created_is_refused(queue):
    queue.rest.create_topic("jobs")
    queue.write("a")
    assert "no queue workers" in str(queue.try_receive(status=404))
    assert "no queue workers" in queue.dmq("consume jobs --share workers --exit", 1)
    assert queue.json("group list") == []
    queue.dmq("queue create workers --topic jobs")
    assert values(queue.receive()) == "a"


def test_a_job_that_is_due_after_the_retention_is_refused(system, queue):
    def send(days, status):
        due = str(int((time.time() + days * 86_400) * 1000))
        job = {"value": "a", "headers": [{"key": "dmq-deliver-at", "value": due}]}
        answer = queue.rest.post("storage/topics/jobs/partitions/0", job, status)
        line = f"produce jobs --header dmq-deliver-at={due} -b {queue.address}"
        return str(answer), dmq(system, line, b"a\n", 0 if status == 201 else 1)

    queue.dmq("queue create jobs -p 1")
    assert all("would delete it before" in text for text in send(15, 400))
    send(13, 201)
    queue.dmq("config set --topic jobs retention.ms=30d")
    send(15, 201)
    assert queue.dmq("consume jobs --exit").split() == ["a"] * 4


def test_all_tools_show_the_same_records(system, queue):
    queue.with_each_state()
    expected = {"waiting": 2, "inFlight": 1, "delayed": 3, "dead": 4, "archiving": 4, "blocked": 2}
    described = queue.rest.get("queues/workers")
    (line,) = queue.json("group describe workers")[0]["offsets"]
    for found in (line, described["records"], queue.rest.get("queues")["queues"][0]["records"]):
        assert {name: found[name] for name in expected} == expected
    assert line["blockingKey"] == described["partitions"][0]["blockingKey"] == "k"
    assert described["settings"]["dmq.share.retry.backoff.ms"] == "600000"
    assert "4 dead letters not written yet; 2 blocked, most by key k" in queue.dmq("group describe workers")
    readers = queue.rest.get("metadata/topics/jobs/groups")
    assert readers["isComplete"]
    assert readers["groups"][0]["lag"] == queue.rest.get("groups/workers")["totalLag"] == line["lag"] == 10
    assert queue.rest.get("lag")["groups"] == []
    queue.rest.get("queues/missing", 404)
    command = [system.dmq.with_name("dmq-dump-log"), "--print-data-log", "--json", system.folder / "data"]
    dump = system.run(*command).output
    for text in ("ShareSnapshot", "ShareGroupMetadata", '"firstOffset":3', "retryTime", "deadCount"):
        assert text in dump


def test_a_receipt_settles_only_its_own_delivery(queue):
    queue.create().write("ab")
    a, b = queue.receive(2)
    assert queue.try_receive("waitMs=50")["records"] == []
    assert queue.acknowledge(release=[a], renew=[b]) == {}
    (again,) = queue.receive(2)
    assert (again["value"], again["deliveryCount"]) == ("a", 2)
    assert queue.acknowledge(accept=[a, b]) == {a["receipt"]: "invalid_record_state"}
    assert queue.acknowledge(accept=[again]) == {}
    assert queue.rest.get("queues/workers")["partitions"][0]["startOffset"] == 2

    member = a["receipt"].rpartition(":")[2]
    for wrong in ("x", [1], ["jobs:0"], [a["receipt"]] * 2, [f"jobs:0:{n}:{member}" for n in range(1001)]):
        queue.rest.post("queues/workers/acknowledge", json.dumps({"accept": wrong}).encode(), 400)
    for place in (f"jobs:0:{2**63 - 1}", "jobs:7:0", "missing:0:0"):
        assert queue.acknowledge(accept=[{"receipt": f"{place}:{member}"}])
    queue.rest.post("queues/workers/topics/missing/receive", status=404)


def test_a_call_stops_waiting_when_its_caller_has_gone(queue):
    queue.create().try_receive()
    host, port = queue.address.split(":")
    path = "/api/v1/queues/workers/topics/jobs/receive?waitMs=30s"
    with socket.create_connection((host, int(port)), timeout=20) as connection:
        connection.sendall(f"POST {path} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
        connection.shutdown(socket.SHUT_WR)
        assert b" 200 " in connection.recv(100)


def test_offsets_without_records_are_finished(system):
    queue = Queue(system, system.broker({**SMALL, "log.cleaner.backoff.ms": "100"}).address)
    queue.create(config={"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": "0"})
    producer = confluent_kafka.Producer({"bootstrap.servers": queue.address, "linger.ms": 100})
    for key, value in zip("1222", "abcd", strict=True):
        producer.produce("jobs", value, key)
    assert producer.flush(TIMEOUT_SECONDS) == 0

    def is_compacted():
        queue.write("z", key="last")
        return values(queue.rest.get("storage/topics/jobs/partitions/0")["records"]).startswith("ad")

    eventually(is_compacted)
    jobs = queue.receive() + queue.receive()
    assert (values(jobs), queue.acknowledge(accept=jobs)) == ("ad", {})
    assert queue.rest.get("queues/workers")["partitions"][0]["startOffset"] >= 4
    assert set(queue.drain()) == {"z"}


def test_a_redrive_names_what_is_missing(queue):
    assert "there is no queue workers" in queue.dmq("group redrive workers", 1)
    queue.create().write("a")
    queue.receive(1)
    assert "no dead-letter topic" in queue.dmq("group redrive workers", 1)


@pytest.mark.parametrize("copies", ["true", "false"])
def test_dead_letters_are_shown_and_sent_back_once(queue, copies):
    prefix = "errors.deadletterqueue"
    queue.rest.create_topic("dlq.jobs", config={f"{prefix}.group.enable": True})
    queue.create(f"{prefix}.topic.name=dlq.jobs {prefix}.copy.record.enable={copies}")
    queue.write("abc", key="k", headers={"trace": "7"})
    queue.acknowledge(reject=queue.receive(3))
    eventually(lambda: values(queue.json("group dead-letters workers")) == "abc")
    assert queue.dmq("group dead-letters workers").count("jobs-0") == 3
    assert "3 dead letters would be" in queue.dmq("group redrive workers --dry-run")
    assert queue.json("group redrive workers -n 1")[0]["sent"] == 1
    assert values(queue.json("group dead-letters workers")) == "bc"
    assert values(queue.json("group dead-letters workers --all")) == "abc"
    (job,) = queue.receive(3)
    assert (job["key"], job["value"], job["headers"]) == ("k", "a", [{"key": "trace", "value": "7"}])
    queue.acknowledge(accept=[job])

    for group, topic in (("others", "jobs"), ("workers", "dlq.jobs")):
        origin = {"group": group, "topic": topic, "partition": "0", "offset": "0"}
        queue.write("x", topic="dlq.jobs", headers={f"__dlq.errors.{k}": v for k, v in origin.items()})
    queue.dmq("topic trim jobs --before-offset 2")
    complaints = queue.dmq("group redrive workers", 1)
    assert "does not read" in complaints
    assert ("offset 1 of jobs-0 is skipped" in complaints) == (copies == "false")
    assert queue.json("group redrive workers")[0]["sent"] == 0
    assert queue.drain() == ("bc" if copies == "true" else "c")


def test_a_restored_queue_has_its_settings_and_its_unfinished_records(system, queue):
    queue.create("dmq.share.retry.backoff.ms=5s").write("abcde")
    queue.acknowledge(accept=queue.receive(3))
    queue.dmq("topic trim jobs --before-offset 2")
    queue.dmq("config set --group later dmq.share.key.order.enable=true")
    folder = system.new_path("backup")
    queue.dmq(f"backup {folder}")
    restored = Queue(system, system.broker(SMALL).address)
    restored.dmq(f"restore {folder}")
    assert restored.dmq("config get --group workers dmq.share.retry.backoff.ms") == "5000\n"
    assert restored.dmq("config get --group later dmq.share.key.order.enable") == "true\n"
    assert restored.drain() == "de"
    restored.dmq(f"restore {folder}")
    assert restored.drain() == ""


def wait_for_brokers(queue):
    eventually(lambda: json.dumps(queue.rest.get("metadata/brokers")).count("ONLINE") == 3)


def test_any_node_serves_workers_with_their_own_permissions(system):
    cluster = Cluster(system, SECURED_NODES | WITHOUT_DEMOTIONS, defaults=SMALL, listener="CLIENTS")
    admin = Queue(system, cluster.addresses[1], basic("admin"))
    wait_for_brokers(admin)
    admin.rest.create_topic("jobs")
    login = "-X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=secret"
    admin.dmq(f"config set --group workers share.auto.offset.reset=latest {login}")
    admin.rest.get("metadata/brokers?consistency=linearizable")
    assert admin.try_receive()["records"] == []
    # The turns of an idle long poll store nothing; only its beginning does.
    state = "storage/topics/__share_group_state/partitions/0"
    stored = len(admin.rest.get(state)["records"])
    assert admin.rest.send("POST", "queues/workers/topics/jobs/receive?waitMs=2000").status == 200
    assert len(admin.rest.get(state)["records"]) <= stored + 2
    admin.write("abcd")
    body = {"accept": [admin.receive()[0]["receipt"]]}
    bobs = [Queue(system, cluster.addresses[node], basic("bob")) for node in cluster.nodes]

    def refuses(bob, error):
        calls = (("topics/jobs/receive", None), ("acknowledge", body))
        answers = [bob.rest.post(f"queues/workers/{path}", content, 403) for path, content in calls]
        return {answer["error"] for answer in answers} == {error}

    admin.rest.allow("bob", "Describe", "Topic", "jobs")
    eventually(lambda: all(refuses(bob, "group_authorization_failed") for bob in bobs))
    assert all(bob.rest.get("queues")["queues"] == [] for bob in bobs)
    admin.rest.allow("bob", "Read", "Group", "workers")
    eventually(lambda: all(refuses(bob, "topic_authorization_failed") for bob in bobs))
    admin.rest.allow("bob", "Read", "Topic", "jobs")
    path = "storage/topics/jobs/partitions/0"
    eventually(lambda: all(bob.rest.send("GET", path).status == 200 for bob in bobs))
    for number, bob in enumerate(bobs):
        assert bobs[number - 1].acknowledge(accept=bob.receive()) == {}
        assert bob.rest.get("queues/workers")["settings"] is None


def test_workers_read_all_leaders_and_outlast_one(system):
    cluster = Cluster(system, WITHOUT_DEMOTIONS, defaults=SMALL)
    queue = Queue(system, cluster.addresses[1])
    wait_for_brokers(queue)
    queue.create(partitions=3, replicationFactor=3)
    # A leader that lacks the group's setting would begin at the end of its partition.
    cluster.catch_up()
    with ThreadPoolExecutor() as pool:
        for partition in range(3):
            waiting = pool.submit(queue.receive)
            queue.write("r", partition)
            assert queue.acknowledge(accept=waiting.result()) == {}
    for partition in range(3):
        queue.write("r", partition)
    # No run takes more than it prints.
    for _ in range(3):
        assert queue.json("consume jobs --share workers -n 1")[0]["deliveryCount"] == 1
    worker, output = system.start(
        "worker", system.dmq, "consume", "jobs", "--share", "workers", "-b", queue.address
    )

    def work(letters):
        for partition, letter in enumerate(letters):
            command = [system.dmq, "produce", "jobs", "-p", str(partition), "-b", queue.address]
            subprocess.run(command, input=letter, text=True, check=True)
        eventually(lambda: set(letters) <= set(output.read_text().splitlines()))

    work("abc")
    assert len(queue.rest.get("queues/workers")["members"]) == 1
    cluster.stop(3, kills=True)
    work("def")
    worker.terminate()
    assert worker.wait(TIMEOUT_SECONDS) == 0
    assert "r" not in output.read_text().splitlines()


@pytest.mark.parametrize(
    "options, row_count",
    [
        ("throughput", 3),
        ("members --members 3 --work 1ms", 3),
        # Long enough for idle threads to end, which must not end the broker.
        pytest.param("delayed --delay 12s", 2, marks=pytest.mark.release),
    ],
)
def test_the_benchmark_gets_each_record_once(system, options, row_count):
    settings = [f"--set={name}={value}" for name, value in SMALL.items()]
    command = [system.dmq.with_name("dmq-bench"), "queue", "--json", "--directory", system.folder, *settings]
    done = system.run(*command, "--records", 5000, "--scenario", *options.split())
    assert (done.status, done.output.count('"what"')) == (0, row_count)


def test_rest_workers_get_the_first_records_of_an_added_partition(queue):
    queue.create().write("a")
    assert queue.acknowledge(accept=queue.receive()) == {}
    queue.dmq("config set --group workers share.auto.offset.reset=latest")
    queue.dmq("topic alter jobs --partitions 2")
    queue.write("b", partition=1)
    assert values(queue.receive()) == "b"
