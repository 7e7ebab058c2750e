"""Generated Protobuf schemas, records and damaged payloads agree with Google's protoc and Python library."""

import base64
import http.client
import json
import math
import random
import struct
from pathlib import Path

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import DecodeError
from grpc_tools import protoc

from rest_client import TIMEOUT_SECONDS, Rest

SEEDS = range(40)
KEYS = "int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string".split()
SCALARS = [*KEYS, "float", "double", "bytes"]
WELL_KNOWN = {
    "any": "Any",
    "duration": "Duration",
    "empty": "Empty",
    "field_mask": "FieldMask",
    "struct": "Struct Value ListValue",
    "timestamp": "Timestamp",
    "wrappers": "BoolValue BytesValue FloatValue Int32Value StringValue UInt64Value",
}
DEFAULTS = {
    "bool": ["true", "false"],
    "bytes": [r'"\xff\0a\n"', "''"],
    "double": ["-inf", "nan", "1.5", "1e+300"],
    "sint64": ["-0x10", "-9223372036854775808"],
    "string": [r""" "a\"\t" 'é\u20ac' """],
    "uint32": ["017", "4294967295"],
}


class SchemaGenerator:
    """Writes a valid .proto file. Nested names repeat, so that inner ones hide outer ones."""

    def __init__(self, chance):
        self.chance = chance
        self.proto3 = chance.random() < 0.6
        self.package = chance.choice(["", "shop", "shop.v1"])
        self.imports = chance.sample(sorted(WELL_KNOWN), chance.randrange(4))
        self.types = [f"google.protobuf.{name}" for file in self.imports for name in WELL_KNOWN[file].split()]
        self.types += ["A", "B", "Kind", "Kind", f".{self.package}.A" if self.package else ".A"]

    def file(self):
        parts = [f'import "google/protobuf/{file}.proto" ;' for file in self.imports]
        parts += [self.message("A", 0), self.message("B", 0), self.enum()]
        parts += [f"package {self.package} ;"] if self.package else []
        parts += self.some('option java_package = "a.b" ;', "option optimize_for = CODE_SIZE ;")
        parts += self.some("service S { rpc Get ( A ) returns ( stream B ) { option deprecated = true ; } }")
        if not self.proto3:
            parts += self.some("extend A { optional sint32 extra = 3000 ; optional B more = 3001 ; }")
        self.chance.shuffle(parts)
        return "\n".join([f'syntax = "proto{3 if self.proto3 else 2}" ; /* a * / comment */', *parts])

    def some(self, *parts):
        return [part for part in parts if self.chance.random() < 0.3]

    def enum(self):
        parts = self.some("LOW = -7 ;", "option allow_alias = true ; SAME = 1 ;", "reserved 5 , 9 to max ;")
        return f"enum Kind {{ NONE = 0 ; ONE = 1 ; {' '.join(parts)} }}"

    def message(self, name, depth):
        numbers = self.chance.sample([*range(1, 20), 2047, 2048, 2**29 - 1], 12)
        parts = [self.field(numbers.pop()) for _ in range(self.chance.randrange(8))]
        for oneof in self.some("first", "second"):
            parts.append(
                f"oneof {oneof} {{ {self.plain('', numbers.pop())} {self.plain('', numbers.pop())} }}"
            )
        parts += self.some("reserved 30 , 40 to 50 ;", 'reserved "old" ;', self.enum())
        parts += [] if self.proto3 else ["extensions 3000 to 3999 ;"]
        parts += [self.message(inner, depth + 1) for inner in self.some("A", "B") if depth < 2]
        self.chance.shuffle(parts)
        return "\n".join([f"message {name} {{", *parts, "}"])

    def type(self):
        return self.chance.choice(self.chance.choice([SCALARS, self.types]))

    def field(self, number):
        label = self.chance.choice(["optional", "repeated", "" if self.proto3 else "optional"])
        kind = self.chance.randrange(8)
        if kind == 0:
            return f"map < {self.chance.choice(KEYS)} , {self.type()} > by_key_{number} = {number} ;"
        if kind == 1 and not self.proto3:
            return f"{label} group Part{number} = {number} {{ {self.field(number % 7 + 20)} }}"
        if kind == 2 and not self.proto3:
            return f"required {self.chance.choice(SCALARS)} needed{number} = {number} ;"
        return self.plain(label, number)

    def plain(self, label, number):
        kind = self.type()
        options = self.some("deprecated = true", f'json_name = "other{number}"')
        if label == "repeated" and kind in {*SCALARS, "Kind"} - {"string", "bytes"}:
            options += self.some(f"packed = {'false' if self.proto3 else 'true'}")
        if label == "optional" and not self.proto3 and kind in DEFAULTS:
            options.append(f"default = {self.chance.choice(DEFAULTS[kind])}")
        brackets = f"[ {' , '.join(options)} ]" if options else ""
        return f"{label} {kind} my_field{number} = {number} {brackets} ;"


