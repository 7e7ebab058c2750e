"""dmq-bench: workload and driver files with the features of OpenMessaging's forks, and malformed ones."""

import time

import pytest

from bench_runs import BRIEF, Run, bench, names, write

LOAD = "messageSize: 100\nproducerRate: 200\n"
CLASS = "driverClass: io.openmessaging.benchmark.driver."
KAFKA = CLASS + "kafka.KafkaBenchmarkDriver\n"
KOP = CLASS + "kop.KopBenchmarkDriver\npulsarConfig:\n  serviceUrl: none\nproducerType: kafka\n"
JMS = CLASS + "jms.JMSBenchmarkDriver\n"


def load(system, workload=LOAD, driver=None, options=(), status=0, variables=()):
    """Reads the files, and runs nothing."""
    write(system, "load.yaml", workload)
    if driver:
        options = [*options, "--driver", write(system, "driver.yaml", driver).name]
    words = ["run", "load.yaml", "--dry-run", "-b", "127.0.0.1:1", *options]
    return Run(system, *words, before=("env", *variables)).wait(status)


def test_keys_without_effect_get_a_warning_and_misspellings_a_refusal(system):
    extra = "sampleRateMillis: 1000\npartitionsPerTopicList: [1, 4]\nrampAlgorithm: CHOP\n"
    errors = load(system, LOAD + extra, KAFKA + "sync: true\nbatchSize: 5\npassword=secret: x\n").errors
    assert [line.removeprefix("dmq-bench: ") for line in errors.splitlines()] == [
        "load.yaml, line 3: sampleRateMillis has no effect",
        "load.yaml, line 4: partitionsPerTopicList has no effect",
        "load.yaml, line 5: rampAlgorithm has no effect",
        "driver.yaml, line 2: sync has no effect",
        "driver.yaml, line 3: batchSize has no effect",
        "driver.yaml, line 4: an unknown key has no effect",
    ]
    assert "did you mean topics?" in load(system, LOAD + "topic: 3", status=2).errors
    assert "producerConfig?" in load(system, driver=KAFKA + "producerConf: acks=1", status=2).errors
    assert "unknown key" in load(system, options=["--set", "colour=red"], status=2).errors
    assert "unknown key" in load(system, driver=LOAD, status=2).errors
    assert "--driver" in load(system, "replicationFactor: 1\ntopicConfig: a=b\n" + KAFKA, status=2).errors


@pytest.mark.parametrize(
    "driver",
    [
        CLASS + "redpanda.swarm.RedpandaBenchmarkDriver\nproducerConfig: linger.ms=17",
        KOP + "consumerType: kafka\nkafkaConfig: linger.ms=17",
        KOP + "kafkaProducerConfig: linger.ms=17\nkafkaCommonConfigConfig: linger.ms=1",
        JMS + "delegateForAdminOperationsClassName: a.KafkaBenchmarkDriver\ncommonConfig: linger.ms=17",
    ],
)
def test_drivers_for_kafkas_protocol_give_their_properties(system, driver):
    assert "linger-ms 17\n" in load(system, driver=driver).output


@pytest.mark.parametrize(
    "driver",
    ["client: {url: a}\n" + CLASS + "pulsar.PulsarBenchmarkDriver", KOP + "consumerType: pulsar", JMS],
)
def test_drivers_for_other_protocols_are_refused(system, driver):
    assert "Kafka's protocol can be used" in load(system, driver=driver, status=2).errors


def test_a_fixed_key_and_a_linger_for_commits_have_their_effect(system):
    driver = KAFKA + "consumerConfig: |\n  offsetCommitLingerMs=700\n  enable.auto.commit=false"
    output = load(system, LOAD + "keyDistributor: FIXED_KEY", driver).output
    assert {"keys 1", "commit-ms 700"} <= set(output.splitlines())


def test_placeholders_take_a_variable_or_their_default(system):
    workload = LOAD + "topics: ${loadTopics:-3}\npartitionsPerTopic: ${UNSET:-1}${DIGIT}\n"
    output = load(
        system, workload, KAFKA + "topicConfig: a=${UNSET}${", variables=["LOADTOPICS=5", "DIGIT=2"]
    ).output
    assert {"topics 5", "partitions 12", "topic-config a=${UNSET}${"} <= set(output.splitlines())


