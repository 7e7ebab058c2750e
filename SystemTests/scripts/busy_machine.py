"""Settings for clusters that share the processors and the disk with other tests and with a build."""

from collections.abc import Mapping

# Kafka's own time-outs. With dmq's, of half a second, elections never end on a machine where a second passes
# before a broker has its turn.
CALM_QUORUM = {
    "controller.quorum.fetch.timeout.ms": 2000,
    "controller.quorum.election.timeout.ms": 1000,
    "controller.quorum.request.timeout.ms": 2000,
}

# For tests that rely on who leads: a stall of the machine demotes no broker.
STEADY_LEADERS = {"dmq.broker.silence.timeout.ms": 10_000, "dmq.disk.timeout.ms": 3_600_000}


def assignments(settings: Mapping[str, object]) -> list[str]:
    """The values for `--set`."""
    return [f"{name}={value}" for name, value in settings.items()]
