"""Runs the tests of SystemTests with pytest, and reads their results."""

import time
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

import processes
from privileges import Limits
from report import Report, Result

# The status of pytest if the chosen files have only tests that the default run leaves out.
_NO_TESTS = 5
_SKIPPED = "the test was skipped"


def run_system_tests(
    report: Report, program: Path, files: Sequence[Path], limits: Limits | None, time_limit: float | None
) -> None:
    log, junit = processes.LOGS / "SystemTests.txt", processes.LOGS / "SystemTests.xml"
    junit.unlink(missing_ok=True)
    start = time.monotonic()
    command: list[str | Path] = ["tools/system-tests", "--dmq", program.resolve(), "--junitxml", junit]
    command += ["--without-packages"] if limits else []
    status = processes.run([*command, *files], log, activity="system tests", time_limit=time_limit)
    if status == _NO_TESTS and all(file.is_file() for file in files):
        return
    results = read_results(junit) if junit.exists() else []
    if not results or (status != 0 and all(result.failure is None for result in results)):
        lines = [f"pytest {processes.describe_status(status)}; see {log}", *processes.read_log(log)[-20:]]
        results.append(Result("SystemTests", time.monotonic() - start, lines))
    for result in results:
        if limits and result.failure and (result.failure[0] == _SKIPPED or limits.explains(result.failure)):
            report.skip(result.name)
        else:
            report.add([result])


def read_results(junit: Path) -> list[Result]:
    """A skipped test has failed."""
    results: list[Result] = []
    for case in ElementTree.parse(junit).iter("testcase"):
        faults = [child for child in case if child.tag in ("failure", "error", "skipped")]
        lines = [fault.text or fault.get("message", fault.tag) for fault in faults]
        if [fault.tag for fault in faults] == ["skipped"]:
            lines.insert(0, _SKIPPED)
        name = f"{case.get('classname')}/{case.get('name')}"
        results.append(Result(name, float(case.get("time", "0")), lines or None))
    return results
