"""A node after a power failure, with journals, a half-worked queue, a tiered topic and a mirror.

`record` writes features.tar.zst for a release, and `compare` opens it with this build.
"""

import os
import shutil
import subprocess
import time
from pathlib import Path

from harness import Broker, System
from rest_client import TIMEOUT_SECONDS
from scripts.waiting import eventually

ARCHIVE = "features.tar.zst"
# The stored mirror has the address of its source, so every release uses this port.
SOURCE_PORT = 42944
# The data directories in the archive.
MAIN, SOURCE = "42941", "42942"
SETTINGS = {"log.retention.ms": "-1", "dmq.lanes": "2"}
PASSWORD = "example-password"
# The bucket gets a description of the cluster once a minute.
DESCRIPTION_SECONDS = 70


def lines(first: int, end: int, form: str = "{0}") -> str:
    return "".join(form.format(number) + "\n" for number in range(first, end))


def tiered_records() -> str:
    return lines(0, 3000, "{0:0999}")


def dmq(system: System, broker: Broker, words: str, text: str = "") -> str:
    command = [str(system.dmq), *words.split(), "-b", broker.address]
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert done.returncode == 0, f"dmq {words}: {done.stderr}"
    return done.stdout


def start(system: System, stored: Path) -> tuple[Broker, Broker]:
    """Returns the mirror's source, and the node with all features."""
    login = {
        "listeners": f"PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:{SOURCE_PORT}",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    }
    tiering = {
        "dmq.remote.storage.url": f"file://{stored}/bucket",
        "remote.log.manager.task.interval.ms": "200",
        "log.retention.check.interval.ms": "200",
        "log.flush.offset.checkpoint.interval.ms": "3600000",
    }
    return system.broker(SETTINGS | login, stored / SOURCE), system.broker(SETTINGS | tiering, stored / MAIN)


def batch_positions(segment: Path) -> list[int]:
    """Where each batch of a small segment begins, and where the last one ends."""
    with segment.open("rb") as file:
        data, positions = file.read(1 << 20), [0]
    while length := int.from_bytes(data[positions[-1] + 8 : positions[-1] + 12]):
        positions.append(positions[-1] + 12 + length)
    return positions


def record(system: System, release: Path) -> None:
    stored = system.new_path("stored")
    (stored / "bucket").mkdir(parents=True)
    source, main = start(system, stored)
    tiering = "-c remote.storage.enable=true -c local.retention.ms=1000 -c dmq.remote.upload.interval.ms=1000"
    dmq(system, main, f"topic create tiered -p 1 -c retention.ms=-1 -c segment.bytes=1048576 {tiering}")
    dmq(system, main, "produce tiered", tiered_records())
    dmq(system, main, "produce jobs", lines(0, 100))
    dmq(system, main, "config set --group workers share.auto.offset.reset=earliest")
    assert dmq(system, main, "consume jobs --share workers -n 40") == lines(0, 40)
    dmq(system, source, "produce orders", lines(0, 50))
    dmq(system, source, "user add mirror --password-file -", f"{PASSWORD}\n")
    login = system.new_path("source.properties")
    login.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        f"sasl.username=mirror\nsasl.password={PASSWORD}\n"
    )
    origin = f"--source 127.0.0.1:{SOURCE_PORT} --source-config {login}"
    dmq(system, main, f"mirror create old --topic orders {origin}")
    time.sleep(DESCRIPTION_SECONDS)
    assert not (stored / MAIN / f"tiered-0/{0:020}.log").exists()
    dmq(system, main, "topic create keyed -p 40")
    for first in range(0, 3000, 500):
        ends = {file: batch_positions(file)[-1] for file in (stored / MAIN).glob("keyed-*/*.log")}
        dmq(system, main, "produce keyed --key-separator :", lines(first, first + 500, "{0}:{0}"))
    main.kill()
    source.kill()
    # As after a power failure, only the journals have the last records.
    for file, end in ends.items():
        os.truncate(file, end)
    system.script("stored_data.py", "pack", stored, release / ARCHIVE, "stored")


def compare(system: System, release: Path) -> None:
    folder = system.new_path("features")
    system.script("stored_data.py", "unpack", release / ARCHIVE, folder)
    shutil.copytree(folder / "stored/bucket", folder / "copy")
    source, main = start(system, folder / "stored")
    dmq(system, source, "produce orders", lines(50, 60))
    assert sorted(map(int, dmq(system, main, "consume keyed --exit").split())) == list(range(3000))
    assert dmq(system, main, "consume tiered --exit").split() == tiered_records().split()
    assert dmq(system, main, "consume jobs --exit --share workers") == lines(40, 100)
    eventually(lambda: dmq(system, main, "consume orders --exit") == lines(0, 60))
    for broker in (main, source):
        system.expect_no_damage(broker.address)
        broker.kill()
    restored = system.broker(SETTINGS | {"dmq.remote.storage.url": f"file://{folder}/copy"})
    dmq(system, restored, f"restore file://{folder}/copy")
    assert dmq(system, restored, "consume tiered --exit").split() == tiered_records().split()
    system.expect_no_damage(restored.address)
