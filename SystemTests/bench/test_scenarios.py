"""The scenarios of Benchmarks that no table of the report runs, with tiny sizes."""

import pytest

from bench_runs import python_benchmark

pytestmark = pytest.mark.release


def cells(output, first):
    """The cells of the table row that begins with this cell."""
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in output.splitlines()]
    (row,) = [row for row in rows if row[:1] == [first]]
    return row


def expect_verdict(finished, figure, limit):
    """The status is 1 if the figure is above its limit, as on a busy machine. Figures are rounded."""
    assert "Traceback" not in finished.output
    assert finished.status in ({0, 1} if figure == limit else {int(figure > limit)})


@pytest.mark.seconds(30)
@pytest.mark.parametrize(
    ("command", "figure"),
    [
        ("schemas --repeat 1 --versions 100 --records 2000 --topics 20 --searched 2000", "search"),
        ("cache --only lasting --seconds 1", "lasting"),
    ],
    ids=lambda value: value.split()[0],
)
def test_a_scenario_prints_its_figures(system, command, figure):
    finished = python_benchmark(system, *command.split())
    assert finished.status == 0
    assert figure in finished.output and "Traceback" not in finished.output


@pytest.mark.seconds(15)
def test_the_producers_scenario_judges_the_share_of_direct_bytes(system):
    options = "--only librdkafka --partitions 3 --rate 300 --seconds 2"
    finished = python_benchmark(system, "producers", *options.split())
    expect_verdict(finished, float(cells(finished.output, "librdkafka")[5].removesuffix(" %")), 3)


@pytest.mark.seconds(130)
def test_the_clients_scenario_judges_the_longest_turn(system):
    finished = python_benchmark(system, "clients", "--connections", 20, "--listings", 2)
    assert "clients listed" in finished.output
    last_row = finished.output.strip().splitlines()[-1]
    expect_verdict(finished, float(last_row.split("|")[3]), 10)
