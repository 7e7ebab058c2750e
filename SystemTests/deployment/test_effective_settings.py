"""Of several keys for one setting, none shows a value that is not in force."""

import contextlib
import json
import sqlite3

import pytest

from commands import dmq
from harness import Broker
from rest_client import Rest
from scripts.ports import free_port


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"ms": "86400000"}, {"ms": "86400000", "hours": "24"}),
        ({"ms": "5000", "hours": "168"}, {"ms": "5000"}),
        ({"minutes": "-1", "hours": "1"}, {"minutes": "-1", "hours": "-1"}),
        ({"hours": "1"}, {"hours": "1"}),
    ],
)
def test_the_command_rest_and_the_export_show_the_retention_in_force(system, given, expected):
    address = system.broker({f"log.retention.{unit}": value for unit, value in given.items()}).address
    units = {f"log.retention.{unit}": unit for unit in ("ms", "minutes", "hours")}
    listed = dmq(system, f"config list --broker 1 --changed --json -b {address}").splitlines()
    served = [one for one in Rest(address).get("metadata/brokers/1/settings")["settings"] if one["value"]]
    dmq(system, f"cluster export export.db -b {address}")
    with contextlib.closing(sqlite3.connect(system.folder / "export.db")) as database:
        database.row_factory = sqlite3.Row
        exported = database.execute("SELECT * FROM settings WHERE value IS NOT NULL").fetchall()
    for rows in (map(json.loads, listed), served, exported):
        assert {units[row["name"]]: row["value"] for row in rows if row["name"] in units} == expected


def test_other_synonyms_follow_also_at_run_time(system):
    data = system.new_path("data")
    address = system.broker({"log.roll.hours": "5", "log.dir": system.new_path("unused")}, data).address
    dmq(system, f"config set --broker 1 log.roll.ms=2h -b {address}")
    found = dmq(system, f"config get --broker 1 log.roll.hours log.dir -b {address}")
    assert found.split() == ["log.roll.hours=2", f"log.dir={data}"]


def test_each_key_of_a_topology_applies_or_is_named(system):
    node = {"id": 1, "host": "127.0.0.1", "port": free_port()}
    content = {
        "services": {"metadata-services": [node], "storage-services": [node | {"zone": "a"}]},
        "controller": {"electionTimeoutMs": 700},
        "metadata": {"sync": {"syncTimeoutMs": 30000}},
        "login": {"secret": "not-for-the-log"},
    }
    topology, file = system.new_path("services.json"), system.new_path("server.properties")
    topology.write_text(json.dumps(content))
    fetch, election = (f"controller.quorum.{name}.timeout.ms" for name in ("fetch", "election"))
    file.write_text(f"{election}=300\nlog.dirs={system.new_path('data')}\n")
    options = ["--topology", topology, "--config", file, "--set", "node.id=1"]
    process, log = system.start("broker", system.dmq, "server", *options)
    found = dmq(system, f"config get --broker 1 {fetch} {election} -b {Broker(process, log).address}")
    assert found.split() == [f"{fetch}=700", f"{election}=300"]
    for key in ("metadata.sync.syncTimeoutMs", "login.secret", "services.storage-services[].zone"):
        assert f"{key} has no effect" in log.read_text()
    assert "not-for-the-log" not in log.read_text()


def test_a_harmless_value_of_kafka_is_replaced_by_the_closest(system, monkeypatch):
    monkeypatch.setenv("DMQ_OFFSETS_TOPIC_SEGMENT_BYTES", "4096")
    address = system.broker({"log.retention.hours": "-2"}).address
    found = dmq(system, f"config get --broker 1 log.retention.hours offsets.topic.segment.bytes -b {address}")
    assert found.split() == ["log.retention.hours=-1", "offsets.topic.segment.bytes=1048576"]
