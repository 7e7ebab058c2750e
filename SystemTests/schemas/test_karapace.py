"""Serializers go on through a take-over from Karapace: a real one, or the records that it has written."""

import base64
import json
from pathlib import Path

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

from other_registries import Node, call
from scripts.ports import free_port
from scripts.waiting import eventually

# The test with a real Karapace writes this file if it is missing. These records are from release 6.2.
RECORDS = Path(__file__).with_name("karapace_records.json")
AVRO = """{"type": "record", "name": "shop.Parcel", "team": "é", "area": 1, "fields": [
  {"name": "note", "type": {"type": "string", "x": 1e3, "avro.java.string": "String"}},
  {"name": "sizes", "type": {"type": "map", "values": "int"}, "default": {"z": 1, "a": 2}}]}"""
JSON = """{"type": "object", "title": "Parcel",
  "properties": {"weight": {"type": "number", "maximum": 1.50}, "note": {"type": "string"}}}"""
PROTOBUF = """syntax = "proto3"; enum Size { SMALL = 0; }
  /* A parcel. */ message Parcel { map<string, Size> sizes = 2; string note = 1 [deprecated = true]; }"""
TEXTS = {"AVRO": AVRO, "JSON": JSON, "PROTOBUF": PROTOBUF}
COMMON = """name: "common.proto" package: "common" syntax: "proto3"
  enum_type { name: "Size" options { allow_alias: true }
    value { name: "SMALL" number: 0 } value { name: "TINY" number: 0 } }"""
PARCEL = """name: "parcel.proto" package: "shop" syntax: "proto3" dependency: "common.proto"
  options { java_multiple_files: true java_package: "shop" }
  message_type { name: "Parcel" reserved_range { start: 7 end: 10 } reserved_name: "old"
    field { name: "note" number: 1 type: TYPE_STRING json_name: "remark" options { deprecated: true } }
    field { name: "sizes" number: 2 label: LABEL_REPEATED type_name: ".shop.Parcel.SizesEntry" }
    field { name: "size" number: 3 type_name: ".common.Size" }
    nested_type { name: "SizesEntry" options { map_entry: true }
      field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type: TYPE_INT32 } } }
  service { name: "Post" method { name: "Send" input_type: ".shop.Parcel" output_type: ".shop.Parcel" } }"""
# Karapace stores this file, but fails when a consumer asks for it.
TUNED = 'name: "t.proto" syntax: "proto3" options { optimize_for: CODE_SIZE } message_type { name: "T" }'
# Karapace changes these options and extensions, and breaks the pattern.
OPTIONS = r"""message M { option (m) = { low: -5 on: true tag: "a" tag: "b" }; option (s) = "\\d";
  /* Checked. */ optional string a = 1 [(rule).pattern = "^PATTERN+$", default = ""]; extensions 10 to 20;
  enum E { reserved 2; A = 0; } extend M { optional int32 z = 10; } }"""
VALUE = {"note": "fragile", "sizes": {"a": 1}}


