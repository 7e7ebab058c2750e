"""Leaders that are paused or cut off without a closed connection, and leaders that are only busy."""

import os

import pytest

from scripts.namespaces import NOT_PERMITTED

# Fencing and the lag of followers come too late for the script, so only a demotion can let it pass.
SETTINGS = {
    "broker.session.timeout.ms": 600_000,
    "replica.lag.time.max.ms": 600_000,
    "dmq.broker.probation.ms": 2000,
}
RELEASE = pytest.mark.release


@pytest.mark.parametrize(
    ("fault", "victim"),
    [
        ("pause", "controller"),
        ("isolate", "other"),
        ("inbound", "other"),
        ("no-quorum", "other"),
        pytest.param("pause", "other", marks=RELEASE),
        pytest.param("isolate", "controller", marks=RELEASE),
        pytest.param("one-way", "other", marks=RELEASE),
        pytest.param("outbound", "other", marks=RELEASE),
        pytest.param("bridge", "other", marks=RELEASE),
    ],
)
@pytest.mark.seconds(15)
def test_clients_continue_while_a_silent_fault_lasts_and_nothing_is_lost(system, fault, victim):
    arguments = ["--program", system.dmq, "--directory", system.new_path("nodes")]
    arguments += [f"--set={name}={value}" for name, value in SETTINGS.items()]
    finished = system.try_script("silence.py", *arguments, "--fault", fault, "--victim", victim)
    if finished.status == NOT_PERMITTED:
        pytest.skip(finished.output.strip())
    assert finished.status == 0, finished.output[-2000:]


@RELEASE
@pytest.mark.seconds(70)
@pytest.mark.lanes(None)
def test_saturated_processors_move_no_leader(system):
    seconds = int(os.environ.get("DMQ_SATURATION_SECONDS", 60))
    arguments = ["--program", system.dmq, "--directory", system.new_path("nodes"), "--seconds", seconds]
    system.script("false_alarms.py", *arguments, seconds=seconds + 300)
