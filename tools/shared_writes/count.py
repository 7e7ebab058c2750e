"""Counts the atomic writes to words that more than one lane of a broker writes.

    count.py PATH_OF_DMQ [--stacks]

It prints a JSON object for Produce and for Fetch, with partitions on the connection's lane and on both
lanes. Each has the writes for a batch and for a request: reference counts, and locks and other atomics.
--stacks adds the call stacks of those for a batch, which `swift demangle` makes readable.
docs/internals/shared-state.md describes the method.
"""

import argparse
import collections
import contextlib
import json
import os
import platform
import re
import shutil
import socket
import struct
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

# Longer than the 15 bytes that a string holds without an object, as most names are.
TOPIC = "benchmark-shared-writes"
# The numbers of batches in a request. The difference between the two gives the cost of a batch.
FEW, MANY = 16, 48
REQUEST_COUNT = 20
# Enough for the journal to open, which needs many small syncs side by side.
WARM_UP_COUNT = 10
SERIES_COUNT = 5
# Two lanes, and no periodic work that visits all partitions. Valgrind does not know all of io_uring.
SETTINGS = [
    *("dmq.lanes=2", "dmq.io.back.end=epoll", "dmq.log.level=error", "dmq.balancer.enable=false"),
    *("dmq.disk.timeout.ms=3600000", "dmq.http.enabled=false", "log.retention.check.interval.ms=86400000"),
    "log.flush.offset.checkpoint.interval.ms=86400000",
    "log.flush.start.offset.checkpoint.interval.ms=86400000",
    "replica.high.watermark.checkpoint.interval.ms=86400000",
]
# Where valgrind loads its tools on both processors.
TOOL_ADDRESS = "0x58000000"
REFERENCE_COUNTING = re.compile(r"swift_\w*([rR]etain|[rR]elease|weak)|swift::RefCounts|SideTable")
# A tail takes a new buffer after each pause of the load, so these locks depend on the machine's speed.
TAIL_BUFFERS = re.compile(r"reserveTail|MemoryTailV4grow|BufferPool|IOBufferCfD")

Stacks = collections.Counter[tuple[str, ...]]


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def build_tool(folder: Path) -> Path:
    """Links tool.c with valgrind's core, as valgrind's own tools are linked."""
    machine = platform.machine()
    arch, tool = {"x86_64": "amd64", "aarch64": "arm64"}[machine], folder / "shared-writes"
    output_of(
        *("clang", "-O2", "-fno-stack-protector", "-fno-builtin", "-fno-strict-aliasing", "-fno-pie"),
        *(f"-DVGA_{arch}", "-DVGO_linux", f"-DVGP_{arch}_linux", f"-DVGPV_{arch}_linux_vanilla"),
        *("-static", "-nostdlib", "-fuse-ld=bfd", "-u", "_start", f"-Wl,-Ttext-segment={TOOL_ADDRESS}"),
        *("-I/usr/include/valgrind", f"-L/usr/lib/{machine}-linux-gnu/valgrind"),
        *("-o", tool, Path(__file__).with_name("tool.c")),
        *(f"-lcoregrind-{arch}-linux", f"-lvex-{arch}-linux", "-lgcc", f"-lgcc-sup-{arch}-linux"),
    )
    return tool


@contextlib.contextmanager
def broker(dmq: Path, folder: Path) -> Iterator[tuple[int, int]]:
    """Runs a broker with the topic under the tool, and yields its process ID and its port."""
    # Valgrind does not read all that Swift says for debuggers.
    output_of("objcopy", "--strip-debug", dmq, folder / "dmq")
    command: list[str | Path] = [build_tool(folder), "--tool=shared-writes", "--quiet", "--num-callers=4"]
    command += [folder / "dmq", "server", "--listen", "127.0.0.1:0", "--data-dir", folder / "data"]
    command += [word for setting in SETTINGS for word in ("--set", setting)]
    environment = os.environ | {"DMQ_VALGRIND": "1", "VALGRIND_LAUNCHER": shutil.which("valgrind") or ""}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            addresses = (re.search(r"127\.0\.0\.1:(\d+)", line) for line in process.stdout or ())
            address = next(filter(None, addresses), None)
            if address is None:
                raise SystemExit("dmq does not start under valgrind")
            output_of(dmq, "topic", "create", TOPIC, "--partitions", str(2 * MANY), "-b", address[0])
            yield process.pid, int(address[1])
        finally:
            process.kill()


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def record_batch() -> bytes:
    """One record without a key, and with a value of 50 bytes. Its lengths are zigzag numbers of one byte."""
    now, record = int(time.time() * 1000), bytes([2 * 56, 0, 0, 0, 1, 2 * 50]) + bytes(50) + bytes(1)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + record
    return bytes(8) + sized(struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)


