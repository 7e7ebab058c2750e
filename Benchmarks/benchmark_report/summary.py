"""The README's comparison with Kafka. It is made from the text of the benchmark page, and has its figures."""

import re
from collections.abc import Collection, Iterator
from typing import NamedTuple

from benchmark_report.pages import CHART, read_blocks
from benchmark_report.parts import DMQ, DMQ_CACHED, FULL, KAFKA, KAFKA_SIDES, KAFKA_SYNCED
from common.tables import table

# The figures that the README shows of each block.
_SHOWN = {
    "latency": ["acknowledged p50, ms", "acknowledged p99, ms"],
    "kafka": ["lasting throughput, MB/s"],
    "tls-keyed": ["end to end p99, ms", "CPU, s/GB"],
    "cloud": ["lasting throughput, MB/s"],
}


class _Row(NamedTuple):
    load: str
    figure: str
    # The text of each side's median, with the mark of full cores.
    medians: dict[str, str]
    # The lowest and the highest run of each side.
    ranges: dict[str, tuple[float, float]]
    is_shown: bool

    def is_ahead(self, side: str, other: str) -> bool:
        own, others = (float(self.medians[one].removesuffix(FULL).replace(",", "")) for one in (side, other))
        return own > others if self.figure.endswith("MB/s") else own < others

    def overlaps(self, side: str, other: str) -> bool:
        return self.ranges[side][0] <= self.ranges[other][1] and self.ranges[other][0] <= self.ranges[side][1]


def _range(cell: str) -> tuple[float, float]:
    values = [float(text.replace(",", "")) for text in re.findall(r"[\d,]+(?:\.\d+)?", cell)]
    return min(values), max(values)


def _rows(name: str, block: str) -> Iterator[_Row]:
    lines = [[cell.strip() for cell in line.split("|")[1:-1]] for line in re.findall(r"^\|.*", block, re.M)]
    for _, figure, *cells in lines[2:]:
        medians = {side: re.sub(r" \(.*\)", "", cell) for side, cell in zip(lines[0][2:], cells, strict=True)}
        ranges = dict(zip(medians, map(_range, cells), strict=True))
        yield _Row(lines[2][0], figure, medians, ranges, figure in _SHOWN[name])


def _leads(rows: list[_Row], kafka: str, dmq: str) -> str:
    loads: dict[str, list[str]] = {}
    for row in rows:
        if row.is_ahead(kafka, dmq):
            name, unit = row.figure.rsplit(", ", 1)
            doubt = ", but the runs overlap" if row.overlaps(kafka, dmq) else ""
            values = f"{row.medians[kafka]} against {row.medians[dmq]} {unit}{doubt}"
            loads.setdefault(row.load, []).append(f"{name} ({values})")
    leads = "; ".join(f"for *{load}* in {', '.join(figures)}" for load, figures in loads.items())
    return f"Kafka is ahead {leads}." if leads else "Kafka is ahead in none of them."


def _figures(rows: list[_Row], blocks: Collection[str]) -> str:
    versions = sorted({re.findall(r"\((dmq .*?)\)", block)[0] for block in blocks})
    cells, load = [], ""
    for row in rows:
        if row.is_shown:
            cells.append([row.load if row.load != load else "", row.figure, *row.medians.values()])
            load = row.load
    return table([f"load ({'; '.join(versions)})", "figure", *KAFKA_SIDES], cells, text_columns=2)


def summary(page: str) -> str:
    """Is empty until the page has a comparison with Kafka."""
    blocks = read_blocks(page)
    compared = {name: blocks[name] for name in _SHOWN if blocks[name]}
    if not compared:
        return ""
    rows = [row for name, block in compared.items() for row in _rows(name, block)]
    figures = _figures(rows, compared.values())
    texts = [f"{block}\n{blocks['machine']}" for block in compared.values()]
    machines = sorted({re.findall(r"(?:Measured on|Machine:) (.*)\.", text)[0] for text in texts})
    full = f"{FULL} marks runs that filled the cores." if FULL in figures else ""
    paragraphs = [
        figures,
        f"Broker and load share {', or '.join(machines)}.{full} By the medians of all figures on that page:",
        f"- **With the defaults of each,** only dmq syncs. {_leads(rows, KAFKA, DMQ)}\n"
        f"- **If neither syncs,** {_leads(rows, KAFKA, DMQ_CACHED)}\n"
        f"- **If both sync,** {_leads(rows, KAFKA_SYNCED, DMQ)}",
    ]
    if "latency" in compared:
        paragraphs.append(f"![Acknowledgement latency by percentile, of dmq and of Kafka]({CHART})")
    return "\n\n".join(paragraphs)
