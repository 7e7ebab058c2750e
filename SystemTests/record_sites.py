"""A broker with schemas of all formats, and random records for it."""

import base64
import json
import random
import urllib.request
import uuid
from typing import Any, NamedTuple

from commands import dmq
from harness import System
from queue_commands import SMALL
from rest_client import TIMEOUT_SECONDS, Rest

AVRO = '{"type":"record","name":"Order","fields":[{"name":"number","type":"long"}]}'
JSON = '{"type":"object","properties":{"number":{"type":"integer"}}}'
ITEM = 'syntax = "proto3"; message Item { int32 number = 1; }'
PROTOBUF = 'syntax = "proto3"; import "i.proto"; message First {} message Second { Item item = 1; }'

# A subject, the message indexes of Protobuf, and a payload.
ENCODED = [
    ("avro-value", b"", b"\xfe" + b"\xff" * 8 + b"\1"),
    ("avro-value", b"", b"\2"),
    ("text-value", b"", b"\0"),
    ("text-value", b"", b"\2\6abc"),
    ("plain-value", b"", b"\2a"),
    ("json-value", b"", b'{"number":12345678901234567890123}'),
    ("proto-value", b"\2\2", b"\x0a\2\x08\5"),
    ("proto-value", b"\0", b""),
]
PLAIN = [None, b"", b"null", b'{"a": 1.10}', '\ufeffe\u0301\u2028\u0085\r\n\0"\\😀'.encode(), bytes(8)]


class Record(NamedTuple):
    partition: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[bytes | None, bytes | None]]


def content(fields: dict[str, Any], name: str) -> bytes | None:
    if f"{name}Base64" in fields:
        return base64.b64decode(fields[f"{name}Base64"])
    return None if fields[name] is None else fields[name].encode()


def pair(key: bytes | None, value: bytes | None) -> dict[str, Any]:
    parts = {"key": key, "value": value}
    return {"value": None} | {f"{name}Hex": data.hex() for name, data in parts.items() if data is not None}


def lines(objects: list[Any]) -> str:
    return "".join(json.dumps(one) + "\n" for one in objects)


class Site:
    def __init__(self, system: System, settings: dict[str, str] | None = None) -> None:
        self.system = system
        self.address = system.broker(SMALL | {"log.retention.ms": "-1"} | (settings or {})).address
        self.rest = Rest(self.address)
        self.schemas: dict[str, Any] = {}

    def run(self, line: str, text: str = "", status: int = 0) -> str:
        return dmq(self.system, line, text.encode(), status, DMQ_BOOTSTRAP=self.address)

    def register(self, subject: str, schema: str, kind: str = "AVRO", item_version: int = 0) -> None:
        references = [{"name": "i.proto", "subject": "item", "version": item_version}] if item_version else []
        body = json.dumps({"schema": schema, "schemaType": kind, "references": references}).encode()
        address = f"http://{self.address}/subjects/{subject}/versions"
        with urllib.request.urlopen(address, body, TIMEOUT_SECONDS) as response:
            self.schemas[subject] = json.load(response)

    def register_all(self) -> None:
        self.register("avro-value", AVRO)
        self.register("text-value", '["null","string"]')
        self.register("plain-value", '"string"')
        self.register("json-value", JSON, "JSON")
        self.register("item", ITEM, "PROTOBUF")
        self.register("proto-value", PROTOBUF, "PROTOBUF", 1)

    def prefix(self, subject: str, *, is_guid: bool = False) -> bytes:
        schema = self.schemas[subject]
        return b"\1" + uuid.UUID(schema["guid"]).bytes if is_guid else int(schema["id"]).to_bytes(5)

    def random_records(self, seed: int, count: int) -> list[Record]:
        """The same seed gives records of the same meaning at each site, in three partitions."""
        chance = random.Random(seed)

        def plain() -> bytes | None:
            return chance.choice([*PLAIN, b"\xff" + chance.randbytes(chance.randrange(40))])

        def part(name: bytes, headers: list[Any]) -> bytes | None:
            if chance.random() < 0.5:
                return plain()
            subject, indexes, payload = chance.choice(ENCODED)
            named = self.prefix(subject, is_guid=chance.random() < 0.3) + indexes
            if chance.random() < 0.6:
                return named + payload
            headers.insert(chance.randint(0, len(headers)), (b"__%s_schema_id" % name, named))
            return payload

        records = []
        for partition in sorted(number % 3 for number in range(count)):
            names = chance.choices([b"h", b"", b"\xfe\0", "é".encode()], k=chance.randrange(4))
            headers: list[Any] = [(name, plain()) for name in names]
            time = chance.choice([-1, 0, chance.randrange(1 << 40)])
            records.append(Record(partition, time, part(b"key", headers), part(b"value", headers), headers))
        return records

    def write(self, topic: str, records: list[Record]) -> None:
        objects = [
            pair(key, value)
            | {"partition": number, "timestamp": time, "headers": [pair(*h) for h in headers]}
            for number, time, key, value, headers in records
        ]
        self.run(f"produce {topic} --from-json", lines(objects))

    def partition_count(self, topic: str) -> int:
        return len(self.rest.get(f"metadata/topics/{topic}")["partitions"])

    def objects(self, topic: str, query: str = "decode=true") -> list[Any]:
        found = []
        for number in range(self.partition_count(topic)):
            page: Any = {"nextOffset": 0, "highWatermark": 1}
            while page["nextOffset"] < page["highWatermark"]:
                path = f"storage/topics/{topic}/partitions/{number}"
                page = self.rest.get(f"{path}?offset={page['nextOffset']}&{query}")
                found += [one | {"partition": number} for one in page["records"]]
        return found

    def read(self, topic: str) -> list[Record]:
        return [
            Record(
                one["partition"],
                one["timestamp"],
                content(one, "key"),
                content(one, "value"),
                [(content(header, "key"), content(header, "value")) for header in one["headers"]],
            )
            for one in self.objects(topic, "decode=false")
        ]
