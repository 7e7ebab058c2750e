"""What a release has set aside: the acknowledged records that followed damage in a killed node's log."""

import json
from pathlib import Path
from typing import Any

from clusters import ALONE, Cluster
from damaged_logs import SETTINGS, VALUES, create, flip_within, write
from harness import System
from scripts.waiting import wait_for

ARCHIVE = "set-aside.tar.zst"
NODE_SETTINGS = {
    **SETTINGS,
    **ALONE,
    # The stored folder and its records are older than the default retention times.
    "dmq.set.aside.ms": 100 * 365 * 86_400_000,
    "log.retention.ms": -1,
    # Without a checkpoint, recovery cuts the log at the damage.
    "replica.high.watermark.checkpoint.interval.ms": 600_000,
}
DAMAGED_OFFSET = 7


def read_rows(node: Cluster, command: str, *fields: str) -> list[dict[str, Any]]:
    """The objects that a command prints, with these fields only: later releases add some."""
    lines = node.dmq(*command.split(), "--json").splitlines()
    return [{name: json.loads(line)[name] for name in fields} for line in lines if line.startswith("{")]


def read_records(node: Cluster, topic: str) -> list[dict[str, Any]]:
    return read_rows(node, f"consume {topic} --exit", "value", "timestamp")


def read_folders(node: Cluster) -> list[dict[str, Any]]:
    def counted() -> list[dict[str, Any]]:
        # The ID is left out: it changes with the path of the log directory.
        fields = ("topic", "partition", "reason", "isLoss", "startOffset", "endOffset", "records")
        return [one for one in read_rows(node, "set-aside list", *fields) if one["records"] is not None]

    return wait_for("the count of set-aside records", counted)


def record(system: System, release: Path) -> None:
    node = Cluster(system, NODE_SETTINGS, voters=1)
    create(node, {"events": [1]})
    write(node, ["events"])
    records = read_records(node, "events")
    assert len(records) == len(VALUES)
    node.stop(1, kills=True)
    flip_within(node.data(1) / "events-0", VALUES[DAMAGED_OFFSET])
    node.start(1)
    expected = {
        "folders": read_folders(node),
        "kept": records[:DAMAGED_OFFSET],
        "aside": records[DAMAGED_OFFSET + 1 :],
    }
    node.stop(1, kills=True)
    (node.folder / "expected.json").write_text(json.dumps(expected))
    system.script("stored_data.py", "pack", node.folder, release / ARCHIVE, ".")


def compare(system: System, release: Path) -> None:
    node = Cluster(system, NODE_SETTINGS, voters=1, starts=False)
    system.script("stored_data.py", "unpack", release / ARCHIVE, node.folder)
    expected = json.loads((node.folder / "expected.json").read_text())
    node.start(1)
    assert read_folders(node) == expected["folders"]
    assert "without acknowledged records of events-0" in " ".join(node.health().split())
    assert read_records(node, "events") == expected["kept"]
    node.dmq("set-aside", "restore", "events", "--to", "saved")
    assert read_records(node, "saved") == expected["aside"]
    system.expect_no_damage(node.bootstrap)
    node.dmq("set-aside", "discard", "events", "--execute")
    wait_for("the removal of the folder", lambda: not list(node.data(1).glob("*-stray")))
    assert node.stop(1) == [0]