@pytest.mark.parametrize(
    ("workload", "driver", "line"),
    [
        (LOAD + "producersPerTopic: 4", "requestsPerTransaction: 2", "transaction-ms 40"),
        (LOAD, "batchSize: 30\nuseTransactions: true", "transaction-ms 150"),
        ("messageSize: 100", "useTransactions: true", "transaction-ms 100"),
        (LOAD + "transactionDurationMs: 7", "requestsPerTransaction: 2", "transaction-ms 7"),
        (LOAD, "batchSize: 30\nuseTransactions: false", "isolation read_uncommitted"),
    ],
)
def test_the_size_of_a_drivers_transactions_becomes_their_time(system, workload, driver, line):
    assert line in load(system, workload, KAFKA + driver).output.splitlines()


@pytest.mark.seconds(5)
def test_a_forks_driver_runs_with_its_prefix_and_with_the_zeros_that_kafka_allows(system):
    broker = system.broker()
    zeros = ["auto.commit.interval.ms", "fetch.max.wait.ms", "retry.backoff.ms", "metadata.max.age.ms"]
    zeros += ["fetch.max.bytes", "max.partition.fetch.bytes"]
    driver = CLASS + "redpanda.tx.RedpandaBenchmarkDriver\nrequestsPerTransaction: 20\ntopicPrefix: routed\n"
    write(system, "driver.yaml", driver + "consumerConfig: |\n" + "".join(f"  {n}=0\n" for n in zeros))
    write(system, "load.yaml", LOAD + "logIntervalMillis: 1000")
    common = [
        "run",
        "load.yaml",
        "-d",
        "driver.yaml",
        *BRIEF,
        "--keep-topics",
        "--json",
        "-b",
        broker.address,
    ]
    result = bench(system, *common).result
    assert result["read"]["records"] == result["written"]["records"] > 0
    assert "load.yaml, line 3: logIntervalMillis has no effect" in result["notes"]
    bench(system, *common, "--prefix", "chosen")
    topics = [name for name in names(system, broker.address, "topic") if not name.startswith("__")]
    assert [name.split("-")[0] for name in topics] == ["chosen", "routed"]


@pytest.mark.parametrize(
    "count",
    [pytest.param(2001, marks=pytest.mark.seconds(10)), pytest.param(10_000, marks=pytest.mark.release)],
)
@pytest.mark.parametrize("command", ["run", "produce"])
def test_a_large_topic_is_created_in_steps(system, command, count):
    broker = system.broker()
    words = {
        "run": ["latency", "--set", f"partitionsPerTopic={count}", *BRIEF],
        "produce": ["--partitions", count, "--records", 10],
    }
    result = bench(system, command, *words[command], "--json", "-b", broker.address).result
    assert result["settings"]["partitions"] == str(count)


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("messageSize:\xa0100\nproducerRate: 5\n", 1),
        ("# a\xa0note:\xa0\nmessageSize:\xa0100\nproducerRate:\xa05\n", 2),
        (LOAD + "topics:\u202f2\nname: a\n", 3),
        (LOAD + "clientConfig: |\n\xa0\xa0acks=1\n\xa0\xa0linger.ms=1\n", 4),
        (LOAD + "clientConfig: |\xa0\n  acks=1\n", 3),
        (LOAD + "\xa0\nname: a\n", 3),
        (LOAD + "\xa0\xa0\xa0\xa0topics: 2\n", 3),
    ],
)
def test_a_non_breaking_space_is_named_with_its_line(system, text, line):
    errors = load(system, text, status=2).errors
    assert f"line {line}: " in errors and "non-breaking space" in errors


def test_a_code_fence_is_named(system):
    assert "remove the lines with ```" in load(system, f"```yaml\n{LOAD}```", status=2).errors


EXPENSIVE = {
    "brackets": ("a: " + "[" * 200_000 + "]" * 200_000, "nested more than"),
    "braces": ("a: " + "{a: " * 200_000, "nested more than"),
    "dashes": ("a:\n" + "- " * 200_000, "nested more than"),
    "indentation": ("".join(" " * depth + "a:\n" for depth in range(1000)), "nested more than"),
    "aliases": (
        "a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n}, ' * 10}]\n" for n in range(20)),
        "with their aliases",
    ),
    "directives": ("".join(f"%TAG !{n}! a\n" for n in range(65_000)) + "---\na: b", "%TAG"),
    "tags": ("%TAG ! " + "a" * 500_000 + "\n---\na: [" + "!a 1," * 100_000 + "]", "%TAG"),
    "placeholders": ("topics: " + "${" * 400_000 + "\n" + LOAD, "whole number"),
}


@pytest.mark.parametrize("name", EXPENSIVE)
def test_a_file_that_would_take_long_is_refused_at_once(system, name):
    text, reason = EXPENSIVE[name]
    start = time.monotonic()
    assert reason in load(system, text, status=2).errors
    assert time.monotonic() - start < 10
