"""dmq-bench run: workload files, its checks, and what it leaves behind."""

import json
import re
import signal
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from bench_runs import BRIEF, CLEAN, Run, bench, each, far_broker, is_writing, names, write
from cheating_proxy import Cheat, Cheater, RequestProxy
from commands import dmq
from distant_links import DistantLink
from harness import SECURED, suspend
from scripts.ports import free_port
from scripts.waiting import eventually

WORKLOAD = """\
name: two topics
topics: 2
partitionsPerTopic: 3
keyDistributor: "KEY_ROUND_ROBIN"
messageSize: 100
payloadFile: "payload/100.data"
subscriptionsPerTopic: 2
consumerPerSubscription: 2
producersPerTopic: 2
producerRate: 1000
consumerBacklogSizeGB: 0
testDurationMinutes: 15
"""

DRIVER = """\
name: Kafka
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 1
topicConfig: |
  retention.ms=600000
commonConfig: |
  bootstrap.servers={address}
  security.protocol=SASL_PLAINTEXT
  sasl.mechanism=PLAIN
  sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
    username="admin" password="secret";
producerConfig: |
  acks=1
  linger.ms=1
  compression.type=lz4
  send.buffer.bytes=1000
consumerConfig: |
  enable.auto.commit=false
"""


@pytest.mark.seconds(5)
def test_the_files_of_openmessaging_run_with_their_settings(system):
    broker = system.broker(SECURED)
    write(system, "omb/driver.yaml", DRIVER.format(address=broker.address))
    write(system, "omb/payload/100.data", "x" * 100)
    write(system, "omb/workloads/load.yaml", WORKLOAD)
    outcome = bench(system, "run", "omb/workloads/load.yaml", "-d", "omb/driver.yaml", *BRIEF, "--json")

    result = outcome.result
    assert result["check"] == CLEAN
    assert 0 < result["written"]["records"] <= 1000
    assert result["written"]["bytes"] == 110 * result["written"]["records"]
    assert result["read"]["records"] == 2 * result["written"]["records"]
    expected = {"acks": "1", "codec": "lz4", "retention.ms": "600000", "consumers": "8", "security": "SASL"}
    assert expected.items() <= result["settings"].items()
    assert "omb/driver.yaml, line 16: send.buffer.bytes has no effect" in outcome.errors
    [saved] = system.folder.glob("load-*.json")
    assert "secret" not in saved.read_text()


@pytest.mark.seconds(10)
@pytest.mark.parametrize("workload", ["throughput", "transactions", "queue"])
def test_a_built_in_workload_removes_only_its_own_topics_and_groups(system, workload):
    broker = system.broker({"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"})
    dmq(system, f"topic create dmq-bench-mine -b {broker.address}")
    result = bench(system, "run", workload, *BRIEF, "--json", "-b", broker.address).result
    assert result["check"] == {**CLEAN, "reordered": None if workload == "queue" else 0}
    assert result["read"]["records"] == result["written"]["records"] > 0
    assert names(system, broker.address, "topic") == ["dmq-bench-mine"]
    assert names(system, broker.address, "group") == []
    assert dmq(system, f"topic list --deleted --json -b {broker.address}") == ""


@pytest.mark.seconds(10)
@pytest.mark.parametrize(
    "workload, groups, codec, batch",
    [("tls-keyed", 3, "lz4", 16384), ("tls-fan-out", 4, "none", 131072), ("bulk-zstd", 1, "zstd", 131072)],
)
def test_the_shapes_of_production_run_over_tls_with_their_codecs(system, workload, groups, codec, batch):
    dmq(system, f"tls make-test-certificates {system.folder}/tls")
    lines = (system.folder / "tls/node.properties").read_text().splitlines()
    settings = dict(line.split("=", 1) for line in lines if line.startswith("ssl."))
    broker = system.broker(settings | {"listeners": "SSL://127.0.0.1:0", "offsets.topic.num.partitions": "1"})
    access = ["-b", broker.address, "--config", "tls/client.properties"]
    outcome = bench(system, "run", workload, *BRIEF, "--rate", 2000, "--json", *access)

    result, written = outcome.result, outcome.result["written"]
    assert result["check"] == CLEAN and result["read"]["records"] == groups * written["records"] > 0
    assert {"codec": codec, "batch": str(batch), "security": "TLS"}.items() <= result["settings"].items()
    assert (written["batchBytes"] < 0.7 * written["bytes"]) == (codec != "none")
    assert "meant for TLS" not in outcome.errors + outcome.output


