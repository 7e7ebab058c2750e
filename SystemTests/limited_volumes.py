"""A real file system over a device that has limits and can hang. Benchmarks/CBaseline/volume.c makes it."""

import contextlib
import os
import re
import signal
import subprocess
import time
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness import ROOT, SCRIPTS, System

_SOURCES = [
    SCRIPTS / "volume_main.c",
    ROOT / "Benchmarks/CBaseline/volume.c",
    ROOT / "Benchmarks/CBaseline/limited_device.c",
]


class Unavailable(unittest.SkipTest):
    """The machine lacks root, FUSE, loop devices or the file system. pytest skips the test."""


class Work(NamedTuple):
    """What a device has completed."""

    seconds: float
    requests: float
    read_bytes: float
    written_bytes: float


class Volume:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        line = self._line()
        if not line.startswith("/"):
            raise Unavailable(line) if process.wait() == os.EX_UNAVAILABLE else RuntimeError(line)
        # It leads into another mount namespace, so it must not be resolved.
        self.path = Path(line)
        self.description = self._line()
        number, _, self.megabytes_per_second, _ = map(int, re.findall(r"\d+", self.description))
        self.device = Path(f"/sys/block/loop{number}")

    @contextlib.contextmanager
    def hanging(self) -> Iterator[None]:
        """No request completes within the block. A process that waits for one cannot be killed meanwhile."""
        self.process.send_signal(signal.SIGUSR1)
        assert self._line() == "hung"
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGUSR2)
            self._line()

    def work(self, since: Work | None = None) -> Work:
        fields = [int(word) for word in (self.device / "stat").read_text().split()]
        now = Work(time.monotonic(), fields[0] + fields[4], fields[2] * 512, fields[6] * 512)
        return Work(*(after - before for after, before in zip(now, since, strict=True))) if since else now

    def sync(self) -> None:
        subprocess.run(["sync", "--file-system", self.path], check=True)

    def evict(self, pattern: str) -> None:
        """Drops the matching files from the page cache."""
        self.sync()
        for path in self.path.glob(pattern):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def _line(self) -> str:
        assert self.process.stdout
        return str(self.process.stdout.readline().rstrip("\n"))


@contextlib.contextmanager
def limited_volume(system: System, profile: str = "cloud", file_system: str = "xfs") -> Iterator[Volume]:
    """A profile is cloud, parallel or REQUESTS,MEGABYTES,MICROSECONDS.

    Stop the brokers within the block. Otherwise its end takes five seconds, and the device ends with them.
    """
    program = system.folder / "limited-volume"
    if not program.exists():
        subprocess.run(["clang", "-O2", "-o", program, *_SOURCES], check=True)
    command = [str(program), str(system.folder), profile, file_system]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, process_group=0) as process:
        try:
            yield Volume(process)
        finally:
            process.terminate()
