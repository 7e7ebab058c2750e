"""Seeded Avro schemas, values for them, and changes of them."""

import copy
import datetime
import decimal
import random
import uuid
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

# A schema as JSON: a name, a list for a union, or a definition.
Schema = Any
Definition = dict[str, Any]

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
LOGICAL_TYPES = [
    ("int", "date"), ("int", "time-millis"), ("long", "time-micros"), ("long", "timestamp-millis"),
    ("long", "timestamp-micros"), ("long", "local-timestamp-micros"), ("string", "uuid"),
]  # fmt: skip
SHAPES = {
    "int": "number", "long": "number", "float": "number", "double": "number",
    "bytes": "string", "fixed": "string", "enum": "string", "record": "object", "map": "object",
}  # fmt: skip
DEFAULTS = {"null": None, "boolean": True, "int": 1, "long": -2, "float": 3, "double": 0.5, "string": "é"}
TEXTS = ["", "a", "map", "string", "NaN", "0x00", '"\\\n\x00\x7f', "é€😀", "x" * 70]


class Value(NamedTuple):
    # What fastavro writes. A tuple selects the branch of a union.
    datum: Any
    # What dmq should show.
    shown: Any


def kind(schema: Schema) -> str:
    return "union" if isinstance(schema, list) else schema if isinstance(schema, str) else schema["type"]


def label(schema: Schema) -> str:
    return schema if isinstance(schema, str) else schema.get("name", schema["type"])


