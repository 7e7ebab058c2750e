"""A result file that dmq-bench of a release has written."""

import json
import math
import re
from pathlib import Path

from bench_runs import BRIEF, bench
from harness import System

FILE = "bench-result.json"
MICROSECONDS = {"µs": 1, "ms": 1000, "s": 1_000_000}


def record(system: System, release: Path) -> None:
    broker = system.broker()
    bench(system, "run", "latency", *BRIEF, "-o", release / FILE, "-b", broker.address)
    assert broker.stop() == 0


def compare(system: System, release: Path) -> None:
    result, page = json.loads((release / FILE).read_text()), system.new_path("report.html")
    bench(system, "report", release / FILE, "-o", page)
    rows = dict(re.findall(r'<th scope="row">([^<]*)</th><td>([^<]*)</td>', page.read_text()))
    assert rows["workload"] == result["benchmark"]
    assert {name: rows.get(name) for name in result["settings"]} == result["settings"]
    for side in ("written", "read"):
        assert rows[f"{side}, records/s"] == f"{round(result[side]['recordsPerSecond']):,}"
    for label, field in ("ack", "acknowledgementMicroseconds"), ("end to end", "endToEndMicroseconds"):
        for percentile in ("p50", "p99", "max"):
            number, unit = rows[f"{label}, {percentile}"].split()
            assert math.isclose(float(number) * MICROSECONDS[unit], result[field][percentile], rel_tol=0.02)
    assert rows["check"].startswith("{lost} lost, {repeated} repeated".format(**result["check"]))
