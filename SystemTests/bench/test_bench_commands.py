"""dmq-bench produce, consume and end-to-end, as users of Kafka's tools call them."""

import json

import pytest

from bench_runs import Run, bench, names, write
from commands import dmq
from scripts.waiting import eventually
from terminals import at_terminal


def stored_count(system, address, topic):
    finished = system.run(system.dmq, "kafka-get-offsets", "--bootstrap-server", address, "--topic", topic)
    return sum(
        int(line.split(":")[2]) for line in finished.output.splitlines() if line.startswith(f"{topic}:")
    )


@pytest.mark.parametrize(("options", "ratio"), [([], 1.3), (["--compression-ratio", 3], 3)])
def test_values_compress_as_stated_also_in_large_batches(system, options, ratio):
    broker = system.broker()
    load = [
        "--records",
        5000,
        "--codec",
        "zstd",
        "--batch",
        "1000KiB",
        "--linger",
        "500ms",
        "--partitions",
        1,
    ]
    result = bench(system, "produce", *load, *options, "--json", "-b", broker.address).result
    assert result["compressionRatio"] == pytest.approx(ratio, rel=0.1)


def test_refused_records_are_not_written_and_the_warm_up_is_in_proportion(system):
    broker = system.broker()
    dmq(system, f"topic create prices -c cleanup.policy=compact -b {broker.address}")
    common = ["produce", "--json", "-b", broker.address]
    refused = bench(system, *common, "-t", "prices", "--records", 200, "--warm-up", "0s", status=1).result
    assert refused["written"]["records"] == 0 < refused["failures"]
    assert bench(system, *common, "--records", 10).result["written"]["records"] == 10
    assert stored_count(system, broker.address, "dmq-bench") == 11


def test_each_property_and_option_has_its_effect_or_is_named(system):
    broker = system.broker()
    dmq(system, f"topic create old --partitions 2 -b {broker.address}")
    file = write(system, "producer.properties", "acks=1\nlinger.ms=7\nbatch.size=1000\nretries=3\n")
    options = ["-t", "old", "--partitions", 5, "--batch", 2000, "--prefetch", 1, "--records", 10]
    outcome = bench(system, "produce", "--command-config", file, *options, "--json", "-b", broker.address)
    expected = {"acks": "1", "linger-ms": "7", "batch": "2000", "partitions": "2"}
    assert expected.items() <= outcome.result["settings"].items()
    for name in ("retries", "--partitions", "--prefetch"):
        assert f"{name} has no effect" in outcome.errors
        assert any(name in note for note in outcome.result["notes"])


def test_the_command_lines_of_kafkas_tools_work(system):
    broker = system.broker({"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"})
    write(system, "values.txt", "first value\r\nsecond value\r\n")
    produce = (
        "produce --topic t --num-records 100 --throughput -1 --payload-file values.txt --print-metrics --json"
    )
    options = "--warmup-records 0 --transactional-id x --transaction-duration-ms 40000"
    options += f" --producer-props bootstrap.servers={broker.address} linger.ms=1"
    outcome = bench(system, *produce.split(), *options.split())
    assert outcome.result["written"]["records"] == 100
    # The last transaction ends with the records.
    assert outcome.result["seconds"] < 40
    assert "--print-metrics has no effect" in outcome.errors
    values = dmq(system, f"consume t --from-beginning --count 100 -b {broker.address}").splitlines()
    assert set(values[:100]) == {"first value", "second value"}

    consume = f"consume --bootstrap-server {broker.address} --topic t --group g"
    consume += " --messages 100 --fetch-size 4096 --json"
    assert bench(system, *consume.split()).result["read"]["records"] == 100


@pytest.mark.parametrize(
    ("options", "measured"), [([], 1000), (["--warmup-records", 300], 700), (["--warm-up", "1h"], 900)]
)
def test_num_records_is_what_the_topic_gets(system, options, measured):
    broker = system.broker()
    words = ["produce", "--topic", "t", "--num-records", 1000, "--json", "-b", broker.address]
    assert bench(system, *words, *options).result["written"]["records"] == measured
    assert "must be less" in bench(system, *words, "--warmup-records", 1000, status=2).errors
    assert stored_count(system, broker.address, "t") == 1000


def test_consume_waits_for_its_records_and_says_if_they_do_not_come(system):
    broker = system.broker()
    dmq(system, f"topic create t --partitions 3 -b {broker.address}")
    common = ["--topic", "t", "--json", "-b", broker.address]
    empty = bench(system, "consume", "--messages", 1, "--timeout", 100, *common, status=1)
    assert "produce first" in empty.result["firstError"]
    consumer = Run(system, "consume", "--num-records", 300, "--timeout", 600_000, *common)
    bench(system, "produce", "--num-records", 300, "--throughput", 200, *common)
    assert consumer.wait().result["read"]["records"] == 300
    short = bench(system, "consume", "--num-records", 400, "--timeout", 100, *common).result
    assert "only 300 of 400 records have come" in short["notes"]


def test_the_records_of_another_machine_are_not_timed(system):
    broker = system.broker()
    common = ["--rate", 500, "--json", "-b", broker.address]
    Run(system, "mixed", "--duration", "1h", *common)
    eventually(lambda: stored_count(system, broker.address, "dmq-bench"))
    result = bench(system, "end-to-end", "--records", 500, *common).result
    assert result["read"]["records"] == result["endToEndMicroseconds"]["count"] == 500
    assert any("others write to the topic" in note for note in result["notes"])


def test_the_cluster_is_that_of_the_current_profile(system):
    broker = system.broker()
    dmq(system, f"profile create here -b {broker.address}")
    dmq(system, "profile use here")
    refused = system.run(system.dmq.with_name("dmq-bench"), "produce", "--records", 1)
    assert refused.status == 1 and "add --yes" in refused.output
    outcome = bench(system, "produce", "--records", 1, "--json", "--yes")
    assert outcome.result["settings"]["bootstrap"] == broker.address
    assert f'the current profile "here", at {broker.address}' in outcome.errors
    assert "profile" not in bench(system, "produce", "--records", 1, "--profile", "here").errors

    program = system.dmq.with_name("dmq-bench")
    for words in (["produce"], ["run", "latency", "-o", system.new_path("result")]):
        status, shown = at_terminal([program, *words], "n")
        assert status == 1 and "Continue?" in shown
    assert names(system, broker.address, "topic") == ["dmq-bench"]
    assert at_terminal([program, "produce", "--records", 1], "y")[0] == 0
    assert at_terminal([program, "produce", "--records", 1, "--yes"], "n")[0] == 0
    assert stored_count(system, broker.address, "dmq-bench") == 4


def test_dump_log_takes_the_options_of_kafkas_tool(system):
    data = system.new_path("data")
    broker = system.broker(data=data)
    for topic in "ab":
        dmq(system, f"produce {topic} --partition 0 -b {broker.address}", f"value of {topic}\n".encode())
    assert broker.stop() == 0
    files = ",".join(str(data / f"{topic}-0/{0:020}.log") for topic in "ab")
    program = system.dmq.with_name("dmq-dump-log")
    finished = system.run(program, "--files", files, "--deep-iteration", "--json")
    assert finished.status == 0
    records = [json.loads(line) for line in finished.output.splitlines()]
    assert [record["value"] for record in records if "value" in record] == ["value of a", "value of b"]
    assert system.run(program, f"--files={files}", "--verify-index-only").status == 0
    assert "--format" in system.run(program, "--files", files, "--value-decoder-class", "a.B").output
