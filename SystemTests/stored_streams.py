"""What a release has stored of a streams group: a killed node with two members, their tasks and an offset."""

import json
from pathlib import Path
from typing import Any

from commands import dmq
from harness import System
from scripts.streams_members import StreamsMember, counting
from scripts.waiting import wait_for

ARCHIVE = "streams.tar.zst"
SETTINGS = {
    "log.retention.ms": "-1",
    "offsets.retention.minutes": "100000000",
    "offsets.topic.num.partitions": "1",
    "group.streams.initial.rebalance.delay.ms": "0",
    "group.streams.assignment.interval.ms": "0",
}
STANDBYS = "streams.num.standby.replicas"


def read(system: System, address: str) -> dict[str, Any]:
    """The group as commands show it. The members' partitions follow from the stored topology."""
    group = json.loads(dmq(system, f"group describe app --json -b {address}"))
    return {
        "state": group["state"],
        "members": sorted(
            [one["tasks"]["active"], one["tasks"]["standby"], sorted(one["partitions"])]
            for one in group["members"]
        ),
        "lag": {f"{one['topic']}-{one['partition']}": one["lag"] for one in group["offsets"]},
        "standbys": dmq(system, f"config get --group app {STANDBYS} -b {address}").strip(),
    }


def record(system: System, release: Path) -> None:
    stored = system.new_path("stored")
    broker = system.broker(SETTINGS, stored / "data")
    dmq(system, f"produce t -b {broker.address}", b"a\nb\nc\nd\ne\n")
    dmq(system, f"config set --group app {STANDBYS}=1 -b {broker.address}")
    one, two = (StreamsMember(broker.address, counting("t"), name) for name in ("one", "two"))
    wait_for("the tasks", lambda: len(one.run()) == len(two.run()) == 1 and one.tasks[1] + two.tasks[1])
    assert one.commit("t", 2) == 0
    expected = {"group": read(system, broker.address), "epochs": {"one": one.epoch, "two": two.epoch}}
    broker.kill()
    (stored / "expected.json").write_text(json.dumps(expected))
    system.script("stored_data.py", "pack", stored, release / ARCHIVE, "stored")


def compare(system: System, release: Path) -> None:
    stored = system.new_path("streams") / "stored"
    system.script("stored_data.py", "unpack", release / ARCHIVE, stored.parent)
    expected = json.loads((stored / "expected.json").read_text())
    broker = system.broker(SETTINGS, stored / "data")
    assert read(system, broker.address) == expected["group"]
    # The members continue without joining again, so they send no topology.
    one, two = (StreamsMember(broker.address, None, name) for name in ("one", "two"))
    for member in (one, two):
        member.epoch = expected["epochs"][member.name]
        member.run()
    two.leave()
    wait_for("both tasks on the remaining member", lambda: one.run() == ["0_0", "1_0"])
    assert one.commit("t", 5) == 0
    system.expect_no_damage(broker.address)
    assert broker.stop() == 0
