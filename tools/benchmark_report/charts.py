"""The charts of docs/reference/benchmarks.md."""

from collections.abc import Sequence
from pathlib import Path

import matplotlib
from matplotlib.figure import Figure as Canvas

from .blocks import KEYED_AT_RATE, KEYED_UNLIMITED, P50, THROUGHPUT, Metric
from .measurements import Comparison, Measurements
from .pages import number

_BAR_WIDTH = 0.38
# Text stays text, and equal figures give equal files.
_STYLE = {"svg.fonttype": "none", "svg.hashsalt": "dmq", "axes.spines.top": False, "axes.spines.right": False}


def draw_charts(measured: Measurements, folder: Path) -> None:
    at_rate, unlimited = measured.comparisons(KEYED_AT_RATE), measured.comparisons(KEYED_UNLIMITED)
    with matplotlib.rc_context(_STYLE):
        _draw_keyed(at_rate, P50, "median acknowledgement, ms", folder / "keyed-latency.svg")
        _draw_keyed(unlimited, THROUGHPUT, "throughput, MB/s", folder / "keyed-throughput.svg")


def _draw_keyed(runs: Sequence[Comparison], metric: Metric, label: str, file: Path) -> None:
    """One panel for each number of nodes, with a pair of bars for each number of partitions."""
    canvas = Canvas(figsize=(8, 3), layout="constrained")
    panels = canvas.subplots(1, 2, sharey=True)
    for panel, (nodes, title) in zip(panels, [("1", "One node"), ("3", "Three nodes")], strict=True):
        shown = [run for run in runs if run.settings["nodes"] == nodes]
        figures = [run.figure(*metric) for run in shown]
        series = [
            ("synced (default)", "#2563eb", -0.5, [figure.value for figure in figures]),
            ("page cache", "#a8b1bd", 0.5, [figure.baseline or 0 for figure in figures]),
        ]
        for name, colour, shift, values in series:
            places = [index + shift * _BAR_WIDTH for index in range(len(shown))]
            panel.bar_label(panel.bar(places, values, _BAR_WIDTH, label=name, color=colour), fmt=number)
        panel.set_xticks(range(len(shown)), [f"{int(run.settings['partitions']):,}" for run in shown])
        panel.set(title=title, xlabel="partitions")
        panel.margins(y=0.12)
    panels[0].set_ylabel(label)
    canvas.legend(*panels[0].get_legend_handles_labels(), loc="outside lower center", ncols=2, frameon=False)
    canvas.savefig(file, metadata={"Date": None})
