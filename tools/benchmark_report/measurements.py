"""Runs dmq-bench, and keeps what it has printed."""

import json
import os
import platform
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any


class ReportError(Exception):
    """The report cannot be made; the text says why."""


@dataclass(frozen=True)
class Figure:
    """The medians of one metric, for dmq and for its baseline."""

    value: float
    baseline: float | None
    # The median of the ratios of neighbouring runs, so not exactly value / baseline.
    ratio: float | None
    references: dict[str, float]


class Comparison:
    """One line of `dmq-bench --json`."""

    def __init__(self, fields: dict[str, Any]) -> None:
        self.title: str = fields["benchmark"]
        self.settings: dict[str, str] = fields["settings"]
        self._figures: list[dict[str, Any]] = fields["figures"]

    def has(self, name: str) -> bool:
        return any(found["name"] == name for found in self._figures)

    def figure(self, name: str, unit: str) -> Figure:
        """Converts microseconds if `unit` is "ms". Any other difference of units is an error."""
        for found in self._figures:
            divisor = 1000 if (found["unit"], unit) == ("us", "ms") else 1
            if found["name"] == name and (found["unit"] == unit or divisor > 1):
                baseline, references = found["baselineMedian"], found.get("references", {})
                return Figure(
                    found["median"] / divisor,
                    None if baseline is None else baseline / divisor,
                    found["ratio"],
                    {key: value / divisor for key, value in references.items() if value is not None},
                )
        raise ReportError(f'"{self.title}" has no figure "{name}" in {unit}')


class Measurements:
    """The output of each command of one run. It is saved after each, so that the run can be continued."""

    def __init__(
        self, program: Path, directory: Path, file: Path, *, continues: bool, kafka: Path | None = None
    ) -> None:
        self._kafka = kafka
        self.kafka_version = _kafka_version(kafka) if kafka else "none was given"
        self._program = program
        self._directory = directory
        self._file = file
        self._outputs: dict[str, str] = {}
        self.machine = _describe_machine(directory)
        if continues:
            saved = json.loads(file.read_text(encoding="utf-8"))
            if saved["machine"] != self.machine:
                raise ReportError(f"{file} is from another machine: {saved['machine']}")
            if saved.get("kafka") != self.kafka_version:
                raise ReportError(f"{file} is from a run with another --kafka")
            self._outputs = saved["outputs"]

    def text(self, command: str, *options: str) -> str:
        if command not in self._outputs:
            print(f"dmq-bench {command}", file=sys.stderr, flush=True)
            # The dirty pages of one benchmark would keep the disk busy during the next.
            os.sync()
            finished = subprocess.run(
                [str(self._program), *command.split(), *options], stdout=subprocess.PIPE, text=True
            )
            if finished.returncode != 0:
                raise ReportError(f"dmq-bench {command} has failed; --continue runs it again")
            self._outputs[command] = finished.stdout
            saved = {"machine": self.machine, "kafka": self.kafka_version, "outputs": self._outputs}
            self._file.write_text(json.dumps(saved, indent=1), encoding="utf-8")
        return self._outputs[command]

    def objects(self, command: str, *options: str) -> list[dict[str, Any]]:
        output = self.text(command, "--json", "--directory", str(self._directory), *options)
        return [json.loads(line) for line in output.splitlines()]

    def comparisons(self, command: str) -> list[Comparison]:
        return [Comparison(fields) for fields in self.objects(command)]

    def comparison(self, command: str) -> Comparison:
        (only,) = self.comparisons(command)
        return only

    def beside_kafka(self, command: str) -> Comparison:
        (only,) = self.objects(command, *(["--kafka", str(self._kafka)] if self._kafka else []))
        return Comparison(only)


def _kafka_version(folder: Path) -> str:
    library = next(folder.glob("libs/kafka_2.*[0-9].jar"), None)
    if library is None:
        raise ReportError(f"{folder} is no release of Kafka: it lacks libs/kafka_2.*.jar")
    return library.stem.partition("-")[2]


def _describe_machine(directory: Path) -> str:
    processors = Path("/proc/cpuinfo").read_text(encoding="utf-8")
    model = re.search(r"model name\s*: (.*)", processors)
    name = re.sub(r"\((R|TM)\)", "", model[1]) if model else platform.machine()
    cores = f"{len(os.sched_getaffinity(0))} {'virtual ' if ' hypervisor' in processors else ''}cores"
    gibibytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    file_system = subprocess.check_output(["df", "--output=fstype", "--", directory], text=True).split()[-1]
    kernel = ".".join(platform.release().split(".")[:2])
    return f"{cores} ({name}), {gibibytes:.0f} GiB of memory, {file_system}, Linux {kernel}"
