"""Slow, hanging and full disks and cut links, caused with dmq chaos."""

import pytest

# Only shortens the wait for leaders to return.
SHORT_PROBATION = ("--set", "dmq.broker.probation.ms=2000")


@pytest.mark.seconds(40)
@pytest.mark.parametrize(
    ("fault", "back_end"), [("full", "auto"), ("stall", "epoll"), ("hang", "auto"), ("cut", "auto")]
)
def test_other_nodes_take_over_during_a_fault_and_the_leaders_return(system, fault, back_end):
    system.scenario("chaos.py", fault, "--set", f"dmq.io.back.end={back_end}", *SHORT_PROBATION)


@pytest.mark.release
@pytest.mark.seconds(150)
@pytest.mark.parametrize("back_end", ["auto", "epoll"])
@pytest.mark.parametrize("fault", ["slow", "hang", "freeze"])
def test_that_holds_for_any_node_at_the_default_settings(system, fault, back_end):
    system.scenario("chaos.py", fault, "--both", "--set", f"dmq.io.back.end={back_end}")


@pytest.mark.release
@pytest.mark.seconds(130)
@pytest.mark.lanes(None)
def test_clients_that_saturate_the_machine_move_no_leader(system):
    system.scenario("chaos.py", "none", "--seconds", 120)
