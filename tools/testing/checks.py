"""Formatter, linters, type checker and tidy rules, and the check of the libraries' public interfaces."""

import os
import re
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import build
import c_checks
import processes
import swift_tests
from report import Report, Result
from suites import TIDY

_LINTERS = Path(".build/python-lint/bin")
# These scripts are older than shellcheck's place in the checks, and do not pass it. Add nothing here.
_OLD_SHELL_SCRIPTS = {Path("tools", name) for name in ("python-environment", "test-packages", "test-upgrade")}


def run_step(report: Report, name: str, command: Sequence[str | Path]) -> bool:
    """Runs a command and reports it only if it fails."""
    result = _result_of(name, command)
    if result.failure is not None:
        report.add([result])
    return result.failure is None


def run_checks(
    report: Report, swift_sources: Sequence[Path], missing: frozenset[str], time_limit: float | None
) -> None:
    """Runs the checks that need no build of the product or missing package. The quickest come first."""

    def install(linter: str) -> bool:
        if linter in missing:
            report.skip(linter)
            return False
        return run_step(report, "install", ["tools/install", "--without-libraries", linter])

    report.add([_result_of("ruff", [_LINTERS / "ruff", "check", "--quiet"])])
    report.add([_result_of("mypy", [_LINTERS / "mypy"])])
    discover = [sys.executable, "-B", "-m", "unittest", "discover", "--start-directory"]
    report.add([_result_of("test-runner", [*discover, "tools/testing"])])
    report.add(
        [_result_of("benchmark-report", [*discover, "Benchmarks/benchmark_report", "-t", "Benchmarks"])]
    )
    if install("shellcheck"):
        report.add([_result_of("shellcheck", ["shellcheck", "--format=gcc", *_shell_scripts()])])
    scripts = _new_javascript_files()
    if scripts and install("eslint"):
        # Only Debian's own build of Node.js finds Debian's modules by itself.
        eslint = ["env", "NODE_PATH=/usr/share/nodejs", "eslint", "--max-warnings", "0", "--format", "unix"]
        report.add([_result_of("eslint", [*eslint, *scripts])])
    c_files = c_checks.new_files(_project_files())
    if install("valgrind") and run_step(report, "install", ["tools/install"]):
        report.add([_result_of("c-warnings", c_checks.compiler_command(c_files))])
    if install("cppcheck"):
        report.add([_result_of("cppcheck", c_checks.linter_command(c_files))])
    if build.TIDY.make(report, [TIDY.name]):
        jobs = swift_tests.plan_jobs([TIDY], swift_tests.list_tests(build.TIDY.bundle))
        swift_tests.run_jobs(report, build.TIDY.bundle, jobs, time_limit)
    lint = ["swift", "format", "lint", "--strict", "--parallel", "--recursive"]
    if swift_sources:
        report.add([_result_of("swift-format", [*lint, *swift_sources])])


def check_client_interface(report: Report, built: build.Build) -> None:
    """Compares each library's PublicInterface.txt with the built module."""
    report.add([_result_of("client-interface", ["tools/client-interface", built.folder])])


def _result_of(name: str, command: Sequence[str | Path]) -> Result:
    log = processes.LOGS / f"{name}.txt"
    start = time.monotonic()
    status = processes.run(command, log, activity="installing" if name == "install" else "checks")
    ending = f"{name} {processes.describe_status(status)}; see {log}"
    return Result(name, time.monotonic() - start, [*processes.read_log(log), ending] if status else None)


def _new_javascript_files() -> list[Path]:
    """The files that .eslintignore does not list. Without any, Node.js need not be installed."""
    old = {Path(line) for line in Path(".eslintignore").read_text(encoding="utf-8").splitlines()}
    return [file for file in _project_files() if file.suffix in (".js", ".mjs") and file not in old]


def _shell_scripts() -> list[Path]:
    def is_script(file: Path) -> bool:
        return file.suffix == ".sh" or (not file.suffix and bool(re.match(rb"#!.*sh\b", file.read_bytes())))

    return [file for file in _project_files() if is_script(file) and file not in _OLD_SHELL_SCRIPTS]


def _project_files() -> list[Path]:
    found: list[Path] = []
    for folder, folders, names in os.walk("."):
        folders[:] = [name for name in folders if name in (".ci", ".github") or not name.startswith(".")]
        found += [Path(folder, name) for name in names]
    return sorted(found)
