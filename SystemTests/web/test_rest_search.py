"""REST: a search finds text as the console shows it."""

import base64
import json
import random
import struct
from typing import Any
from urllib.parse import urlencode

import confluent_kafka

from harness import System
from rest_client import TIMEOUT_SECONDS, Rest, record_type, register

ORDERS = ({}, {"order": "oldest"}, {"order": "newest"})


def text(data: bytes) -> str:
    return base64.b64encode(data).decode()


def search(rest: Rest, topic: str, **query: object) -> list[Any]:
    records = []
    while True:
        page = rest.get(f"storage/topics/{topic}/records?decode=true&{urlencode(query)}")
        records += page["records"]
        if page["isAtEnd"]:
            return records
        places = ",".join(f"{one['partition']}:{one['nextOffset']}" for one in page["partitions"])
        query["before" if query.get("order") == "newest" else "from"] = places


def offsets(rest: Rest, topic: str, **query: object) -> list[int]:
    return sorted(record["offset"] for record in search(rest, topic, **query))


CONTENTS = [
    json.dumps({"name": "Jørgensen", "city": "山田 🙂"}).encode(),
    rb'{"name":"J\u00F8rgensen","url":"http:\/\/a\/b?c\u003d1"}',
    '{"name" : "Jørgensen"}'.encode(),
    json.dumps({"said": '"øl"', "path": "C:\\u00e6"}).encode(),
    rb"\ud83d\u00e5 \ude42 \u12" + b"\\",
    struct.pack(">q", 4711),
    struct.pack(">i", -4711),
    struct.pack(">q", -(2**63)),
    b"abcd",
    b"\xca\xfe\x61",
    b"aabaabaaab",
    b"\0\1\2",
]
FOUND = {
    "Jørgensen": [0, 1, 2],
    '"name": "Jø': [0, 1, 2],
    'sen","city":"山': [0],
    'sen",   "url": "http': [1],
    "0x0102": [11],
    "jørgensen": [],
    "山田 🙂": [0],
    r"\u5c71": [0],
    "http://a/b?c=1": [1],
    '"øl"': [3],
    r"\"øl\"": [3],
    "æ": [],
    "å": [4],
    "4711": [5, 6],
    "-4711": [6],
    str(-(2**63)): [7],
    str(int.from_bytes(b"abcd", "big")): [],
    "0xcafe": [9],
    "0x61": [9],
    "aabaaab": [10],
}


def test_escaped_text_and_binary_numbers_are_found_in_keys_values_and_headers(system: System) -> None:
    rest = Rest(system.broker().address)
    rest.create_topic("t")
    records = [
        {"keyBase64": one, "valueBase64": one, "headers": [{"key": "h"}, {"key": "h", "valueBase64": one}]}
        for one in map(text, CONTENTS)
    ]
    rest.post("storage/topics/t/partitions/0", {"records": records}, 201)
    for order in ORDERS:
        for part, prefix in (("key", ""), ("value", ""), ("header", "h=")):
            assert {one: offsets(rest, "t", **order, **{part: prefix + one}) for one in FOUND} == FOUND


def test_a_long_that_fits_a_schema_by_chance_is_found(system: System) -> None:
    rest = Rest(system.broker().address)
    key = struct.pack(">bi", 0, register(rest, "avro-key", '"long"')["id"]) + b"\x80\x80\x01"
    rest.create_topic("t")
    rest.post("storage/topics/t/partitions/0", {"keyBase64": text(key)}, 201)
    assert offsets(rest, "t", key=int.from_bytes(key, "big")) == [0]


def logical(name: str, kind: str, /, **more: object) -> dict[str, object]:
    return {"type": kind, "logicalType": name, **more}


TIME = "2026-01-31T23:59:58.123Z"
WORDS = 'Jø "q", a\\b: [x]'
# Each kind of computed text has a schema of its own, so that no other kind covers for it.
AVRO: list[tuple[object, object]] = [
    ({"type": "map", "values": "string"}, {"ключ": WORDS}),
    ({"type": "array", "items": ["null", "boolean", "double"]}, [None, True, False, -1.5e30]),
    ({"type": "array", "items": "float"}, ["NaN", "-Infinity"]),
    ({"type": "enum", "name": "State", "symbols": ["OPEN", "SHIPPED"]}, "SHIPPED"),
    (["string", record_type("shop.Item", grams="long")], {"shop.Item": {"grams": -7}}),
    ("bytes", "0xabcdef"),
    (logical("timestamp-millis", "long"), TIME),
    (logical("decimal", "bytes", precision=5, scale=2), "-12.30"),
    (logical("uuid", "fixed", name="ID", size=16), "abcdefab-0123-4567-89ab-abcdefabcdef"),
]
PROTOBUF: list[tuple[str, object]] = [
    ("map<sint64, string>", {"-5": WORDS}),
    ("State", "SHIPPED"),
    ("bytes", "Zm9v+/8="),
    ("google.protobuf.Timestamp", TIME),
    ("google.protobuf.Duration", "-1.500s"),
    ("google.protobuf.FieldMask", "firstName"),
    ("google.protobuf.Struct", {"a": [None, True, 2.5]}),
    ("google.protobuf.Any", {"@type": "x/google.protobuf.Duration", "value": "3s"}),
]


