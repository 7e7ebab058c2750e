"""Collects results and the time of each phase, and prints them."""

import collections
import contextlib
import threading
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import processes

_SLOWEST_COUNT = 15
# CI systems keep only the end of the output, so the summary must be short.
_REPEATED_FAILURE_COUNT = 8
_DETAIL_LINE_COUNT = 24
_DETAIL_COLUMN_COUNT = 400


@dataclass(frozen=True)
class Result:
    name: str
    seconds: float
    # The lines that explain a failure; None if the test has passed.
    failure: Sequence[str] | None = None


@dataclass(frozen=True)
class _Phase:
    name: str
    start: float
    end: float


class Report:
    """May be used from several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._start = time.monotonic()
        self._results: list[Result] = []
        self._skipped: list[str] = []
        self._phases: list[_Phase] = []

    @property
    def failures(self) -> list[Result]:
        with self._lock:
            return [result for result in self._results if result.failure is not None]

    def say(self, text: str) -> None:
        with self._lock:
            print(f"[{self._elapsed():5.0f} s] {text}", flush=True)

    def add(self, results: Sequence[Result]) -> None:
        """Prints failures at once."""
        with self._lock:
            self._results += results
        for result in results:
            if result.failure is not None:
                self.say(_describe_failure(result))

    def skip(self, name: str) -> None:
        """Notes a test that a run without root has left out."""
        with self._lock:
            self._skipped.append(name)

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        """Phases may overlap."""
        start = self._elapsed()
        self.say(name)
        yield
        with self._lock:
            self._phases.append(_Phase(name, start, self._elapsed()))

    def print_summary(self) -> None:
        failures = self.failures
        print("\nSlowest tests:")
        for result in sorted(self._results, key=lambda result: -result.seconds)[:_SLOWEST_COUNT]:
            print(f"{result.seconds:7.1f} s  {result.name}")
        print("\nPhases:")
        for phase in sorted(self._phases, key=lambda phase: phase.start):
            print(f"{phase.end - phase.start:7.0f} s  {phase.name}, from {phase.start:.0f} s")
        print(f"{self._elapsed():7.0f} s  total\n")
        _print_profile(processes.usages)
        for name in self._skipped:
            print(f"SKIPPED {name}")
        for result in failures[:_REPEATED_FAILURE_COUNT]:
            print(_describe_failure(result))
        for result in failures[_REPEATED_FAILURE_COUNT:]:
            print(f"FAILED {result.name}")
        skipped = f", {len(self._skipped)} skipped" if self._skipped else ""
        print(f"{len(self._results) - len(failures)} passed, {len(failures)} failed{skipped}", flush=True)

    def _elapsed(self) -> float:
        return time.monotonic() - self._start


def _print_profile(usages: Sequence[processes.Usage]) -> None:
    file = processes.LOGS / "profile.tsv"
    totals: dict[str, float] = collections.defaultdict(float)
    with file.open("w", encoding="utf-8") as rows:
        rows.write("CPU seconds\tseconds\tactivity\tname\n")
        for usage in sorted(usages, key=lambda usage: -usage.cpu_seconds):
            totals[usage.activity] += usage.cpu_seconds
            rows.write(f"{usage.cpu_seconds:.1f}\t{usage.seconds:.1f}\t{usage.activity}\t{usage.name}\n")
    print(f"CPU time ({file} has each process):")
    for activity, seconds in totals.items():
        print(f"{seconds:7.0f} s  {activity}")
    print(f"{sum(totals.values()):7.0f} s  total\n")


def _describe_failure(result: Result) -> str:
    lines = [line[:_DETAIL_COLUMN_COUNT] for text in result.failure or [] for line in text.splitlines()]
    if len(lines) > _DETAIL_LINE_COUNT:
        # Both ends: a simulation names its seed first, and a script its error last.
        half = _DETAIL_LINE_COUNT // 2
        lines = [*lines[:half], f"({len(lines) - 2 * half} more lines)", *lines[-half:]]
    return "\n    ".join([f"FAILED {result.name}", *lines])