class Load:
    """Sends one request at a time, on two connections in turn. The broker gives each lane one of them."""

    def __init__(self, port: int) -> None:
        self._connections = [socket.create_connection(("127.0.0.1", port)) for _ in range(2)]
        self._turn = 0
        self._batch = record_batch()
        self._end_offsets = [0] * (2 * MANY)
        # A topic's partitions alternate between the lanes. With 0 or 1, the first connection asks only for
        # the even or the odd ones, and the second for the others. With None, both ask for both.
        self.parity: int | None = None

    def _next_partitions(self, count: int) -> range:
        self._turn = 1 - self._turn
        return range(count) if self.parity is None else range(self.parity ^ self._turn, 2 * count, 2)

    def produce(self, count: int) -> None:
        parts = [struct.pack(">i", index) + sized(self._batch) for index in self._next_partitions(count)]
        answer = self._ask(0, 3, struct.pack(">hhi", -1, -1, 600_000), parts)
        for index, error, offset, _ in struct.iter_unpack(">ihqq", answer[-4 - 22 * count : -4]):
            if error:
                raise SystemExit(f"partition {index} refuses a batch with error {error}")
            self._end_offsets[index] = offset + 1

    def fetch(self, count: int) -> None:
        """Reads the last batch of each partition."""
        indexes = self._next_partitions(count)
        parts = [struct.pack(">iqi", index, self._end_offsets[index] - 1, 1 << 20) for index in indexes]
        answer = self._ask(1, 4, struct.pack(">iiiib", -1, 600_000, 1, 1 << 20, 0), parts)
        if self._batch[16:] not in answer:
            raise SystemExit("a fetch returns no batch")

    def _ask(self, key: int, version: int, fields: bytes, parts: list[bytes]) -> bytes:
        connection = self._connections[self._turn]
        topics = struct.pack(">ih", 1, len(TOPIC)) + TOPIC.encode() + struct.pack(">i", len(parts))
        header = struct.pack(">hhih", key, version, 0, -1)
        connection.sendall(sized(header + fields + topics + b"".join(parts)))
        with connection.makefile("rb") as answer:
            return answer.read(struct.unpack(">i", answer.read(4))[0])


def take_stacks(pid: int) -> Stacks:
    """The shared writes since the last call."""
    command = ["vgdb", f"--pid={pid}", "take"]
    stacks = Stacks()
    for line in subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines():
        count, _, *functions = line.split("\t")
        # The C library's flag belongs to one thread, even if that serves two lanes.
        if "asynccancel" in functions[0]:
            continue
        if REFERENCE_COUNTING.search(functions[0]) or not any(map(TAIL_BUFFERS.search, functions)):
            stacks[tuple(functions)] += int(count)
    return stacks


def measure(pid: int, request: Callable[[int], None], batch_count: int) -> Stacks:
    """Timers add writes, and more of them on a busy machine, so the cheapest series counts."""

    def series(count: int) -> Stacks:
        for _ in range(count):
            request(batch_count)
        return take_stacks(pid)

    series(2)
    return min((series(REQUEST_COUNT) for _ in range(SERIES_COUNT)), key=Stacks.total)


def own_parity(pid: int, load: Load) -> int:
    """Warms the broker up, and finds the partitions that lie on the lanes of their connections."""

    def count(parity: int) -> int:
        load.parity = parity
        for _ in range(WARM_UP_COUNT):
            load.produce(MANY)
        return take_stacks(pid).total()

    count(0)
    return min((0, 1), key=count)


def report(labels: dict[str, str], few: Stacks, many: Stacks, shows_stacks: bool) -> None:
    for_batch = {stack: (many[stack] - few[stack]) / (MANY - FEW) / REQUEST_COUNT for stack in few | many}
    kinds = ("References", "LocksAndAtomics")
    figures = {unit + kind: 0.0 for unit in ("batch", "request") for kind in kinds}
    for stack, count in for_batch.items():
        kind = kinds[0] if REFERENCE_COUNTING.search(stack[0]) else kinds[1]
        figures[f"batch{kind}"] += count
        figures[f"request{kind}"] += few[stack] / REQUEST_COUNT - FEW * count
    print(json.dumps(labels | {key: round(value, 2) for key, value in figures.items()}))
    for stack, count in sorted(for_batch.items(), key=lambda item: -item[1]):
        if shows_stacks and count >= 0.05:
            print(f"{count:6.2f}", *stack, sep="\n        ")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("dmq", type=Path)
    parser.add_argument("--stacks", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="dmq-shared-writes.") as folder:
        with broker(options.dmq, Path(folder)) as (pid, port):
            load = Load(port)
            for partitions, parity in (("own lane", own_parity(pid, load)), ("both lanes", None)):
                load.parity = parity
                for name, request in (("produce", load.produce), ("fetch", load.fetch)):
                    few, many = measure(pid, request, FEW), measure(pid, request, MANY)
                    report({"request": name, "partitions": partitions}, few, many, options.stacks)


if __name__ == "__main__":
    main()