def scalar(chance, field):
    match field.cpp_type:
        case FieldDescriptor.CPPTYPE_ENUM:
            numbers = [value.number for value in field.enum_type.values]
            return chance.choice(numbers if field.enum_type.is_closed else [*numbers, 77])
        case FieldDescriptor.CPPTYPE_BOOL:
            return chance.random() < 0.5
        case FieldDescriptor.CPPTYPE_STRING if field.type == FieldDescriptor.TYPE_BYTES:
            return chance.randbytes(chance.choice([0, 1, 2, 3, 130]))
        case FieldDescriptor.CPPTYPE_STRING:
            return "".join(chance.choices('ab"\\\n\0é€😀', k=chance.randrange(5)))
        case FieldDescriptor.CPPTYPE_FLOAT | FieldDescriptor.CPPTYPE_DOUBLE:
            usual = chance.uniform(-1, 1) * 10.0 ** chance.randint(-30, 30)
            return chance.choice([0.0, -0.0, math.inf, -math.inf, math.nan, usual, usual])
    bits = 32 if field.cpp_type in (FieldDescriptor.CPPTYPE_INT32, FieldDescriptor.CPPTYPE_UINT32) else 64
    signed = field.cpp_type in (FieldDescriptor.CPPTYPE_INT32, FieldDescriptor.CPPTYPE_INT64)
    low = -(2 ** (bits - 1)) if signed else 0
    return chance.choice([0, 1, low, low + 2**bits - 1, low + chance.getrandbits(bits)])


def fill(chance, message, depth=0):
    message.SetInParent()
    pool = message.DESCRIPTOR.file.pool
    nanos = chance.choice([0, 5, 7000, 120_000_000])
    match message.DESCRIPTOR.full_name.removeprefix("google.protobuf."):
        case "Timestamp":
            message.seconds, message.nanos = chance.randint(-62135596800, 253402300799), nanos
        case "Duration":
            sign = chance.choice([-1, 1])
            message.seconds, message.nanos = sign * chance.choice([0, 3, 315576000000]), sign * nanos
        case "FieldMask":
            message.paths.extend(chance.sample(["a", "user.display_name", "b_c_d"], chance.randrange(3)))
        case "Value":
            json_format.ParseDict(chance.choice([None, 0, 1.5, "", False, [], {"a": [None, {}]}]), message)
        case "Any":
            inner = chance.choice(
                [message.DESCRIPTOR, pool.FindFileByName("main.proto").message_types_by_name["B"]]
            )
            message.Pack(fill(chance, message_factory.GetMessageClass(inner)(), depth + 1))
        case _:
            extensions = sorted(pool.FindAllExtensions(message.DESCRIPTOR), key=lambda field: field.number)
            for field in [*message.DESCRIPTOR.fields, *extensions]:
                if field.is_required or chance.random() < 0.8 - 0.25 * depth:
                    fill_field(chance, message, field, depth + 1)
    return message


def fill_field(chance, message, field, depth):
    value = message.Extensions[field] if field.is_extension else getattr(message, field.name)
    for _ in range(chance.randrange(4) if field.is_repeated else 1):
        if field.message_type and field.message_type.GetOptions().map_entry:
            key, item = field.message_type.fields
            if not item.message_type:
                value[scalar(chance, key)] = scalar(chance, item)
            elif (name := scalar(chance, key)) not in value:
                fill(chance, value[name], depth)
        elif field.message_type:
            fill(chance, value.add() if field.is_repeated else value, depth)
        elif field.is_repeated:
            value.append(scalar(chance, field))
        elif field.is_extension:
            message.Extensions[field] = scalar(chance, field)
        else:
            setattr(message, field.name, scalar(chance, field))