class Case:
    def __init__(self, seed: int, has_logical_types: bool = True) -> None:
        self.random = random.Random(seed)
        self.has_logical_types = has_logical_types
        self.named: dict[str, Definition] = {}
        self.schema = self.record(0) if seed % 4 else self.type(0)

    # Schemas

    def define(self, word: str, **attributes: object) -> Definition:
        name = f"{self.random.choice(['shop', 'shop.parts'])}.T{len(self.named)}"
        self.named[name] = {"type": word, "name": name, **attributes}
        return self.named[name]

    def record(self, depth: int) -> Definition:
        record = self.define("record", fields=[])
        for number in range(self.random.randint(1, 5)):
            field = {"name": f"f{number}", "type": self.type(depth + 1)}
            if isinstance(field["type"], str) and field["type"] in DEFAULTS and self.random.random() < 0.4:
                field["default"] = DEFAULTS[field["type"]]
            record["fields"].append(field)
        return record

    def union(self, depth: int) -> list[Schema]:
        branches: dict[str, Schema] = {}
        for _ in range(self.random.randint(1, 4)):
            before = dict(self.named)
            branch = self.type(depth + 1)
            if kind(branch) == "union" or label(branch) in branches:
                self.named = before
            else:
                branches[label(branch)] = branch
        return list(branches.values()) or ["null", "string"]

    def type(self, depth: int) -> Schema:
        match self.random.randrange(13 if depth < 4 else 7):
            case 0:
                return self.define("enum", symbols=self.random.sample("ABCDE", self.random.randint(1, 4)))
            case 1:
                return self.define("fixed", size=self.random.randint(1, 5))
            case 2 if self.has_logical_types:
                return dict(zip(["type", "logicalType"], self.random.choice(LOGICAL_TYPES), strict=True))
            case 3 if self.has_logical_types:
                precision = self.random.randint(1, 45)
                schema: Definition = self.define("fixed", size=19) if precision % 2 else {"type": "bytes"}
                schema.update(logicalType="decimal", precision=precision)
                schema.update(scale=self.random.randint(0, precision))
                return schema
            case 7:
                return {"type": "array", "items": self.type(depth + 1)}
            case 8:
                return {"type": "map", "values": self.type(depth + 1)}
            case 9:
                return self.record(depth)
            case 10 | 11:
                return self.union(depth)
            case 12 if self.named:
                return ["null", self.random.choice(list(self.named))]
        return self.random.choice(PRIMITIVES)

    # Values

    def resolved(self, schema: Schema) -> Schema:
        return self.named.get(schema, schema) if isinstance(schema, str) else schema

    def value(self, schema: Schema, depth: int = 0) -> Value:
        schema = self.resolved(schema)
        if "logicalType" in schema:
            return self.logical_value(schema)
        count = self.random.randrange(4)
        match kind(schema):
            case "union":
                return self.branch_value(schema, depth)
            case "array":
                items = [self.value(schema["items"], depth + 1) for _ in range(count)]
                return Value([item.datum for item in items], [item.shown for item in items])
            case "map":
                parts = dict.fromkeys(self.random.sample(TEXTS, count), schema["values"])
            case "record":
                parts = {field["name"]: field["type"] for field in schema["fields"]}
            case "bytes" | "fixed":
                data = self.random.randbytes(count if schema == "bytes" else schema["size"])
                return Value(data, "0x" + data.hex())
            case "float" | "double" if count == 0:
                word = self.random.choice(["NaN", "Infinity", "-Infinity"])
                return Value(float(word), word)
            case _:
                plain = self.random.choice(self.plain_values(schema))
                return Value(plain, plain)
        values = [(key, self.value(part, depth + 1)) for key, part in parts.items()]
        return Value({key: value.datum for key, value in values}, {key: value.shown for key, value in values})

    def plain_values(self, schema: Schema) -> Sequence[object]:
        match schema:
            case "null":
                return [None]
            case "boolean":
                return [False, True]
            case "int" | "long":
                end = 1 << self.random.choice([6, 13, 31] if schema == "int" else [6, 34, 53, 63])
                return [-end, end - 1, self.random.randrange(-end, end)]
            case "float":
                return [-0.0, float(f"{self.random.randint(-99999, 99999)}e{self.random.randint(-30, 30)}")]
            case "double":
                return [5e-324, 1.0, self.random.uniform(-1, 1) * 10.0 ** self.random.randint(-300, 300)]
            case "string":
                return TEXTS
        return list(schema["symbols"])

    def logical_value(self, schema: Definition) -> Value:
        name = schema["logicalType"]
        if name == "uuid":
            identifier = uuid.UUID(int=self.random.getrandbits(128))
            return Value(identifier, str(identifier))
        if name == "decimal":
            end = 10 ** self.random.randint(1, schema["precision"])
            # fastavro spends a needless byte on -128 and its like, so the numbers are odd.
            number = decimal.Decimal(f"{self.random.randrange(1 - end, end, 2)}e-{schema['scale']}")
            return Value(number, f"{number:f}")
        moment = datetime.datetime.min + datetime.timedelta(microseconds=self.random.randrange(3 * 10**17))
        unit = "milliseconds" if name.endswith("millis") else "microseconds"
        moment = datetime.datetime.fromisoformat(text := moment.isoformat(timespec=unit))
        match name.split("-")[0]:
            case "date":
                return Value(moment.date(), text[:10])
            case "time":
                return Value(moment.time(), text[11:])
            case "local":
                return Value(moment, text)
        return Value(moment.replace(tzinfo=datetime.UTC), text + "Z")

    def shape(self, schema: Schema) -> str:
        schema = self.resolved(schema)
        return "string" if "logicalType" in schema else SHAPES.get(kind(schema), kind(schema))

    def branch_value(self, union: list[Schema], depth: int) -> Value:
        branch = "null" if depth > 5 and "null" in union else self.random.choice(union)
        datum, shown = self.value(branch, depth + 1)
        shape = self.shape(branch)
        shapes = [self.shape(other) for other in union if other != "null"]
        is_unusual = shape == "number" and isinstance(shown, str)
        if len(shapes) > 1 and (shape == "object" or shapes.count(shape) > 1 or is_unusual):
            shown = {label(branch): shown}
        return Value((label(branch), datum), shown)

    def damaged(self, payload: bytes) -> bytes:
        start = self.random.randint(0, len(payload))
        end = start + self.random.choice([0, 1, 1, 1, len(payload)])
        new = self.random.choice([b"", b"\x00", b"\x02", self.random.randbytes(1)])
        return payload[:start] + new + payload[end:]

    # Changes

    def changed(self) -> Schema:
        """The schema after one change, which may leave it invalid."""
        holder = {"type": copy.deepcopy(self.schema)}
        parent, key = self.random.choice(list(places(holder, "type")))
        schema, primitive = parent[key], self.random.choice(PRIMITIVES)
        match kind(schema), self.random.randrange(6):
            case "record" | "enum" | "fixed", 0:
                self.rename(schema)
            case "record", 1 | 2:
                self.rename(self.random.choice(schema["fields"]))
            case "record", 3:
                schema["fields"].insert(0, {"name": "new", "type": "int", "default": 0})
            case "record", 4:
                schema["fields"].pop()
            case "enum", 1 | 2:
                schema["symbols"].insert(0, "NEW")
            case "enum", 3 | 4:
                schema.update(symbols=["OTHER"], default="OTHER")
            case "fixed", 1 | 2:
                schema["size"] += 1
            case "union", _ if primitive not in schema:
                schema.insert(0, primitive)
            case _, 5:
                parent[key] = [schema, primitive]
            case _:
                parent[key] = primitive
                if key == "type":
                    parent.pop("default", None)
        return holder["type"]

    def rename(self, named: Definition) -> None:
        if self.random.random() < 0.6:
            named["aliases"] = [named["name"]]
        named["name"] += "x"


def places(parent: Any, key: str | int) -> Iterator[tuple[Any, str | int]]:
    """Each place that holds a type."""
    yield parent, key
    schema = parent[key]
    match kind(schema):
        case "union":
            for index in range(len(schema)):
                yield from places(schema, index)
        case "record":
            for field in schema["fields"]:
                yield from places(field, "type")
        case "array":
            yield from places(schema, "items")
        case "map":
            yield from places(schema, "values")