def parcel_class(text=PARCEL):
    pool = descriptor_pool.DescriptorPool()
    for file in COMMON, text:
        pool.Add(text_format.Parse(file, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Parcel"))


def use_clients(node, address, registers=True):
    """New producers write a record in each format, and new consumers read all. Returns the IDs."""
    writing, reading = (SchemaRegistryClient({"url": f"http://{address}"}) for _ in range(2))
    settings, parcel = {"auto.register.schemas": registers}, parcel_class()
    clients = {
        "avro": (AvroSerializer(writing, AVRO, conf=settings), AvroDeserializer(reading), VALUE),
        "json": (JSONSerializer(JSON, writing, conf=settings), JSONDeserializer(None, None, reading), VALUE),
        "protobuf": (
            ProtobufSerializer(parcel, writing, settings),
            # Karapace cannot return a schema with references as a descriptor.
            ProtobufDeserializer(parcel, {}, reading if address == node.address else None),
            parcel(**VALUE),
        ),
    }
    ids = {kind: call(address, f"POST /subjects/{kind}/versions", body(kind)).get("id") for kind in TEXTS}
    tuned = text_format.Parse(TUNED, descriptor_pb2.FileDescriptorProto()).SerializeToString()
    for subject, text in [
        ("tuned", base64.b64encode(tuned).decode()),
        ("options", OPTIONS),
        ("escapes", OPTIONS.replace("PATTERN", r"\\d")),
    ]:
        request = {"schemaType": "PROTOBUF", "schema": text}
        ids[subject] = call(address, f"POST /subjects/{subject}/versions", request)["id"]
    for topic, (serializer, deserializer, value) in clients.items():
        context = SerializationContext(topic, "value")
        data = serializer(value, context)
        ids[topic] = int.from_bytes(data[1:5], "big")
        node.write(topic, [(None, data)])
        read = [deserializer(data, context) for _, data in node.read(topic)]
        assert read and all(item == value for item in read)
    return ids


def body(kind, name="Parcel"):
    return {"schemaType": kind, "schema": TEXTS[kind].replace("Parcel", name)}


def check_after_take_over(node, ids):
    written = node.read("_schemas")
    assert use_clients(node, node.address) == use_clients(node, node.address, registers=False) == ids
    assert node.read("_schemas") == written
    for topic in "avro", "json", "protobuf":
        assert "fragile" in node.run(f"consume {topic} --decode --exit")
    for kind in TEXTS:
        assert node(f"GET /subjects/Hidden{kind}/versions/1?deleted=true")["deleted"]
        assert node(f"GET /subjects/Removed{kind}/versions?deleted=true")["error_code"] == 40401
        for subject in kind, f"Removed{kind}":
            assert node(f"GET /config/{subject}?defaultToGlobal=true") == {"compatibilityLevel": "FULL"}
        assert node.register(f"another-{kind}", TEXTS[kind], kind) == ids[kind]
    assert node.register("options", OPTIONS.replace("-5", "-6"), "PROTOBUF", "") == 40403
    wider = parcel_class(PARCEL.replace("nested_type", 'field { name: "n" number: 4 type: 5 } nested_type'))
    serializer = ProtobufSerializer(wider, SchemaRegistryClient({"url": f"http://{node.address}"}))
    serializer(wider(n=1), SerializationContext("protobuf", "value"))
    assert node("GET /subjects/protobuf-value/versions") == [1, 2]


def test_clients_keep_their_ids_with_the_records_of_karapace(system):
    stored = json.loads(RECORDS.read_text())
    node = Node(system, *stored["records"])
    assert use_clients(node, node.address) == stored["ids"]
    node.run("schema take-over --level FULL")
    check_after_take_over(node, stored["ids"])


def start_karapace(system, python, node):
    port = free_port()
    settings = {
        "KARAPACE_REGISTRY": "true",
        "BOOTSTRAP_URI": node.address,
        "HOST": "127.0.0.1",
        "ADVERTISED_HOSTNAME": "127.0.0.1",
        "PORT": port,
        "COMPATIBILITY": "FULL",
        "LOG_LEVEL": "WARNING",
        "WAITING_TIME_BEFORE_ACTING_AS_MASTER_MS": 100,
    }
    variables = [f"KARAPACE_{name}={value}" for name, value in settings.items()]
    process, _ = system.start("karapace", "env", *variables, python.absolute(), "-m", "karapace")
    address = f"127.0.0.1:{port}"

    def registers():
        try:
            return "id" in call(address, "POST /subjects/AVRO/versions", body("AVRO"))
        except OSError:
            return False

    eventually(registers)
    return process, address


@pytest.mark.release
@pytest.mark.karapace
def test_clients_go_on_through_the_take_over_from_a_real_karapace(request, system):
    if not request.config.option.karapace:
        pytest.skip("name a Python that has Karapace with --karapace")
    node = Node(system)
    process, address = start_karapace(system, request.config.option.karapace, node)
    ids = use_clients(node, address)
    for kind in TEXTS:
        for name in "Hidden", "Removed":
            call(address, f"POST /subjects/{name}{kind}/versions", body(kind, name))
            call(address, f"PUT /config/{name}{kind}", {"compatibility": "NONE"})
            assert call(address, f"DELETE /subjects/{name}{kind}") == [1]
        assert call(address, f"DELETE /subjects/Removed{kind}?permanent=true") == [1]
        call(address, f"PUT /config/{kind}", {"compatibility": "NONE"})
        call(address, f"DELETE /config/{kind}")
    if not RECORDS.exists():
        records = [[part.decode() for part in pair] for pair in node.read("_schemas")]
        RECORDS.write_text(json.dumps({"ids": ids, "records": records}, indent=1) + "\n")

    check = f"schema take-over --dry-run --compare http://{address}"
    assert "--level FULL keeps it" in node.run(check, status=1)
    assert "has the same IDs" in node.run(f"{check} --level FULL")
    assert use_clients(node, node.address) == ids
    assert "still runs" in node.run("schema take-over --level FULL", status=1)
    process.terminate()
    process.wait()
    eventually(
        lambda: system.run(system.dmq, "schema", "take-over", "--dry-run", "-b", node.address).status == 0
    )
    node.run("schema take-over --level FULL")
    check_after_take_over(node, ids)
