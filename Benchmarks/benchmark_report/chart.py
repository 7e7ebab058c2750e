"""The README's chart: one node of dmq beside one of Kafka, as `dmq-bench report` draws them."""

import json
import re
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

from benchmark_report.measurements import Measurements
from benchmark_report.parts import KAFKA_SIDES, LATENCY_RATE
from common import BenchmarkError

# The background is opaque, because a site's theme can differ from the system's, which the media query sees.
_STYLE = """
svg { --paper: #fff; --ink: #1f2328; --rule: #8884; }
@media (prefers-color-scheme: dark) { svg { --paper: #0d1117; --ink: #e6edf3; } }
.paper { fill: var(--paper); }
text { font: 12px system-ui, sans-serif; fill: var(--ink); }
.title { font-size: 14px; font-weight: 600; }
"""


def latency_chart(measured: Measurements) -> str:
    """Of the result files that the part `latency` has saved."""
    files = [typical_run(measured.folder.glob(f"{side}-[0-9]*.json")) for side in KAFKA_SIDES.values()]
    report = measured.folder / "report.html"
    report.unlink(missing_ok=True)
    subprocess.run([measured.bench, "report", "-o", report, *files], stdout=subprocess.PIPE, check=True)
    title = f"Acknowledgement latency: one node, {LATENCY_RATE:,} records/s"
    return stand_alone_chart(report.read_text(encoding="utf-8"), "Acknowledgement", title, list(KAFKA_SIDES))


def stand_alone_chart(report: str, name: str, title: str, labels: Sequence[str]) -> str:
    """The chart `name` of an HTML report as an SVG file, with the report's colours, a title and a legend."""
    chart = re.search(rf'<svg viewBox="0 0 ([\d.]+) ([\d.]+)"[^>]*aria-label="{name}">(.*?)</svg>', report)
    if chart is None:
        raise BenchmarkError(f'the report of dmq-bench has no chart "{name}"')
    rules = "\n".join(re.findall(r"(?:\.grid|polyline|\.run\d) \{.*?\}", report))
    legend = ""
    for place, label in enumerate(labels):
        x, y = 76 + place % 2 * 220, 46 + place // 2 * 18
        legend += f'<polyline class="run{place}" points="{x},{y - 4} {x + 20},{y - 4}"/>'
        legend += f'<text x="{x + 26}" y="{y}">{label}</text>\n'
    top = 34 + (len(labels) + 1) // 2 * 18
    width, height = float(chart[1]), float(chart[2]) + top
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width:g} {height:g}" '
        f'width="{width * 1.25:g}" height="{height * 1.25:g}">\n<style>{_STYLE}{rules}\n</style>\n'
        '<rect class="paper" width="100%" height="100%" rx="6"/>\n'
        f'<text class="title" x="76" y="24">{title}</text>\n{legend}'
        f'<g transform="translate(0 {top})">{chart[3]}</g>\n</svg>\n'
    )


def typical_run(files: Iterable[Path]) -> Path:
    """The result file with the median p99."""
    runs = [(json.loads(file.read_bytes())["acknowledgementMicroseconds"]["p99"], file) for file in files]
    return sorted(runs)[len(runs) // 2][1]
