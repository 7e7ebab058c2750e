"""Small schemas that all use one large import and a small one of their own, in each format."""

import json
from collections.abc import Callable
from typing import Any

FORMATS = ("AVRO", "PROTOBUF", "JSON")
NAMES = [f"attribute_number_{number}" for number in range(14)]

Post = Callable[[str, object], Any]


def _record(name: str, fields: dict[str, Any]) -> dict[str, Any]:
    return {"type": "record", "name": name, "fields": [{"name": k, "type": v} for k, v in fields.items()]}


def _library(kind: str, name: str, count: int) -> str:
    types = [f"{name}T{number}" for number in range(count)]
    if kind == "AVRO":
        return json.dumps(_record(name, {one: _record(one, dict.fromkeys(NAMES, "string")) for one in types}))
    if kind == "JSON":
        properties = {field: {"type": "string"} for field in NAMES}
        return json.dumps({"definitions": {one: {"properties": properties} for one in types}})
    fields = "".join(f"string {field} = {number};" for number, field in enumerate(NAMES, 1))
    return 'syntax = "proto3";' + "".join(f"message {one} {{ {fields} }}" for one in types)


def register_common(post: Post, kind: str) -> None:
    """The import has 300 types, in about 170 KB."""
    post(f"/subjects/Common{kind}/versions", {"schemaType": kind, "schema": _library(kind, "Common", 300)})


def create_checked_topic(post: Post, topic: str) -> None:
    settings = {"confluent.value.schema.validation": "true", "dmq.schema.validation.checks": "payload"}
    post("/api/v1/metadata/topics", {"topicName": topic, "numPartitions": 1, "config": settings})


def create_topic(post: Post, kind: str, topic: str) -> bytes:
    """Creates a topic with its schema, and returns a valid value."""
    create_checked_topic(post, topic)
    post(f"/subjects/{topic}/versions", {"schemaType": kind, "schema": _library(kind, topic, 1)})
    text, payload = {
        "AVRO": (json.dumps(_record("Event", {"d": "CommonT0"})), bytes(len(NAMES))),
        "PROTOBUF": (
            f'import "{topic}"; import "Common"; message Event {{ optional CommonT0 d = 1; }}',
            b"\0\x0a\3\x0a\1a",
        ),
        "JSON": ('{"$ref":"Common#/definitions/CommonT0"}', b'{"attribute_number_0":"a"}'),
    }[kind]
    references = [
        {"name": topic, "subject": topic, "version": 1},
        {"name": "Common", "subject": f"Common{kind}", "version": 1},
    ]
    body = {"schemaType": kind, "schema": text, "references": references}
    number: int = post(f"/subjects/{topic}-value/versions", body)["id"]
    return b"\0" + number.to_bytes(4, "big") + payload
