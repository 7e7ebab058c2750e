"""The scenarios of Benchmarks that no table of the report runs, with tiny sizes."""

import pytest

from bench_runs import python_benchmark

pytestmark = pytest.mark.release


@pytest.mark.seconds(130)
@pytest.mark.parametrize(
    ("command", "figure"),
    [
        ("schemas --repeat 1 --versions 100 --records 2000 --topics 20 --searched 2000", "search"),
        ("cache --only lasting --seconds 1", "lasting"),
        ("producers --only librdkafka --partitions 3 --rate 300 --seconds 2", "librdkafka"),
        ("clients --connections 20 --listings 2", "clients listed"),
    ],
    ids=lambda value: value.split()[0],
)
def test_a_scenario_prints_its_figures(system, command, figure):
    """Some also judge their figures, which a busy machine may fail."""
    finished = python_benchmark(system, *command.split())
    assert figure in finished.output and "Traceback" not in finished.output
