"""Runs dmq-bench."""

import json
import os
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from distant_links import DistantLink
from harness import PROGRAM_SECONDS, System
from scripts.ports import free_port

# Ends a workload soon.
BRIEF = ["--duration", "1s", "--warm-up", "200ms"]
CLEAN = {"lost": 0, "repeated": 0, "reordered": 0}
# Brokers that delete old segments at once.
PROMPT_RETENTION = {"log.retention.check.interval.ms": "200", "log.segment.delete.delay.ms": "0"}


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


def each(option: str, values: Mapping[str, object]) -> list[str]:
    """An option such as --set, once for each pair."""
    return [word for name, value in values.items() for word in (option, f"{name}={value}")]


def far_broker(system: System, link: DistantLink) -> str:
    """Starts a broker behind the link, and returns its address."""
    port = free_port()
    address = f"127.0.0.1:{link.add(port, is_far=True)}"
    system.broker(
        {"listeners": f"PLAINTEXT://127.0.0.1:{port}", "advertised.listeners": f"PLAINTEXT://{address}"}
    )
    return address


def is_writing(system: System, address: str) -> bool:
    topics = [name for name in names(system, address, "topic") if name.endswith("-0")]
    command = [system.dmq, "consume", *topics[:1], "--from-beginning", "--count", 50, "-b", address]
    return bool(topics) and system.run(*command).status == 0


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
