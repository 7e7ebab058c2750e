"""Numbers and tables in Markdown."""

import statistics
from collections.abc import Iterable, Sequence
from typing import NamedTuple


class Spread(NamedTuple):
    """The median and the range of one value over several runs."""

    median: float
    lowest: float
    highest: float

    @staticmethod
    def of(values: Iterable[float]) -> "Spread":
        ordered = sorted(values)
        return Spread(statistics.median(ordered), ordered[0], ordered[-1])


def number(value: float | None) -> str:
    """Three significant digits and at most two decimals; runs differ by more."""
    if value is None:
        return ""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.{0 if rounded >= 100 else 1 if rounded >= 10 else 2}f}"


def cell(values: Spread | None) -> str:
    """The median, and the range if the runs differ."""
    if values is None:
        return ""
    lowest, highest = number(values.lowest), number(values.highest)
    return number(values.median) + ("" if lowest == highest else f" ({lowest}..{highest})")


def row(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |"


def table(header: Sequence[str], rows: Iterable[Sequence[str]], text_columns: int = 1) -> str:
    """The columns after the first `text_columns` have numbers, and are aligned to the right."""
    rule = ["---"] * text_columns + ["---:"] * (len(header) - text_columns)
    return "\n".join(map(row, [header, rule, *rows]))
