"""dmq-bench behind a link whose delay, stall and bandwidth are known. These tests measure times."""

import pytest

from bench_runs import Run, bench, far_broker
from distant_links import DistantLink
from scripts.waiting import eventually

# More lanes than cores would add delays of their own.
pytestmark = [pytest.mark.release, pytest.mark.alone, pytest.mark.lanes(2)]

# Each record is sent when it is due, whatever the round trip is.
AT_ONCE = ["-X", "acks=1", "-X", "linger.ms=0", "-X", "max.in.flight.requests.per.connection=1000"]


@pytest.fixture
def link():
    with DistantLink() as link:
        yield link


def milliseconds(result, way, *percentiles):
    return [result[f"{way}Microseconds"][name] / 1000 for name in percentiles]


@pytest.mark.seconds(20)
def test_percentiles_show_a_delay(system, link):
    address = far_broker(system, link)
    link.narrow(float("inf"), round_trip_seconds=0.3)
    options = ["--rate", 100, "--duration", "6s", "--warm-up", "1s", "--set", "partitionsPerTopic=1"]
    result = bench(system, "run", "latency", *AT_ONCE, *options, "--json", "-b", address).result
    assert milliseconds(result, "acknowledgement", "p50", "p99") == pytest.approx([300, 300], rel=0.1)
    # A record also waits at the broker for the next fetch, of which there is one in each round trip.
    assert milliseconds(result, "endToEnd", "p50", "p99") == pytest.approx([450, 597], rel=0.1)


@pytest.mark.seconds(20)
def test_percentiles_show_a_stall_in_every_record_that_it_delays(system, link):
    address = far_broker(system, link)
    options = ["--rate", 200, "--duration", "10s", "--warm-up", "0s", "--set", "subscriptionsPerTopic=0"]
    # The buffer is full long before the stall ends.
    small = ["-X", "buffer.memory=40000", "-X", "linger.ms=0"]
    run = Run(system, "run", "latency", *small, *options, "--json", "-b", address)
    eventually(lambda: link.outward.byte_count > 200_000)
    link.outward.stall(3)
    # Three records in ten wait, evenly for up to 3 s.
    found = milliseconds(run.wait().result, "acknowledgement", "p90", "p99", "max")
    assert found == pytest.approx([2000, 2900, 3000], rel=0.1)


@pytest.mark.seconds(90)
@pytest.mark.parametrize("goal", [["--p99", "300ms", "--set", "subscriptionsPerTopic=0"], []])
def test_the_limit_is_the_bandwidth(system, link, goal):
    """A consumer has one fetch in flight, so near the bandwidth its p99 would be the limit."""
    address = far_broker(system, link)
    link.narrow(1_000_000, round_trip_seconds=0.01)
    options = ["--set", "messageSize=4000", "--set", "partitionsPerTopic=1", "-X", "buffer.memory=1000000"]
    options += ["--step", "5s", "--duration", "10s", "--warm-up", "0s"]
    result = bench(system, "limit", "latency", *goal, *options, "--json", "-b", address).result
    assert result["limit"]["recordsPerSecond"] == pytest.approx(250, rel=0.1)
    assert len(result["limit"]["steps"]) >= 5


@pytest.mark.seconds(400)
def test_searches_agree_although_the_link_pauses_once_in_each(system, link):
    address = far_broker(system, link)
    options = ["--set", "messageSize=4000", "--set", "partitionsPerTopic=1", "-X", "buffer.memory=500000"]
    options += ["--p99", "500ms", "--step", "3s", "--duration", "3s", "--warm-up", "0s"]
    limits = []
    # Without a rate, at the first rates, and near the limit.
    for megabytes in (1, 4, 5, 7, 12):
        link.narrow(1_000_000, round_trip_seconds=0)
        run = Run(system, "limit", "latency", *options, "--json", "-b", address)
        eventually(lambda megabytes=megabytes: link.outward.byte_count > megabytes * 1e6)
        link.outward.stall(1)
        limits.append(run.wait().result["limit"]["recordsPerSecond"])
    print("limits:", limits)
    assert min(limits) >= 0.9 * max(limits) and max(limits) == pytest.approx(250, rel=0.1)
