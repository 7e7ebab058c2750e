"""The balancer with real processes and a producer of librdkafka."""

import pytest

from bench_runs import python_benchmark


def balance(system, *options):
    lanes = [f"--set={key}={value}" for key, value in system.lane_settings.items()]
    # Demotions on a busy machine may hold moves up for minutes.
    assert python_benchmark(system, "balancing", *options, *lanes, "--patience", 240).status == 0


@pytest.mark.seconds(40)
def test_a_new_broker_is_filled_and_a_lost_one_replaced(system):
    load = ("--megabytes", 20, "--rate", 100, "--seconds-before", 2)
    balance(system, *load, "--lose")


@pytest.mark.release
@pytest.mark.seconds(120)
def test_a_new_broker_is_filled_while_copies_are_throttled(system):
    balance(system, "--megabytes", 1000, "--rate", 2000, "--seconds-before", 15)
