"""The balancer with real processes and a producer of librdkafka."""

import pytest

# Demotions on a busy machine may hold moves up for minutes.
PATIENT = ("--patience", 240)


@pytest.mark.seconds(40)
def test_a_new_broker_is_filled_and_a_lost_one_replaced(system):
    load = ("--megabytes", 20, "--rate", 100, "--seconds-before", 2)
    system.scenario("balancing.py", *load, "--lose", *PATIENT)


@pytest.mark.release
@pytest.mark.seconds(120)
def test_a_new_broker_is_filled_while_copies_are_throttled(system):
    system.scenario("balancing.py", "--megabytes", 1000, "--rate", 2000, "--seconds-before", 15, *PATIENT)