def test_each_piece_of_decoded_json_is_found_although_most_records_are_not_decoded(system: System) -> None:
    rest = Rest(system.broker().address)
    rest.create_topic("t")
    files = ("timestamp", "duration", "field_mask", "struct", "any")
    imports = "".join(f'import "google/protobuf/{name}.proto";' for name in files)
    head = f'syntax = "proto3"; {imports} enum State {{ OPEN = 0; SHIPPED = 1; }}'
    cases = [("AVRO", json.dumps(record_type("R", item=kind)), value) for kind, value in AVRO]
    cases += [("PROTOBUF", f"{head} message M {{ {kind} item = 1; }}", value) for kind, value in PROTOBUF]
    cases += [("JSON", "{}", [WORDS, 1e30, None])]
    for number, (kind, schema, value) in enumerate(cases):
        prefix = struct.pack(">bi", 0, register(rest, f"s{number}", schema, schemaType=kind)["id"])
        payload = json.dumps({"item": value}).encode()
        if kind != "JSON":
            body = {"schemaType": kind, "schema": schema, "values": [payload.decode()]}
            payload = base64.b64decode(rest.post("schemas/encode", body)["results"][0]["payload"])
        # The first record of a schema is always decoded.
        header = {"key": "__value_schema_id", "valueBase64": text(prefix)}
        records: list[object] = [{"valueBase64": text(prefix + payload)}] * 2
        records.append({"valueBase64": text(payload), "headers": [header]})
        first = rest.post("storage/topics/t/partitions/0", {"records": records}, 201)["offset"]
        place = {"from": f"0:{first}"}
        shown = search(rest, "t", **place)[0]["valueDecoded"]["json"]
        pieces = [shown[start : start + 6] for start in range(0, len(shown), 3)]
        for piece in [shown, shown.replace('":', '": '), *pieces]:
            assert len(search(rest, "t", value=piece, **place)) == 3, (shown, piece)
    assert search(rest, "t", value="Olsen") == []


def test_a_search_for_a_name_spends_nothing_on_decoding_other_records(system: System) -> None:
    rest = Rest(system.broker().address)
    rest.create_topic("t")
    # The JSON of 170 such records is all that a request may decode.
    schema = record_type("Wide", who="string", **{f"n{number:0500}": "null" for number in range(200)})
    prefix = struct.pack(">bi", 0, register(rest, "t-value", schema)["id"])
    records = [{"valueBase64": text(prefix + b"\x0a" + name)} for name in [b"Olsen"] + [b"Smith"] * 300]
    rest.post("storage/topics/t/partitions/0", {"records": records}, 201)
    page = rest.get("storage/topics/t/records?decode=true&value=Olsen")
    assert (len(page["records"]), page["readCount"]) == (1, 301)


def test_pages_have_each_match_once_whatever_the_sizes_of_batches(system: System) -> None:
    rest = Rest(system.broker().address)
    # With many partitions a fetch is small.
    rest.create_topic("t", 64, config={"retention.ms": -1})
    chance = random.Random(1)
    wanted, time = [], 0
    for codec in ("none", "zstd", "none"):
        producer = confluent_kafka.Producer({"bootstrap.servers": rest.address, "compression.type": codec})
        for _ in range(15):
            size, share = chance.choice([1, 30, 3000]), chance.choice([0, 0.01, 0.5])
            for _ in range(chance.choice([1, 20, 400])):
                time += 1
                is_wanted = chance.random() < share
                wanted += [time] * is_wanted
                producer.produce("t", "x" * size, str(is_wanted), chance.randrange(3), timestamp=time)
            assert producer.flush(TIMEOUT_SECONDS) == 0
    for limit in (70, 1000):
        pages = [search(rest, "t", key="True", limit=limit, previewBytes=0, **order) for order in ORDERS]
        in_turns, oldest, newest = ([record["timestamp"] for record in found] for found in pages)
        assert sorted(in_turns) == oldest == newest[::-1] == wanted
