"""Runs a bundle of Swift tests in many short processes, and reads their results.

One process would begin all tests at once: their times would mean nothing, tests that compute would make
others miss their time-outs, and a crash would lose all results.
"""

import json
import os
import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import processes
from report import Report, Result
from suites import TIDY, Load, Suite

_CORE_COUNT = len(os.sched_getaffinity(0))

_ENVIRONMENT = {
    # Simulated disks and networks throw many errors, and the backtrace of each costs more than all else.
    "SWT_SWIFT_ERROR_BACKTRACING_ENABLED": "0",
    # A test of the crash report expects SIGBUS to end its process.
    "TSAN_OPTIONS": f"handle_sigbus=0:suppressions={Path('tools/testing/thread-sanitizer.txt').resolve()}",
    # The fuzzers run with bounded memory, which a large quarantine would use up. The search for leaks does
    # not see references that have an enumeration's tag in their upper bits; tests count what is left instead.
    "ASAN_OPTIONS": "quarantine_size_mb=4:thread_local_quarantine_size_kb=64:detect_leaks=0:handle_sigbus=0"
    f":suppressions={Path('tools/testing/address-sanitizer.txt').resolve()}",
}


@dataclass(frozen=True)
class Job:
    """The tests of one process."""

    suite: Suite
    name: str
    # Identifiers such as `BaseTests.JSONTests/nesting()`.
    tests: Sequence[str]


def list_tests(bundle: Path) -> list[str]:
    command = [str(bundle), "--testing-library", "swift-testing", "--list-tests"]
    listed = subprocess.run(
        command, env={**os.environ, **_ENVIRONMENT}, stdout=subprocess.PIPE, text=True, check=True
    )
    return listed.stdout.splitlines()


def plan_jobs(suites: Sequence[Suite], tests: Sequence[str]) -> list[Job]:
    """One job for each type of tests, or for each test of a simulation, in the order of the suites.

    The tidy tests share one job, because each of their processes reads the whole repository.
    """
    jobs: list[Job] = []
    for suite in suites:
        groups: dict[str, list[str]] = {}
        for test in tests:
            if test.startswith(suite.name + "."):
                name = test if suite.load is Load.SIMULATES else test.split("/")[0]
                groups.setdefault(suite.name if suite is TIDY else name, []).append(test)
        jobs += [Job(suite, name, group) for name, group in groups.items()]
    return jobs


def run_jobs(report: Report, bundle: Path, jobs: Sequence[Job], time_limit: float | None) -> None:
    """Jobs that compute use the processor time that the waiting ones leave."""
    with ThreadPoolExecutor(_CORE_COUNT) as computing, ThreadPoolExecutor(2 * _CORE_COUNT) as waiting:
        futures = [
            (waiting if job.suite.load is Load.WAITS else computing).submit(
                _run_job, report, bundle, job, time_limit
            )
            for job in jobs
        ]
        for future in futures:
            future.result()


def _run_job(report: Report, bundle: Path, job: Job, time_limit: float | None) -> None:
    stem = re.sub(r"[^\w.-]+", "-", job.name).rstrip("-")
    log, events = processes.LOGS / f"{stem}.txt", processes.LOGS / f"{stem}.jsonl"
    events.unlink(missing_ok=True)
    command: list[str | Path] = [bundle, "--testing-library", "swift-testing"]
    command += ["--filter", "^(?:" + "|".join(re.escape(test) for test in job.tests) + ")"]
    command += ["--event-stream-version", "0", "--event-stream-output-path", events]
    # The cases of a single simulation are its seeds, which may use all cores.
    if job.suite.load is not Load.SIMULATES:
        command.append("--no-parallel")
    start = time.monotonic()
    status = processes.run(
        command,
        log,
        activity=job.suite.load.value,
        environment=_ENVIRONMENT,
        is_background=job.suite.load is not Load.WAITS,
        time_limit=time_limit,
    )
    results = read_results(_read_events(events), job.tests)
    missing = [test for test in job.tests if test not in {result.name for result in results}]
    # A sanitizer lets all tests pass, and sets the status.
    if missing or (status != 0 and all(result.failure is None for result in results)):
        lines = [f"the process {processes.describe_status(status)}; see {log}"]
        lines += [f"no result: {test}" for test in missing[:3]]
        results.append(Result(job.name, time.monotonic() - start, lines + processes.read_log(log)[-20:]))
    report.add(results)


def read_results(events: Iterator[dict[str, Any]], tests: Sequence[str]) -> list[Result]:
    """The results of the tests that have ended. A skipped test has failed."""
    started: dict[str, float] = {}
    issues: dict[str, list[str]] = {}
    results: list[Result] = []
    for event in events:
        # An event's identifier ends with the source location. The list has that only for ambiguous names.
        test = event.get("testID", "")
        if test not in tests:
            test = re.sub(r"/[^/]+\.swift:\d+:\d+$", "", test)
        if test not in tests:
            continue
        now = event["instant"]["absolute"]
        match event["kind"]:
            case "testStarted":
                started[test] = now
            case "issueRecorded":
                issues.setdefault(test, []).extend(_describe_issue(event))
            case "testSkipped" | "testCancelled":
                issues.setdefault(test, []).append("the test was skipped")
                if test not in started:
                    results.append(Result(test, 0, issues[test]))
            case "testEnded":
                results.append(Result(test, now - started[test], issues.get(test)))
    return results


def _describe_issue(event: dict[str, Any]) -> list[str]:
    lines = [message["text"] for message in event["messages"]]
    if place := event["issue"].get("sourceLocation"):
        lines[:1] = [f"{place['fileID']}:{place['line']}: {''.join(lines[:1])}"]
    if arguments := event.get("_testCase", {}).get("displayName"):
        lines.append(f"with arguments {arguments}")
    return lines


def _read_events(path: Path) -> Iterator[dict[str, Any]]:
    if not path.exists():
        return
    with path.open(encoding="utf-8", errors="replace") as lines:
        for line in lines:
            # A crash may cut off the last line.
            if line.endswith("\n") and (record := json.loads(line))["kind"] == "event":
                yield record["payload"]
