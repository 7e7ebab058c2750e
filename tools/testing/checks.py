"""The checks that need no build of the product: formatter, linters, type checker and tidy rules."""

import os
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import build
import processes
import swift_tests
from report import Report, Result
from suites import TIDY

_LINTERS = Path(".build/python-lint/bin")


def run_step(report: Report, name: str, command: Sequence[str | Path]) -> bool:
    """Runs a command and reports it only if it fails."""
    result = _result_of(name, command)
    if result.failure is not None:
        report.add([result])
    return result.failure is None


def run_checks(report: Report, time_limit: float | None) -> None:
    """The quickest come first."""
    report.add([_result_of("ruff", [_LINTERS / "ruff", "check", "--quiet"])])
    report.add([_result_of("mypy", [_LINTERS / "mypy"])])
    discover = [sys.executable, "-B", "-m", "unittest", "discover", "--start-directory"]
    report.add([_result_of("test-runner", [*discover, "tools/testing"])])
    report.add([_result_of("benchmark-report", [*discover, "tools/benchmark_report", "-t", "tools"])])
    scripts = _new_javascript_files()
    if scripts and run_step(report, "install", ["tools/install", "--without-libraries", "eslint"]):
        # Only Debian's own build of Node.js finds Debian's modules by itself.
        eslint = ["env", "NODE_PATH=/usr/share/nodejs", "eslint", "--max-warnings", "0", "--format", "unix"]
        report.add([_result_of("eslint", [*eslint, *scripts])])
    if build.TIDY.make(report, [TIDY.name]):
        jobs = swift_tests.plan_jobs([TIDY], swift_tests.list_tests(build.TIDY.bundle))
        swift_tests.run_jobs(report, build.TIDY.bundle, jobs, time_limit)
    lint = ["swift", "format", "lint", "--strict", "--parallel", "--recursive"]
    sources = ["Package.swift", "Sources", "Tests", "Examples/Sources", "Examples/Tests"]
    report.add([_result_of("swift-format", lint + sources)])


def _result_of(name: str, command: Sequence[str | Path]) -> Result:
    log = processes.LOGS / f"{name}.txt"
    start = time.monotonic()
    status = processes.run(command, log)
    ending = f"{name} {processes.describe_status(status)}; see {log}"
    return Result(name, time.monotonic() - start, [*processes.read_log(log), ending] if status else None)


def _new_javascript_files() -> list[Path]:
    """The files that .eslintignore does not list. Without any, Node.js need not be installed."""
    old = {Path(line) for line in Path(".eslintignore").read_text(encoding="utf-8").splitlines()}
    found: list[Path] = []
    for folder, folders, names in os.walk("."):
        folders[:] = [name for name in folders if not name.startswith(".")]
        found += [Path(folder, name) for name in names if name.endswith((".js", ".mjs"))]
    return sorted(set(found) - old)
