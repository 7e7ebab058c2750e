"""Starts the nodes of a benchmark, and the loads of dmq-bench on them."""

import argparse
import contextlib
import json
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from clusters import ALONE, Cluster, Settings
from common import BenchmarkError
from harness import PROGRAM_SECONDS, Finished, System
from installed_programs import java_class_path

RECORD_BYTES = 1024


class Load(NamedTuple):
    """A running dmq-bench."""

    process: subprocess.Popen[bytes]
    output: Path

    def finish(self, seconds: float = 0) -> Any:
        """Waits for its end, which is about `seconds` away, and returns its result."""
        if self.process.wait(seconds + PROGRAM_SECONDS) != 0:
            raise BenchmarkError(f"a load has failed: {self.output.read_text()}")
        return json.loads(next(line for line in self.output.read_text().splitlines() if line.startswith("{")))


class Site(System):
    """The processes and files of one run."""

    def __init__(self, options: argparse.Namespace, program: Path, folder: Path) -> None:
        super().__init__(program, folder)
        self.options = options
        # A command that starts each new process.
        self.launcher: Sequence[object] = ()

    def nodes(self, settings: Settings | None = None, count: int = 1, starts: bool = True) -> Cluster:
        """Nodes with these settings, unless --set has others."""
        own = {**(ALONE if count == 1 else {}), **(settings or {}), **dict(self.options.set)}
        return Cluster(self, own, count, defaults={}, starts=starts)

    def load(self, cluster: Cluster, words: str) -> Load:
        """Starts the load generator of --program, also against nodes of another build."""
        bench, usual = self.options.program.with_name("dmq-bench"), ["--json", "--no-progress"]
        return Load(*self.start("load", bench, *words.split(), *usual, "-b", cluster.bootstrap))

    def run(self, *command: object, seconds: float = PROGRAM_SECONDS) -> Finished:
        # A test prints each command, but here it would be part of the result.
        with contextlib.redirect_stdout(None):
            return super().run(*command, seconds=seconds)

    def _start(self, command: list[object], output: Path) -> subprocess.Popen[bytes]:
        # A process that outlived a killed benchmark would keep its volume and its memory.
        return super()._start(["setpriv", "--pdeathsig", "KILL", *self.launcher, *command], output)


@contextlib.contextmanager
def new_site(options: argparse.Namespace, program: Path | None = None) -> Iterator[Site]:
    """A temporary folder in --directory, for nodes of `program` or --program. A failure shows their logs."""
    with (
        tempfile.TemporaryDirectory(prefix="dmq-bench.", dir=options.directory) as folder,
        contextlib.closing(Site(options, program or options.program, Path(folder))) as site,
    ):
        try:
            yield site
            assert not site.crashes(), site.crashes()
        except (AssertionError, OSError) as error:
            raise BenchmarkError("\n".join([*site.logs().values(), str(error)])) from error


def pace(seconds: float, megabytes: float | None) -> str:
    """The options of a load that writes for this time at a rate, or without a limit."""
    # Larger buffers would only add to the wait of a run without a limit.
    rate = f"--rate {max(1, round(megabytes * 1e6 / RECORD_BYTES))}" if megabytes else "--buffer 8MiB"
    return f"--record-bytes {RECORD_BYTES} --warm-up 0s --duration {round(seconds * 1000)}ms {rate}"


def java_scenario(cluster: Cluster, settings: Settings, *words: object) -> list[object]:
    """The command for a scenario of SystemTests/java, with these properties of the client."""
    file = cluster.system.new_path("client.properties")
    file.write_text(
        "".join(f"{key}={value}\n" for key, value in {**cluster.client_settings, **settings}.items())
    )
    return ["java", "-XX:+UseSerialGC", "-cp", java_class_path(), "Scenario", file, *words]


def cpu_seconds(process: subprocess.Popen[bytes]) -> float:
    # The clock that clock_getcpuclockid(3) returns.
    return time.clock_gettime(~process.pid << 3 | 2)


def kernel_count(process: subprocess.Popen[bytes], file: str, name: str) -> int:
    """A field of a file in /proc/PID."""
    return int(re.findall(rf"^{name}:\s*(\d+)", Path(f"/proc/{process.pid}/{file}").read_text(), re.M)[0])
