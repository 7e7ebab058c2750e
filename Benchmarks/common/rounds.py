"""Runs the sides of a comparison in turn, and prints their figures."""

import argparse
import json
from collections import deque
from collections.abc import Callable, Mapping, Sequence

from common.tables import Spread, cell, table

# Values by their name and unit, such as "p99, ms".
Figures = dict[str, float]
# The figures of each side. The first side is compared with the others.
Round = dict[str, Figures]


def alternate(sides: Mapping[str, Callable[[], Figures]], count: int) -> list[Round]:
    """A run inherits the state of the disk and the kernel, so each round begins with another side."""
    rounds, order = [], deque(sides)
    for _ in range(count):
        found = {side: sides[side]() for side in order}
        rounds.append({side: found[side] for side in sides})
        order.rotate()
    return rounds


def spread(rounds: Sequence[Round], side: str, figure: str) -> Spread:
    return Spread.of(one[side][figure] for one in rounds)


def ratio(rounds: Sequence[Round], side: str, other: str, figure: str) -> Spread | None:
    """Of runs in the same round. What `other` does not always have has no ratio."""
    if not all(one[other][figure] for one in rounds):
        return None
    return Spread.of(one[side][figure] / one[other][figure] for one in rounds)


def comparison_table(rounds: Sequence[Round]) -> str:
    first, *others = rounds[0]
    rows = []
    for figure in rounds[0][first]:
        rows.append([figure, cell(spread(rounds, first, figure))])
        for other in others:
            rows[-1] += [cell(spread(rounds, other, figure)), cell(ratio(rounds, first, other, figure))]
    return table(["figure", first, *(word for other in others for word in (other, "ratio"))], rows)


def show(options: argparse.Namespace, title: str, rounds: Sequence[Round]) -> None:
    line = json.dumps({"benchmark": title, "rounds": rounds})
    print(line if options.json else f"{title}\n\n{comparison_table(rounds)}\n", flush=True)


def compare(options: argparse.Namespace, title: str, sides: Mapping[str, Callable[[], Figures]]) -> None:
    show(options, title, alternate(sides, options.repeat))