@pytest.mark.seconds(5)
def test_a_workload_for_tls_says_that_the_connections_have_none(system):
    broker = system.broker({"offsets.topic.num.partitions": "1"})
    words = ["run", "tls-fan-out", *BRIEF, "--rate", 100, "--json", "-b", broker.address]
    outcome = bench(system, *words)
    assert "meant for TLS" in outcome.errors and "meant for TLS" in outcome.result["notes"][0]
    assert outcome.result["settings"]["security"] == "none"
    assert bench(system, *words, "--set", "expectsTLS=false", "--dry-run").errors == ""


def test_all_other_properties_replace_those_of_a_workload_which_cannot_choose_the_cluster(system):
    def dry_run(*options):
        return bench(system, "run", "bulk-zstd", "--dry-run", *options)

    write(system, "driver.yaml", "producerConfig: compression.type=gzip\n")
    write(system, "client.properties", "compression.type=snappy\n")
    options = []
    for more, codec in [
        ([], "zstd"),
        (["--driver", "driver.yaml"], "gzip"),
        (["--config", "client.properties"], "snappy"),
        (["-X", "compression.type=none"], "none"),
    ]:
        options += more
        assert {f"codec {codec}", "batch 131072"} <= set(dry_run(*options).output.splitlines())
    redirected = dry_run("--set", "clientConfig=bootstrap.servers=127.0.0.1:1")
    assert "--set: bootstrap.servers has no effect" in redirected.errors


@pytest.mark.seconds(8)
def test_consumers_wait_for_a_backlog_and_drain_it(system):
    with DistantLink() as link:
        address = far_broker(system, link)
        # About 10,700 records.
        small = ["--set", "consumerBacklogSizeGB=0.01", "--rate", 4000, "--duration", "1s", "--warm-up", "0s"]
        run = Run(system, "run", "backlog", *small, "--json", "-b", address)
        fetched = []
        eventually(lambda: fetched.append(link.homeward.byte_count) or link.outward.byte_count > 8e6)
        result = run.wait().result
    assert fetched[-2] < 1e6, "the backlog has left the broker before it was complete"
    assert result["check"] == CLEAN
    assert 2e9 < result["backlog"]["builtNanoseconds"] < result["backlog"]["drainedNanoseconds"]
    assert result["endToEndMicroseconds"]["max"] > 2e6


@pytest.mark.seconds(10)
def test_the_rate_follows_a_ramp(system):
    broker = system.broker()
    # Records that are late at the end of a run are not sent, so the ramp ends well before that.
    ramp = "2s=900, 2s=0, 3s=0, 3s=200, 4s=200, 4s=0"
    options = each("--set", {"producerRate": 100, "producerRateRamp": ramp})
    options += ["--duration", "8s", "--warm-up", "0s", "-o", "result.json", "-b", broker.address]
    result = bench(system, "run", "ramp", *options, "--json").result
    assert result["check"] == CLEAN and result["written"]["records"] == pytest.approx(1200, abs=20)
    assert result["settings"]["ramp"] and len(result["ramp"]) == 6
    assert not any("rate was not reached" in note for note in result["notes"])
    assert "has no effect with --rate" in bench(system, "run", "ramp", "--rate", 5, "--dry-run").errors
    unpaced = ["run", "ramp", "--set", "producerRate=unlimited", "--dry-run"]
    assert "needs a producerRate" in bench(system, *unpaced, status=2).errors


