"""Kills brokers, and sends them invalid requests, for seconds. tools/checks/endure takes minutes."""

from functools import partial

import pytest

from harness import LIBRDKAFKA_ATTEMPTS


@pytest.fixture
def endure(system):
    return partial(system.scenario, attempts=LIBRDKAFKA_ATTEMPTS)


@pytest.mark.seconds(10)
def test_a_broker_that_is_killed_repeatedly_keeps_each_acknowledged_record_once(endure):
    endure("kill.py", "--rounds", 10)


@pytest.mark.parametrize(
    "options",
    [
        pytest.param("--strategy eager", marks=pytest.mark.release),
        "--strategy cooperative",
        pytest.param("--protocol consumer", marks=pytest.mark.release),
        pytest.param("--protocol mixed", marks=pytest.mark.release),
        "--protocol mixed --brokers 3",
    ],
)
@pytest.mark.seconds(15)
def test_groups_get_every_record_while_members_and_the_broker_are_killed(endure, options):
    endure("groups.py", "--seconds", 8, "--kill-broker", *options.split())


@pytest.mark.seconds(10)
def test_a_static_member_that_returns_keeps_its_partitions_without_a_rebalance(endure):
    endure("groups.py", "--static")


@pytest.mark.seconds(20)
def test_transactions_copy_every_input_once_while_workers_and_the_broker_are_killed(endure):
    endure("transactions.py", "--seconds", 12)


@pytest.mark.seconds(20)
def test_transactions_copy_every_input_once_while_any_of_three_brokers_is_killed(endure):
    endure("transactions.py", "--seconds", 12, "--brokers", 3, "--libraries", "confluent,version2")


def test_a_committed_transaction_is_complete_after_one_that_was_aborted_without_responses(endure):
    endure("aborts.py")


@pytest.mark.parametrize("voters", [3, 5])
@pytest.mark.seconds(10)
def test_a_killed_or_paused_controller_is_replaced_and_acknowledged_topics_are_kept(endure, voters):
    endure("cluster.py", "--rounds", 4, "--voters", voters)


@pytest.mark.seconds(40)
def test_nothing_acknowledged_is_lost_while_replicas_are_killed_paused_and_cut_off(endure):
    endure("failover.py", "--seconds", 15)


@pytest.mark.release
@pytest.mark.seconds(40)
def test_nothing_acknowledged_is_lost_in_failovers_with_tls_and_client_certificates(endure):
    endure("failover.py", "--seconds", 15, "--tls")


def test_no_record_is_refused_while_a_stopping_broker_hands_over_its_partitions(endure):
    endure("interruption.py", "--rounds", 3, "--signal", "TERM")


@pytest.mark.seconds(45)
def test_consumers_read_in_their_rack_lags_are_reported_and_throttles_are_kept(endure):
    endure("replicas.py")


@pytest.mark.seconds(25)
def test_damaged_replicas_are_repaired_and_one_damaged_disk_loses_no_record_in_an_outage(endure):
    endure("outage.py")


@pytest.mark.seconds(20)
def test_leases_and_keys_are_linearizable_while_their_nodes_are_killed_and_paused(endure):
    endure("coordination.py", "--seconds", 12)


@pytest.mark.seconds(20)
@pytest.mark.lanes(2)
def test_invalid_and_slow_requests_neither_stop_the_broker_nor_delay_other_clients(endure):
    endure("hostile.py", "--seconds", 10, "--idle", 300)
