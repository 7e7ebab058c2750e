"""`dmq transactions`, with a transaction of kcat."""

import pytest

from command_lines import broker_shell
from scripts.waiting import wait_for


@pytest.fixture
def shell(system):
    """A broker with one committed transaction."""
    shell = broker_shell(system)
    shell.dmq("topic create events --partitions 2")
    shell.kcat("-P -t events -p 1 -X transactional.id=writer", b"1\n2\n")
    # The client's commit returns before the markers are written.
    wait_for("the markers", lambda: shell.column("transactions list", "state") == ["CompleteCommit"])
    return shell


def test_transactional_ids_are_listed_and_described(shell):
    listed = shell.entry("transactions list")
    assert listed["transactionalId"] == "writer"
    producer = listed["producerId"]
    assert shell.dmq("transactions list --state Ongoing").lines == []
    assert shell.dmq(f"transactions list --producer-id {producer + 1}").lines == []
    assert "writer" in shell.dmq(f"transactions list --producer-id {producer}").text
    described = shell.entry("transactions describe writer")
    assert (described["producerId"], described["producerEpoch"]) == (producer, 0)
    assert "CompleteCommit" in shell.dmq("transactions describe writer").text
    assert "TRANSACTIONAL_ID_NOT_FOUND" in shell.refusal("transactions describe nobody")
    assert shell.kcat("-C -q -e -t events -p 1 -X isolation.level=read_committed").lines == ["1", "2"]


def test_a_committed_transaction_does_not_hang_and_cannot_be_aborted(shell):
    assert shell.dmq("transactions find-hanging --open-for 0s").lines == []
    abort = "transactions abort -t"
    assert "no transaction begins at offset 0" in shell.refusal(f"{abort} events:1 --start-offset 0")
    assert "--producer-id" in shell.refusal(f"{abort} events:1", status=2)
    assert "TOPIC:PARTITION" in shell.refusal(f"{abort} events --start-offset 0", status=2)
    # The marker of a producer that no coordinator knows ends nothing, and is accepted.
    shell.dmq(f"{abort} events:1 --producer-id 4711 --producer-epoch 0")
