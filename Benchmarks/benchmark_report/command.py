"""Runs the benchmarks of the manual, and rewrites their tables in it and in the README.

Each part writes its table as soon as it is measured. One that fails does not stop the others, and one that
needs Kafka, root or micromamba is skipped without them. What the programs have printed stays in
.build/benchmark-results, so --continue can also write tables with another text or layout without measuring.
"""

import argparse
import shutil
import sys
import time
import traceback
from collections.abc import Sequence
from pathlib import Path

from benchmark_report.chart import latency_chart
from benchmark_report.measurements import LEAST_RUNS, Measurements, describe_machine, kafka_version
from benchmark_report.pages import CHART, PAGE, README, fill_blocks, with_machine, with_table
from benchmark_report.parts import BESIDE_KAFKA, PARTS
from benchmark_report.summary import summary
from common import ROOT, BenchmarkError, MissingRequirement
from common.options import folder, new_parser

_RESULTS = Path(".build/benchmark-results")
_SMOKE = Path(".build/benchmark-smoke")


def parse_options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = new_parser("report", __doc__, list(PARTS), rounds=LEAST_RUNS, has_nodes=False)
    add = parser.add_argument
    add("--continue", dest="continues", action="store_true", help="measure only what has not been saved")
    add("--kafka", type=folder, help="an unpacked release of Kafka, to run beside dmq")
    add("--smoke", action="store_true", help=f"one tiny round, which writes copies of the pages in {_SMOKE}")
    options = parser.parse_args(arguments)
    if options.repeat < LEAST_RUNS:
        parser.error(f"--repeat must be at least {LEAST_RUNS}")
    options.only = list(dict.fromkeys(options.only or []))
    for part in options.only:
        if part in BESIDE_KAFKA and not options.kafka:
            parser.error(f"the part {part} needs --kafka")
    return options


def _write_part(part: str, options: argparse.Namespace, root: Path, machine: str) -> None:
    if part in BESIDE_KAFKA and not options.kafka:
        raise MissingRequirement("it needs --kafka")
    kafka = options.kafka if part in BESIDE_KAFKA else None
    measured = Measurements(options, root / _RESULTS / part, machine, kafka)
    table = PARTS[part](measured)
    # The pages are read only now, because their prose may have been edited meanwhile.
    page = with_table((root / PAGE).read_text(encoding="utf-8"), part, table, machine)
    (root / PAGE).write_text(page, encoding="utf-8")
    if kafka:
        readme = fill_blocks((root / README).read_text(encoding="utf-8"), {"summary": summary(page)})
        (root / README).write_text(readme, encoding="utf-8")
    if part == "latency":
        (root / CHART).write_text(latency_chart(measured), encoding="utf-8")


def write_report(options: argparse.Namespace, root: Path) -> None:
    """Rewrites the pages below `root`."""
    parts, machine = options.only or list(PARTS), describe_machine(options.directory)
    for part in [] if options.continues else parts:
        shutil.rmtree(root / _RESULTS / part, ignore_errors=True)
    page = (root / PAGE).read_text(encoding="utf-8")
    if not options.only or "Machine: " not in page:
        (root / PAGE).write_text(with_machine(page, machine), encoding="utf-8")
    lines, failed, began = [], [], time.monotonic()
    for part in parts:
        start, outcome = time.monotonic(), "written"
        try:
            _write_part(part, options, root, machine)
        except MissingRequirement as error:
            outcome = f"skipped: {error}"
        except Exception as error:
            if not isinstance(error, BenchmarkError):
                traceback.print_exc()
            outcome = f"FAILED: {error}"
            failed.append(part)
        lines.append(f"{time.monotonic() - start:6.0f} s  {part:14} {outcome}")
        print(lines[-1], file=sys.stderr, flush=True)
    print("", *lines, f"{time.monotonic() - began:6.0f} s  in all", sep="\n", flush=True)
    if failed:
        raise BenchmarkError(f"failed: {' '.join(failed)}; --continue measures what is missing")


def main(arguments: Sequence[str]) -> None:
    options = parse_options(arguments)
    if options.kafka:
        kafka_version(options.kafka)
    if options.smoke:
        options.repeat = 1
        for file in (PAGE, README, CHART):
            (ROOT / _SMOKE / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / file, ROOT / _SMOKE / file)
    write_report(options, ROOT / _SMOKE if options.smoke else ROOT)
