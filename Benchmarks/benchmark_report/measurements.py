"""Runs the benchmarks of one part of the report, and keeps what they have printed."""

import argparse
import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from common import ROOT, BenchmarkError, MissingRequirement
from common.rounds import Round
from common.tables import Spread

# With fewer runs, one outlier moves the median.
LEAST_RUNS = 3
# A benchmark that hangs must leave the other parts their time.
_LONGEST_ROUND_SECONDS = 240
# The values that a smoke run gives to the options that a command has.
_SMOKE_SIZES = {
    "--duration": "1s",
    "--seconds": "1",
    "--total-bytes": "32MiB",
    "--touch-bytes": "0",
    "--partitions": "12",
    "--records": "10000",
    "--rate": "200",
    "--rates": "2",
}


class Comparison:
    """One line of `dmq-bench --json`."""

    def __init__(self, fields: dict[str, Any]) -> None:
        self.title: str = fields["benchmark"]
        self._figures: list[dict[str, Any]] = fields["figures"]

    def has(self, name: str) -> bool:
        return any(found["name"] == name for found in self._figures)

    def figure(self, name: str, unit: str) -> dict[str, Spread]:
        """The values of "dmq", "baseline", "ratio" and the references, as far as they have any.

        Converts microseconds if `unit` is "ms". Any other difference of units is an error.
        """
        for found in self._figures:
            divisor = 1000 if (found["unit"], unit) == ("us", "ms") else 1
            if found["name"] != name or (found["unit"] != unit and divisor == 1):
                continue
            sides: list[tuple[str, Any, Any, int]] = [
                ("dmq", found["median"], found["range"], divisor),
                ("baseline", found.get("baselineMedian"), found.get("baselineRange"), divisor),
                ("ratio", found.get("ratio"), found.get("ratioRange"), 1),
            ]
            for side, bounds in found.get("referenceRanges", {}).items():
                sides.append((side, found["references"][side], bounds, divisor))
            return {
                side: Spread(median / scale, bounds["lowest"] / scale, bounds["highest"] / scale)
                for side, median, bounds, scale in sides
                if bounds
            }
        raise BenchmarkError(f'"{self.title}" has no figure "{name}" in {unit}')


class Measurements:
    """The output of each command is saved in `folder`, and a command whose output is there does not run."""

    def __init__(self, options: argparse.Namespace, folder: Path, machine: str, kafka: Path | None) -> None:
        self.folder, self.bench = folder, options.program.with_name("dmq-bench")
        self._options, self._kafka, self._file = options, kafka, folder / "outputs.json"
        self.is_smoke: bool = options.smoke
        self.versions = subprocess.check_output([options.program, "--version"], text=True).strip()
        self.versions += f", Kafka {kafka_version(kafka)}" if kafka else ""
        self._conditions = f"{self.versions} with {options.repeat} rounds on {machine}"
        self._outputs: dict[str, str] = {}
        folder.mkdir(parents=True, exist_ok=True)
        if self._file.exists():
            saved = json.loads(self._file.read_text(encoding="utf-8"))
            if saved["conditions"] != self._conditions:
                raise BenchmarkError(f"the saved results are of {saved['conditions']}; leave out --continue")
            self._outputs = saved["outputs"]

    def comparisons(self, command: str, *options: object) -> list[Comparison]:
        sizes = ["--repeat", self._options.repeat, *(["--smoke"] if self._options.smoke else [])]
        return [Comparison(line) for line in self._lines([self.bench], command, [*sizes, *options])]

    def comparison(self, command: str, *options: object) -> Comparison:
        (only,) = self.comparisons(command, *options)
        return only

    def beside_kafka(self, command: str) -> Comparison:
        """The result file of each run is saved too."""
        return self.comparison(command, "--kafka", self._kafka, "--results", self.folder)

    def repeated(self, command: str, key: str) -> list[Round]:
        """Repeats a command that measures each of its sides once. The field `key` names a line's side."""
        return [
            {line.pop(key): line for line in self._lines([self.bench], command, [], f" (run {run + 1})")}
            for run in range(self._options.repeat)
        ]

    def scenario(self, command: str) -> list[list[Round]]:
        """The rounds of each load of a benchmark in Python."""
        options = ["--program", self._options.program, "--repeat", self._options.repeat]
        lines = self._lines([sys.executable, "-B", ROOT / "Benchmarks/run.py"], command, options)
        return [line["rounds"] for line in lines]

    def _lines(
        self, program: list[object], command: str, options: list[object], suffix: str = ""
    ) -> list[Any]:
        if self._options.smoke:
            command = re.sub(
                r"(--[\w-]+) (\d\w*)", lambda one: f"{one[1]} {_SMOKE_SIZES.get(one[1], one[2])}", command
            )
        key = command + suffix
        if key not in self._outputs:
            print(f"          {key}", file=sys.stderr, flush=True)
            usual = ["--json", "--directory", self._options.directory]
            self._outputs[key] = self._run([*program, *command.split(), *options, *usual], key)
            saved = {"conditions": self._conditions, "outputs": self._outputs}
            self._file.write_text(json.dumps(saved, indent=1), encoding="utf-8")
        return [json.loads(line) for line in self._outputs[key].splitlines() if line.startswith("{")]

    def _run(self, words: list[object], name: str) -> str:
        # The dirty pages of one benchmark would keep the disk busy during the next.
        os.sync()
        with subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE, text=True) as process:
            try:
                output, _ = process.communicate(
                    timeout=_LONGEST_ROUND_SECONDS * max(LEAST_RUNS, self._options.repeat)
                )
            except subprocess.TimeoutExpired as error:
                raise BenchmarkError(f"{name} has not ended within {error.timeout:.0f} s") from error
            finally:
                process.terminate()
        if process.returncode == MissingRequirement.status:
            raise MissingRequirement(output.strip() or f"this machine cannot run {name}")
        if process.returncode != 0:
            raise BenchmarkError(f"{name} has ended with status {process.returncode}")
        return output


def kafka_version(folder: Path) -> str:
    library = next(folder.glob("libs/kafka_2.*[0-9].jar"), None)
    if library is None:
        raise BenchmarkError(f"{folder} is no release of Kafka: it lacks libs/kafka_2.*.jar")
    return library.stem.partition("-")[2]


def describe_machine(directory: Path) -> str:
    processors = Path("/proc/cpuinfo").read_text(encoding="utf-8")
    model = re.search(r"model name\s*: (.*)", processors)
    name = re.sub(r"\((R|TM)\)", "", model[1]) if model else platform.machine()
    cores = f"{len(os.sched_getaffinity(0))} {'virtual ' if ' hypervisor' in processors else ''}cores"
    gibibytes = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    file_system = subprocess.check_output(["df", "--output=fstype", "--", directory], text=True).split()[-1]
    kernel = ".".join(platform.release().split(".")[:2])
    return f"{cores} ({name}), {gibibytes:.0f} GiB of memory, {file_system}, Linux {kernel}"
