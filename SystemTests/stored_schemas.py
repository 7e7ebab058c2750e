"""What a release has stored of schemas: a killed node with three formats, its backup, and a profile."""

import json
import urllib.request
from pathlib import Path
from typing import Any

from commands import dmq
from harness import BROKER_SECONDS, System
from scripts.ports import taking_turns

ARCHIVE = "schemas.tar.zst"
# The stored profile has this port, and the commands find the node through it.
PROFILE_PORT = 42951
ADDRESS = f"127.0.0.1:{PROFILE_PORT}"
SETTINGS = {"listeners": f"PLAINTEXT://{ADDRESS}", "log.retention.ms": "-1"}
SCHEMAS = {
    "AVRO": '{"type": "record", "name": "Order", "doc": "An order",'
    ' "fields": [{"name": "item", "type": "string"}]}',
    "PROTOBUF": 'syntax = "proto3"; package shop;'
    " message Order { string item = 1; map<string, int32> sizes = 2; }",
    "JSON": '{"type": "object", "properties": {"item": {"type": "string"}}}',
}


def run(system: System, stored: Path, line: str, data: bytes = b"") -> str:
    return dmq(system, line, data, XDG_CONFIG_HOME=str(stored / "config"))


def post(kind: str, ending: str = "") -> Any:
    body = json.dumps({"schemaType": kind, "schema": SCHEMAS[kind]}).encode()
    url = f"http://{ADDRESS}/subjects/{kind}-value{ending}"
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=BROKER_SECONDS) as response:
        return json.load(response)


def read(system: System, stored: Path) -> dict[str, list[object]]:
    """For each format: what a serializer finds when it looks its schema up, and the decoded record."""
    found = {}
    for kind in SCHEMAS:
        value = json.loads(run(system, stored, f"consume {kind} --exit --decode").splitlines()[0])
        schema = post(kind)
        found[kind] = [schema["id"], schema["version"], schema["guid"], value["item"]]
    return found


def record(system: System, release: Path) -> None:
    stored = system.new_path("stored")
    stored.mkdir()
    run(system, stored, f"profile create shop -b {ADDRESS}")
    run(system, stored, "profile use shop")
    with taking_turns(PROFILE_PORT):
        broker = system.broker(SETTINGS, stored / "data")
        for kind in SCHEMAS:
            post(kind, "/versions")
            run(system, stored, f"produce {kind} --schema {kind}-value", b'{"item": "apple"}\n')
        (stored / "expected.json").write_text(json.dumps(read(system, stored)))
        run(system, stored, f"backup {stored}/backup")
        broker.kill()
    system.script("stored_data.py", "pack", stored, release / ARCHIVE, "stored")


def compare(system: System, release: Path) -> None:
    stored = system.new_path("schemas") / "stored"
    system.script("stored_data.py", "unpack", release / ARCHIVE, stored.parent)
    expected = json.loads((stored / "expected.json").read_text())
    with taking_turns(PROFILE_PORT):
        broker = system.broker(SETTINGS, stored / "data")
        assert read(system, stored) == expected
        system.expect_no_damage(ADDRESS)
        assert broker.stop() == 0
        broker = system.broker(SETTINGS)
        run(system, stored, f"restore {stored}/backup")
        assert read(system, stored) == expected
        assert broker.stop() == 0