@pytest.mark.seconds(8)
def test_all_producers_share_one_budget_of_memory(system):
    broker = system.broker()
    shape = each("--set", {"producersPerTopic": 100, "messageSize": 8000, "subscriptionsPerTopic": 0})
    options = ["--set", "producerRate=unlimited", "--memory", "16MiB", "--duration", "1h", "--warm-up", "0s"]
    run = Run(system, "run", "many-clients", *shape, *options, "--json", "-b", broker.address)
    eventually(lambda: is_writing(system, broker.address))
    suspend(broker.process)
    # Without a budget, the producers fill 3 GiB in about this time.
    time.sleep(3)
    peak = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{run.process.pid}/status").read_text())
    broker.process.send_signal(signal.SIGCONT)
    run.signal(signal.SIGINT)
    assert run.wait(130).result["settings"]["all-buffers"] == str(16 << 20)
    assert int(peak[1]) < 200 << 10


@pytest.mark.seconds(12)
@pytest.mark.parametrize("fate", [signal.SIGKILL, signal.SIGSTOP])
def test_an_interrupted_run_ends_without_its_broker_and_names_its_topics(system, fate):
    broker = system.broker()
    options = ["--set", "messageSize=30", "--duration", "1h", "--warm-up", "0s", "-b", broker.address]
    run = Run(system, "run", "latency", *options)
    eventually(lambda: is_writing(system, broker.address))
    (topic,) = names(system, broker.address, "topic")
    broker.process.send_signal(fate)
    run.signal(signal.SIGINT)
    # The waits take up to 15 s, and each step of a clean-up would add 10 s.
    run.process.wait(23)
    assert f"topic {topic} and its siblings may remain" in run.wait(130).errors


@pytest.mark.seconds(8)
@pytest.mark.parametrize("cheat", Cheat)
def test_a_mishandled_batch_is_reported(system, cheat):
    port, cheater = free_port(), Cheater(cheat, victim=5)
    with RequestProxy(port, cheater.answer) as proxy:
        address = f"127.0.0.1:{proxy.port}"
        system.broker(
            {"listeners": f"PLAINTEXT://127.0.0.1:{port}", "advertised.listeners": f"PLAINTEXT://{address}"}
        )
        # The digits tell how many records a request has.
        write(system, "value", "." * 90 + "0123456789")
        properties = ["acks=1", "max.in.flight.requests.per.connection=1", "linger.ms=20"]
        options = ["--set", "partitionsPerTopic=1", "--set", "messageSize=100", "--set", "payloadFile=value"]
        options += [word for pair in properties for word in ("-X", pair)]
        options += ["--duration", "5s", "--warm-up", "0s"]
        result = bench(system, "run", "latency", *options, "--json", "-b", address, status=1).result
    assert result["check"] == {**CLEAN, cheat.value: cheater.request.count(b"0123456789")}


@pytest.mark.seconds(5)
def test_an_interrupted_run_keeps_its_result_and_cleans_up(system):
    broker = system.broker()
    options = ["--duration", "1h", "--warm-up", "0s", "-o", "result.json", "-b", broker.address]
    run = Run(system, "run", "latency", "--set", "messageSize=30", *options)
    eventually(lambda: is_writing(system, broker.address))
    run.signal(signal.SIGINT)
    assert "the run was interrupted" in run.wait(130).output
    result = json.loads((system.folder / "result.json").read_text())
    assert result["interrupted"]
    assert result["written"]["records"] >= 50
    assert names(system, broker.address, "topic") == []