def compiled(folder, text):
    """The descriptors of the imports and then of the file, or None if protoc refuses it."""
    (folder / "main.proto").write_text(text, encoding="utf-8")
    paths = [f"-I{folder}", f"-I{Path(protoc.__file__).parent / '_proto'}", f"-o{folder / 'set'}"]
    if protoc.main(["protoc", *paths, "--include_imports", "main.proto"]):
        return None
    return list(descriptor_pb2.FileDescriptorSet.FromString((folder / "set").read_bytes()).file)


def loaded(files):
    pool = descriptor_pool.DescriptorPool()
    return [pool.AddSerializedFile(file.SerializeToString()) for file in files][-1]


def meaning(file):
    """A descriptor without what printing may change: the order within messages, and implied values."""

    def tidied(part, oneofs=()):
        if "oneofIndex" in part:
            part["oneofIndex"] = oneofs[part["oneofIndex"]]
        if not part.get("jsonName", "other").startswith("other"):
            del part["jsonName"]
        names = [oneof["name"] for oneof in part.get("oneofDecl", [])]
        for key, items in part.items():
            if isinstance(items, list):
                items = [tidied(item, names) if isinstance(item, dict) else item for item in items]
                part[key] = items if key == "messageType" else sorted(items, key=str)
        return part

    return tidied({"syntax": "proto2", **json_format.MessageToDict(file), "name": ""})


def as_base64(data):
    return base64.b64encode(data).decode()


def comparable(text):
    """Libraries differ in the digits that they print of a float beyond those that it needs."""

    def rounded(digits):
        value = float(digits)
        return struct.unpack("f", struct.pack("f", value))[0] if abs(value) < 3.4e38 else value

    return json.loads(text, parse_float=rounded)


def as_json(message, proto_names=True):
    pool = message.DESCRIPTOR.file.pool
    return json_format.MessageToJson(message, preserving_proto_field_name=proto_names, descriptor_pool=pool)


class Registry:
    def __init__(self, address):
        self.rest = Rest(address)
        self.subjects = 0

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection(self.rest.address, timeout=TIMEOUT_SECONDS)
        try:
            connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
            return json.load(connection.getresponse())
        finally:
            connection.close()

    def stored(self, schema, normalize=False):
        """The text and the descriptor that the registry returns, or None if it refuses the schema."""
        self.subjects += 1
        path = f"/subjects/s{self.subjects}/versions?normalize={json.dumps(normalize)}"
        answer = self.call("POST", path, {"schemaType": "PROTOBUF", "schema": schema})
        if answer.get("error_code") == 42201:
            return None
        path = f"/schemas/ids/{answer['id']}"
        return self.call("GET", path)["schema"], self.call("GET", f"{path}?format=serialized")["schema"]

    def convert(self, route, schema, **fields):
        return self.rest.post(f"schemas/{route}", {"schemaType": "PROTOBUF", "schema": schema, **fields})[
            "results"
        ]


@pytest.fixture
def registry(system):
    return Registry(system.broker().address)


def cases(folder):
    for seed in SEEDS:
        print("seed", seed)
        chance = random.Random(seed)
        text = SchemaGenerator(chance).file()
        yield chance, text, compiled(folder, text)


def test_stored_texts_and_descriptors_mean_what_protoc_compiles(registry, tmp_path):
    for _, text, (*imports, file) in cases(tmp_path):
        assert meaning(compiled(tmp_path, registry.stored(text)[0])[-1]) == meaning(file)
        for schema in (text, as_base64(file.SerializeToString())):
            for normalize in (False, True):
                printed, serialized = registry.stored(schema, normalize)
                assert registry.stored(printed, normalize) == (printed, serialized)
                returned = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(serialized))
                assert meaning(returned) == meaning(file)
                loaded([*imports, returned])


