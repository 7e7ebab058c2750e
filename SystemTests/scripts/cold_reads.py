"""A consumer reads records that are not in the page cache from a disk that stalls, on a broker with one lane.

    cold_reads.py --program DMQ --directory DIRECTORY

Other clients must be served meanwhile, and the consumer must get all records when the disk answers again.
"""

import argparse
import atexit
import os
import subprocess
from pathlib import Path

from brokers import Node, single_node
from waiting import PATIENCE_SECONDS, wait_for

RECORD_COUNT = 3000


def kcat(broker: Node, *arguments: str) -> list[str]:
    return ["kcat", "-q", "-b", broker.bootstrap, "-p", "0", *arguments]


def produce(broker: Node, topic: str, lines: bytes) -> None:
    command = kcat(broker, "-P", "-t", topic, "-X", "batch.size=100000")
    subprocess.run(command, input=lines, check=True, timeout=PATIENCE_SECONDS)


def consume(broker: Node, topic: str) -> subprocess.Popen[bytes]:
    command = kcat(broker, "-C", "-t", topic, "-o", "beginning", "-e")
    process = subprocess.Popen(command, stdout=subprocess.PIPE)
    atexit.register(process.kill)
    return process


def drop_from_page_cache(path: Path) -> None:
    with path.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def check(program: str, directory: Path) -> None:
    library, mark = directory / "stalled-disk.so", directory / "stalled"
    source = Path(__file__).with_name("stalled_disk.c")
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, source], check=True)
    broker = single_node(program, directory, ["dmq.lanes=1", "log.segment.bytes=1048576"])
    broker.program = ["env", f"LD_PRELOAD={library}", f"STALLED_DISK_MARK={mark}", program]
    broker.start()
    records = b"".join(b"%01000d\n" % number for number in range(RECORD_COUNT))
    produce(broker, "old", records)
    for segment in (broker.data / "old-0").glob("*.log"):
        drop_from_page_cache(segment)

    backfill = consume(broker, "old")
    wait_for("a read from the disk", mark.exists)
    produce(broker, "new", b"recent\n")
    assert consume(broker, "new").communicate(timeout=PATIENCE_SECONDS)[0] == b"recent\n"
    mark.unlink()
    assert backfill.communicate(timeout=PATIENCE_SECONDS)[0] == records
    assert broker.stop() == 0


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--program")
    parser.add_argument("--directory", type=Path)
    arguments = parser.parse_args()
    arguments.directory.mkdir(parents=True, exist_ok=True)
    check(arguments.program, arguments.directory)


if __name__ == "__main__":
    main()
