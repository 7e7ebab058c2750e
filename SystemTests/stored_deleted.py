"""What a release has stored of a deleted topic: a killed node whose topic is in its grace period."""

import json
from pathlib import Path
from typing import Any

from commands import dmq
from harness import System
from scripts.waiting import eventually

ARCHIVE = "deleted-topic.tar.zst"
SETTINGS = {
    "log.retention.ms": "-1",
    "offsets.retention.minutes": str(2**31 - 1),
    "offsets.topic.num.partitions": "1",
    "group.initial.rebalance.delay.ms": "0",
}
# The period counts from the deletion, and must not end before the last run of this test.
GRACE_MILLISECONDS = 10_000 * 365 * 86_400_000


def rows(system: System, line: str, *fields: str) -> list[list[Any]]:
    """These fields of the objects that a command prints: later releases add some."""
    objects = [json.loads(one) for one in dmq(system, f"{line} --json").splitlines() if one.startswith("{")]
    return sorted([one[name] for name in fields] for one in objects)


def read(system: System, address: str) -> dict[str, Any]:
    group = json.loads(dmq(system, f"group describe readers --json -b {address}"))
    return {
        "records": rows(system, f"consume kept --exit -b {address}", "partition", "offset", "value"),
        "lag": {f"{one['topic']}-{one['partition']}": one["lag"] for one in group["offsets"]},
        "limit": dmq(system, f"config get --topic kept max.message.bytes -b {address}").strip(),
    }


def record(system: System, release: Path) -> None:
    stored = system.new_path("stored")
    broker = system.broker(SETTINGS, stored / "data")
    server = f"-b {broker.address}"
    settings = f"-c dmq.delete.grace.ms={GRACE_MILLISECONDS} -c max.message.bytes=54321"
    dmq(system, f"topic create kept -p 2 {settings} {server}")
    for partition in (0, 1):
        dmq(system, f"produce kept --partition {partition} {server}", b"a\nb\nc\n")
    dmq(system, f"consume kept --group readers --from-beginning --exit {server}")
    dmq(system, f"produce kept --partition 1 {server}", b"d\ne\n")
    expected = read(system, broker.address)
    assert len(expected["records"]) == 8 and expected["lag"] == {"kept-0": 0, "kept-1": 2}
    dmq(system, f"topic delete kept {server}")
    broker.kill()
    (stored / "expected.json").write_text(json.dumps(expected))
    system.script("stored_data.py", "pack", stored, release / ARCHIVE, "stored")


def compare(system: System, release: Path) -> None:
    stored = system.new_path("deleted") / "stored"
    system.script("stored_data.py", "unpack", release / ARCHIVE, stored.parent)
    broker = system.broker(SETTINGS, stored / "data")
    server = f"-b {broker.address}"
    assert eventually(lambda: rows(system, f"topic list --deleted {server}", "topic")) == [["kept"]]
    assert rows(system, f"topic list {server}", "topic") == []
    assert "dmq topic purge kept" in dmq(system, f"topic create kept {server}", status=1)
    dmq(system, f"topic undelete kept {server}")
    assert read(system, broker.address) == json.loads((stored / "expected.json").read_text())
    dmq(system, f"produce kept {server}", b"f\n")
    system.expect_no_damage(broker.address)
    assert broker.stop() == 0