def test_changed_texts_are_refused_if_protoc_refuses_them(registry, tmp_path, capfd):
    for chance, text, _ in cases(tmp_path):
        # Unlike protoc, the registry keeps options that it does not know.
        lines = [line.split() for line in text.splitlines()]
        plain = [words for words in lines if "[" not in words and "option" not in words]
        vocabulary = [word for words in plain for word in words] + [
            "0",
            "19000",
            "A.B",
            "B.Kind",
            "v1.A",
            "old",
        ]
        for _ in range(6):
            words = chance.choice(plain)
            index = chance.randrange(len(words))
            before = words[index]
            similar = [
                word for word in vocabulary if word.isdigit() == before.isdigit() and word[0].isalnum()
            ]
            words[index] = chance.choice(["", chance.choice(vocabulary), *chance.choices(similar, k=3)])
            changed = "\n".join(map(" ".join, lines))
            is_refused = compiled(tmp_path, changed) is None
            complaint = capfd.readouterr().err
            # Confluent's converter writes names that protoc refuses.
            is_tolerated = any(part in complaint for part in ("C++ scoping", "JSON name", 'ONE" is already'))
            if not is_tolerated and not (words[0] == "package" and words[1][:1] in tuple("-0123456789")):
                assert (registry.stored(changed) is None) == is_refused, words
            words[index] = before


def test_records_are_decoded_and_encoded_as_the_library_does(registry, tmp_path):
    for chance, text, files in cases(tmp_path):
        schema = chance.choice([text, as_base64(files[-1].SerializeToString())])
        for declared, selector in zip(files[-1].message_type, [b"\0", b"\2\2"], strict=True):
            kind = message_factory.GetMessageClass(loaded(files).message_types_by_name[declared.name])
            records = [fill(chance, kind()) for _ in range(8)]
            payloads = [as_base64(selector + record.SerializeToString()) for record in records]
            decoded = registry.convert("decode", schema, payloads=payloads)
            for record, result in zip(records, decoded, strict=True):
                assert comparable(result["json"]) == comparable(as_json(record))
            values = [result["json"] for result in decoded] + [as_json(record, False) for record in records]
            encoded = registry.convert("encode", schema, message=declared.name, values=values)
            for record, result in zip(records * 2, encoded, strict=True):
                payload = base64.b64decode(result["payload"])
                # The order of a map's entries is free, so the bytes are compared without their order.
                assert sorted(payload) == sorted(selector + record.SerializeToString())
                again = kind.FromString(payload.removeprefix(selector))
                assert json.loads(as_json(again)) == json.loads(as_json(record))


def damaged(chance, data, other):
    place = chance.randint(0, len(data))
    head, tail, noise = data[:place], data[place:], chance.randbytes(1)
    return chance.choice(
        [head, tail, head + noise + tail, head + noise + tail[1:], head + tail[1:], data + other]
    )


def test_damaged_payloads_are_refused_if_the_library_refuses_them(registry, tmp_path):
    for chance, text, files in cases(tmp_path):
        first = loaded(files).message_types_by_name[files[-1].message_type[0].name]
        kind = message_factory.GetMessageClass(first)
        whole = [fill(chance, kind()).SerializeToString() for _ in range(6)]
        payloads = [damaged(chance, *chance.sample(whole, 2)) for _ in range(50)]
        results = registry.convert("decode", text, payloads=[as_base64(b"\0" + data) for data in payloads])
        for data, result in zip(payloads, results, strict=True):
            check_damaged(kind, data, result)


def check_damaged(kind, data, result):
    try:
        record = kind.FromString(data)
    except DecodeError:
        record = None
    if record is None or not record.IsInitialized():
        assert "error" in result, data.hex()
        return
    try:
        expected = as_json(record)
    except (json_format.Error, DecodeError, TypeError, ValueError):
        # The library has no JSON for some records that it parses, such as a time after the year 9999.
        return
    if "error" in result:
        # The library does not look for required fields within an Any.
        assert "@type" in expected and "required field" in result["error"], data.hex()
        return
    size = record.ByteSize()
    record.DiscardUnknownFields()
    # The library drops the entry of a map that has an unknown field, and prints a string of proto2 that is
    # not UTF-8 as Python's literal.
    may_lack_entry = record.ByteSize() < size and "by_key" in result["json"]
    if not may_lack_entry and "\ufffd" not in result["json"]:
        assert comparable(result["json"]) == comparable(expected), data.hex()
