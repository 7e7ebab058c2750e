"""Runs the tests of SystemTests with pytest, and reads their results."""

import time
from pathlib import Path
from xml.etree import ElementTree

import processes
from report import Report, Result


def run_system_tests(report: Report, program: Path, time_limit: float | None) -> None:
    log, junit = processes.LOGS / "SystemTests.txt", processes.LOGS / "SystemTests.xml"
    junit.unlink(missing_ok=True)
    start = time.monotonic()
    command: list[str | Path] = ["tools/system-tests", "--dmq", program.resolve(), "--junitxml", junit]
    status = processes.run(command, log, time_limit=time_limit)
    results = read_results(junit) if junit.exists() else []
    if not results or (status != 0 and all(result.failure is None for result in results)):
        lines = [f"pytest {processes.describe_status(status)}; see {log}", *processes.read_log(log)[-20:]]
        results.append(Result("SystemTests", time.monotonic() - start, lines))
    report.add(results)


def read_results(junit: Path) -> list[Result]:
    """A skipped test has failed."""
    results: list[Result] = []
    for case in ElementTree.parse(junit).iter("testcase"):
        faults = [child for child in case if child.tag in ("failure", "error", "skipped")]
        lines = [fault.text or fault.get("message", fault.tag) for fault in faults]
        name = f"{case.get('classname')}/{case.get('name')}"
        results.append(Result(name, float(case.get("time", "0")), lines or None))
    return results
