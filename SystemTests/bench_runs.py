"""Runs dmq-bench."""

import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness import PROGRAM_SECONDS, System

# Ends a workload soon.
BRIEF = ["--duration", "1s", "--warm-up", "200ms"]


@dataclass
class Outcome:
    status: int
    output: str
    errors: str

    @property
    def result(self) -> Any:  # noqa: ANN401
        """What --json has printed."""
        assert self.output, self.errors
        return json.loads(self.output.splitlines()[-1])


class Run:
    """A dmq-bench that is running in the test's folder."""

    def __init__(self, system: System, *words: object, before: tuple[str, ...] = ()) -> None:
        """`before` is a command that starts it."""
        self._output, self._errors = system.new_path("bench.out"), system.new_path("bench.log")
        command = [*before, system.dmq.with_name("dmq-bench"), *words]
        # The shell only keeps the two streams apart, and moves to the folder.
        script = 'cd "$1" && out=$2 err=$3 && shift 3 && exec "$@" >"$out" 2>"$err"'
        self.process, _ = system.start(
            "shell", "sh", "-c", script, "sh", system.folder, self._output, self._errors, *command
        )

    def signal(self, number: int) -> None:
        os.killpg(self.process.pid, number)

    def wait(self, status: int | None = 0) -> Outcome:
        outcome = Outcome(
            self.process.wait(PROGRAM_SECONDS), self._output.read_text(), self._errors.read_text()
        )
        assert status in (None, outcome.status), outcome
        return outcome


def bench(system: System, *words: object, status: int | None = 0) -> Outcome:
    return Run(system, *words).wait(status)


def names(system: System, address: str, kind: str) -> list[str]:
    """The topics or the groups of a cluster."""
    command = [str(system.dmq), kind, "list", "--json", "-b", address]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    entries = [json.loads(line) for line in lines]
    return sorted(entry.get("name") or entry.get(kind) or entry["id"] for entry in entries)


def write(system: System, name: str, text: str) -> Path:
    path = system.folder / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path