def machines(system, address, *options):
    """Two of them. The second one's clock is an hour ahead."""
    words = ["run", "keyed", "--machines", 2, "--set", "partitionsPerTopic=8", "--rate", 1000, *options]
    ahead = ("unshare", "--map-root-user", "--time", "--monotonic", "3600")
    return [
        Run(system, *words, "--json", "-o", f"{number}.json", "-b", address, before=before)
        for number, before in enumerate([(), ahead])
    ]


@pytest.mark.seconds(10)
def test_machines_with_different_clocks_share_a_run_and_give_one_result(system):
    broker = system.broker()
    options = ["--duration", "8s", "--warm-up", "0s", "-X", "linger.ms=100"]
    first, second = (run.wait().result for run in machines(system, broker.address, *options))
    for name in ("written", "read", "endToEndMicroseconds", "check", "clockErrorNanoseconds"):
        assert first[name] == second[name]
    assert first["check"] == CLEAN
    # Each machine writes half of them.
    assert 4000 < first["written"]["records"] == first["read"]["records"] <= 8000
    # A record waits for half of the linger time, on average. An hour would show either way.
    error = first["clockErrorNanoseconds"] / 1000
    assert 40_000 - error < first["endToEndMicroseconds"]["mean"]
    assert first["endToEndMicroseconds"]["max"] < 60e6
    assert names(system, broker.address, "topic") == []


@pytest.mark.seconds(10)
def test_a_signal_on_one_machine_ends_the_run_on_all(system):
    broker = system.broker()
    runs = machines(system, broker.address, "--duration", "1h", "--warm-up", "0s", "--set", "messageSize=30")
    eventually(lambda: is_writing(system, broker.address))
    runs[1].signal(signal.SIGINT)
    assert all(run.wait(130).result["interrupted"] for run in runs)
    assert names(system, broker.address, "topic") == []


@pytest.mark.release
@pytest.mark.seconds(80)
@pytest.mark.parametrize("dies_first", [True, False])
def test_a_machine_keeps_its_result_when_the_other_one_dies(system, dies_first):
    """The first machine is the one with the lower ID. It removes the topics."""
    broker = system.broker()
    words = ["run", "keyed", "--machines", 2, "--duration", "1h", "--warm-up", "0s", "--rate", 1000]
    words += each("--set", {"messageSize": 30, "partitionsPerTopic": 4})
    meeting, runs, ids = MeetingTopic(system, broker.address), [], []
    for number in range(2):
        runs.append(Run(system, *words, "--json", "-o", f"{number}.json", "-b", broker.address))
        ids.extend(eventually(lambda: {int(one) for one in meeting.senders(0)} - set(ids)))
    eventually(lambda: is_writing(system, broker.address))
    victim = ids.index(min(ids) if dies_first else max(ids))
    runs[victim].signal(signal.SIGKILL)
    outcome = runs[1 - victim].wait(1)
    assert "does not answer" in outcome.result["firstError"]
    assert outcome.result["written"]["records"] > 0
    assert "check" not in outcome.result
    left = names(system, broker.address, "topic")
    assert any(name.endswith("-0") for name in left) == dies_first
    assert all(name.removesuffix("-0") in outcome.errors for name in left)


class MeetingTopic:
    NAME = "dmq-bench-meeting-default"

    def __init__(self, system, address):
        self.system, self.address = system, address

    def records(self):
        read = self.system.run(self.system.dmq, "consume", self.NAME, "--exit", "--json", "-b", self.address)
        return [json.loads(line) for line in read.output.splitlines() if line.startswith("{")]

    def senders(self, step, start=0):
        keys = [record["key"].split() for record in self.records()[start:]]
        return [key[0] for key in keys if key[1:2] == [str(step)]]

    def write(self, key, value="", count=1):
        producer = Producer({"bootstrap.servers": self.address})
        for _ in range(count):
            producer.produce(self.NAME, value, key)
        assert producer.flush(60) == 0


