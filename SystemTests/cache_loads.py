"""The loads of `tools/bench cache`."""

import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from clusters import SMALL_NODES, WITHOUT_BALANCER, Cluster, Settings
from harness import PROGRAM_SECONDS, System, suspend
from scripts.waiting import wait_for

TOPIC = "events"
DROPPED = "dmq_page_cache_dropped_bytes_total"
_RECORD_BYTES = 1024


class Load(NamedTuple):
    """A running dmq-bench."""

    process: subprocess.Popen[bytes]
    output: Path

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        suspend(self.process)
        yield
        self.process.send_signal(signal.SIGCONT)

    def finish(self) -> Any:
        """Waits for its end, and returns its result."""
        if self.process.wait(PROGRAM_SECONDS) != 0:
            raise RuntimeError(f"a load has failed: {self.output.read_text()}")
        return json.loads(next(line for line in self.output.read_text().splitlines() if line.startswith("{")))


class Site:
    """Nodes with one topic, of which each has all partitions."""

    def __init__(self, cluster: Cluster, bench: Path, partitions: int = 6) -> None:
        self.cluster = cluster
        self._bench = bench
        count = len(cluster.nodes)
        cluster.catch_up()
        cluster.dmq("topic", "create", TOPIC, "--partitions", partitions, "--replicas", count)
        cluster.catch_up()

    def write(self, seconds: float, megabytes: float | None, options: str = "") -> Load:
        """Begins to write at a rate, or without a limit. A consumer reads the records as they come."""
        pace = f"--rate {round(megabytes * 1e6 / _RECORD_BYTES)}" if megabytes else "--buffer 8MiB"
        duration = f"--warm-up 0s --duration {round(seconds * 1000)}ms"
        return self._start(f"mixed {duration} --record-bytes {_RECORD_BYTES} {pace} {options}")

    def follow(self, seconds: float) -> Load:
        """Starts another such consumer. It writes a few records, and ends when it has got to the last."""
        # The writes that are in flight must outlast a pause of the process.
        return self.write(seconds, 0.1, "-X request.timeout.ms=120000 -X delivery.timeout.ms=240000")

    def read_all(self) -> Load:
        """Starts a consumer that reads the topic from its start to its present end."""
        return self._start("consume")

    def read_bytes(self) -> dict[int, int]:
        """The bytes that each running node has read from disks so far."""
        texts = {node: Path(f"/proc/{self.pid(node)}/io").read_text() for node in self.cluster.nodes}
        return {node: int(re.findall(r"^read_bytes: (\d+)", text, re.M)[0]) for node, text in texts.items()}

    def pid(self, node: int) -> int:
        return self.cluster.running[node].pid

    def _start(self, words: str) -> Load:
        usual = ["--json", "--no-progress", "--topic", TOPIC, "-b", self.cluster.bootstrap]
        return Load(*self.cluster.system.start("load", self._bench, *words.split(), *usual))


@contextlib.contextmanager
def _memory_group(name: str, byte_count: int) -> Iterator[Path]:
    """A new control group. In version 2 only the root may have both processes and limited children."""
    own = re.search(r"^\d+:memory:(.*)$", Path("/proc/self/cgroup").read_text(), re.M)
    group = Path(f"/sys/fs/cgroup/memory{own[1]}" if own else "/sys/fs/cgroup", name)
    with contextlib.ExitStack() as undo:
        try:
            group.mkdir()
            undo.callback(group.rmdir)
            (group / ("memory.limit_in_bytes" if own else "memory.max")).write_text(str(byte_count))
        except OSError as error:
            raise RuntimeError(f"limits of memory need root and control groups: {error}") from error
        yield group


def _within(group: Path, program: Path, system: System) -> Path:
    """A script that runs the program in the group, so that the node finds its limit when it starts."""
    script = system.new_path("dmq")
    members, quoted = shlex.quote(str(group / "cgroup.procs")), shlex.quote(str(program))
    script.write_text(f'#!/bin/sh -e\necho $$ >{members}\nexec {quoted} "$@"\n')
    script.chmod(0o755)
    return script


@contextlib.contextmanager
def new_site(
    program: Path,
    bench: Path,
    settings: Settings,
    nodes: Sequence[int],
    *,
    partitions: int = 6,
    memory_bytes: int | None = None,
) -> Iterator[Site]:
    """New nodes in a temporary folder. With `memory_bytes`, each has a control group with that limit."""
    with contextlib.ExitStack() as undo:
        system = System(program, Path(undo.enter_context(tempfile.TemporaryDirectory(prefix="dmq-cache."))))
        programs = dict.fromkeys(nodes, program)
        if memory_bytes:
            for node in nodes:
                group = undo.enter_context(_memory_group(f"dmq-cache-{os.getpid()}-{node}", memory_bytes))
                programs[node] = _within(group, program, system)
        undo.callback(system.close)
        defaults = {**SMALL_NODES, **WITHOUT_BALANCER}
        cluster = Cluster(system, settings, len(nodes), defaults=defaults, starts=False)
        try:
            for node in nodes:
                system.dmq = programs[node]
                cluster.launch(node)
            system.dmq = program
            wait_for("the nodes", lambda: all(map(cluster.is_ready, nodes)))
            yield Site(cluster, bench, partitions)
        except (AssertionError, OSError) as error:
            raise RuntimeError("\n".join([str(error), *system.logs().values()])) from error
