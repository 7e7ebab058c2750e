"""dmq consume, while the records that it is about to read are deleted."""

import pytest

from commands import dmq
from mirror_sites import Site
from relays import FETCH, Relay


class TrimmingRelay(Relay):
    """Trims the topic before it passes the next fetch on."""

    def __init__(self, system):
        super().__init__()
        self.system, self.trims = system, []

    def respond(self, request, pass_on):
        if int.from_bytes(request[:2]) == FETCH and self.trims:
            dmq(self.system, f"topic trim t --before-offset {self.trims.pop()}")
        return pass_on(request)


@pytest.fixture
def relay(system, monkeypatch):
    with TrimmingRelay(system) as relay:
        Site(system, {"group.initial.rebalance.delay.ms": 0}, relay.listener)
        monkeypatch.setenv("DMQ_BOOTSTRAP", relay.address)
        dmq(system, "produce t", b"a\nb\nc\n")
        yield relay


@pytest.mark.parametrize("options", ["-e", "-n 1", "-e --last 5", "-n 1 --last 2", "-n 1 --from-time 1h"])
def test_a_start_that_expires_is_looked_up_again(system, relay, options):
    relay.trims = [2, 1] if options == "-e" else [2]
    assert dmq(system, f"consume t {options}") == "c\n"


@pytest.mark.parametrize("options", ["-e", "-e --group readers"])
def test_the_command_exits_if_no_record_is_left(system, relay, options):
    relay.trims = [3]
    assert dmq(system, f"consume t {options}") == ""


def test_an_offset_that_the_user_has_named_is_not_replaced(system, relay):
    relay.trims = [2]
    assert "offset 0 is not in the log" in dmq(system, "consume t -e --from 0", status=1)