@pytest.mark.seconds(10)
@pytest.mark.parametrize("successor", ["empty", "shorter", "longer"])
def test_machines_meet_although_the_one_that_made_their_topic_has_left(system, successor):
    """`successor` is the topic that a waiting machine finds. Unless empty, it has the list of members."""
    broker = system.broker()
    words = ["run", "latency", "--machines", 3, *BRIEF, "-b", broker.address]
    topic, greeting, listing = MeetingTopic(system, broker.address), 0, 1
    first = Run(system, *words)
    first_id = eventually(lambda: topic.senders(greeting))[0]
    runs = [Run(system, *words, "-o", "1.json")]
    (waiting_id,) = eventually(lambda: set(topic.senders(greeting)) - {first_id})
    if successor != "empty":
        topic.write("other", count=1000)
        end = len(topic.records())
        eventually(lambda: topic.senders(greeting, end).count(waiting_id) > 2)
        runs[0].signal(signal.SIGSTOP)
    first.signal(signal.SIGINT)
    first.wait(130)
    runs += [Run(system, *words, "-o", f"{number}.json") for number in (2, 3)]
    if successor != "empty":
        # Its producer can greet in the new topic, and be chosen for that, before it has noticed anything.
        present = eventually(lambda: len(ids := {waiting_id, *topic.senders(greeting)}) == 3 and ids)
        members = sorted(present, key=int)
        topic.write(f"{members[0]} {listing} 0 1", json.dumps({"members": members}))
        topic.write("other", count=2000 if successor == "longer" else 0)
        runs[0].signal(signal.SIGCONT)
    for run in runs:
        run.wait()
    assert names(system, broker.address, "topic") == []


def test_the_last_machine_that_gives_up_removes_the_topic(system):
    broker = system.broker()
    words = ["run", "latency", "--machines", 3, "-b", broker.address]
    topic = MeetingTopic(system, broker.address)
    runs = [Run(system, *words)]
    eventually(topic.records)
    runs.append(Run(system, *words))
    eventually(lambda: len(set(topic.senders(0))) == 2)
    for run in runs:
        eventually(topic.records)
        run.signal(signal.SIGINT)
        run.wait(130)
    assert names(system, broker.address, "topic") == []


def test_machines_with_different_workloads_do_not_begin(system):
    broker = system.broker()
    common = ["run", "latency", "--machines", 2, "-b", broker.address]
    runs = [Run(system, *common, "--rate", rate) for rate in (100, 200)]
    # The other one may not have seen the greeting of the first to give up.
    ended = eventually(lambda: [run for run in runs if run.process.poll() is not None])[0]
    assert "another machine has a different run: rate " in ended.wait(2).errors


@pytest.mark.seconds(10)
def test_a_thousand_clients_share_a_few_threads(system):
    broker = system.broker()
    options = ["--set", "producersPerTopic=1000", "--set", "messageSize=30", "--rate", 1000, "--threads", 2]
    options += ["--duration", "1h", "--warm-up", "0s"]
    run = Run(system, "run", "many-clients", *options, "--json", "-b", broker.address)
    eventually(lambda: is_writing(system, broker.address))
    process = Path(f"/proc/{run.process.pid}")
    eventually(lambda: len(list((process / "fd").iterdir())) > 1000)
    threads = [(task / "comm").read_text() for task in (process / "task").iterdir()]
    assert sum(name.startswith(("lane", "bench")) for name in threads) <= 5
    run.signal(signal.SIGINT)
    run.wait(130)


def test_what_cannot_run_is_refused_with_its_remedy(system):
    broker = system.broker()
    common = ["run", "latency", *BRIEF, "-b", broker.address]
    assert "--replicas" in bench(system, *common, "--replicas", 3, status=1).errors
    assert "cannot be written" in bench(system, *common, "-o", "missing/result.json", status=2).errors
    compacted = bench(system, *common, "--topic-config", "cleanup.policy=compact", status=1)
    assert "no record was written" in compacted.errors
    assert names(system, broker.address, "topic") == []
