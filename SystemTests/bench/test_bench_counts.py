"""The records, bytes and latencies that `dmq-bench produce`, `consume`, `end-to-end` and `mixed` count."""

import pytest

from bench_runs import bench
from commands import dmq


@pytest.fixture
def address(system):
    return system.broker().address


@pytest.fixture
def run(system, address):
    return lambda line, status=0: bench(system, *line.split(), "-b", address, status=status)


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_consume_counts_each_record_and_byte_that_produce_has_written(run, codec):
    options = f"--records 20000 --record-bytes 100 --partitions 3 --warm-up 0s -c 2 -z {codec}"
    result = run(f"produce {options} --json").result
    assert (result["written"]["records"], result["written"]["bytes"]) == (20_000, 2_000_000)
    assert result["failures"] == 0
    # Each of the two threads times one record in 64.
    assert result["acknowledgementMicroseconds"]["count"] == 314
    for consumers in (1, 2):
        read = run(f"consume -c {consumers} --json").result["read"]
        assert (read["records"], read["bytes"]) == (20_000, 2_000_000)


def test_at_a_rate_each_record_is_timed_to_its_acknowledgement_and_to_a_consumer(run):
    result = run("end-to-end --rate 2000 --records 1000 --warm-up 100ms --json").result
    assert result["written"]["records"] == result["read"]["records"] == 1000
    assert result["acknowledgementMicroseconds"]["count"] == result["endToEndMicroseconds"]["count"] == 1000
    assert (
        "3,000 records"
        in run("mixed --producers 3 --consumers 2 --keys 10 --records 3000 --warm-up 0s").output
    )


def test_an_empty_topic_a_missing_process_and_wrong_options_are_refused(system, address, run):
    dmq(system, f"topic create empty -b {address}")
    assert "topic empty is empty" in run("consume -t empty", status=1).errors
    assert "--broker-pid" in run("produce --broker-pid 999999999 --records 1", status=1).errors
    run("mixed --record-bytes 4", status=2)
    run("produce --codec zip", status=2)
