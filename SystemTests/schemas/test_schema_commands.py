"""dmq schema, and records with schemas in dmq consume and dmq produce."""

import json
import random
import re
import urllib.request

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from commands import SAVED_FORMS, dmq
from harness import BROKER_SECONDS
from mirror_sites import Site
from relays import Relay
from scripts.waiting import eventually

SCHEMA_REGISTRY = 252


def avro(*more, name="Order"):
    fields = [{"name": "id", "type": "int"}, {"name": "note", "type": "string", "doc": "é😀"}, *more]
    return json.dumps({"type": "record", "name": name, "fields": fields}, indent=1, ensure_ascii=False)


AVRO = avro()
WIDER = avro({"name": "size", "type": "int", "default": 1})
BREAKING = avro({"name": "size", "type": "int"})
PROTOBUF = 'syntax = "proto3"; // é\nmessage First {}\nmessage Order {\nint32 id = 1;\nstring note = 2;\n}\n'
JSON = '{"title": "Order",\n"type": "object",\n"properties": {"id": {"type": "integer"}}}\n'
SCHEMAS = {"AVRO": AVRO, "PROTOBUF": PROTOBUF, "JSON": JSON}
LINE = '{"id":1,"note":"a"}\n'
PAYLOAD = b"\2\2a"


@pytest.fixture
def address(system, monkeypatch):
    address = system.broker({"group.initial.rebalance.delay.ms": "0"}).address
    monkeypatch.setenv("DMQ_BOOTSTRAP", address)
    return address


@pytest.fixture
def run(system, address):
    return lambda line, text="", status=0: dmq(system, line, text.encode(), status)


def objects(output):
    return [json.loads(line) for line in output.splitlines() if not line.startswith("dmq: ")]


def framed(number, payload=PAYLOAD):
    return b"\0" + number.to_bytes(4) + payload


def write(system, *values):
    lines = "".join(json.dumps({"valueHex": value.hex()}) + "\n" for value in values)
    dmq(system, "produce t --from-json", lines.encode())


def post(address, subject, **body):
    url = f"http://{address}/subjects/{subject}/versions"
    request = urllib.request.Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
    urllib.request.urlopen(request, timeout=BROKER_SECONDS).close()


def test_schemas_are_checked_registered_and_shown(run):
    assert "no version to compare" in run("schema check s", AVRO)
    assert "would be registered" in run("schema register s --dry-run", AVRO)
    assert run("schema list") == ""
    (first,) = objects(run("schema register s --json", AVRO))
    assert run("schema register s", AVRO) == "version 1 of s exists already: AVRO, ID 1\n"
    for command in "check", "check --json", "register", "register --dry-run":
        assert "Order.size" in run(f"schema {command} s", BREAKING, 1)
        assert "Invalid schema" in run(f"schema {command} s", '{"type":"record"}', 1)
    assert run("schema register s", WIDER) == "version 2 of s registered: AVRO, ID 2\n"
    assert "is compatible" in run("schema check s", BREAKING)
    assert not objects(run("schema check s --version 1 --json", BREAKING, 1))[0]["compatible"]
    assert objects(run("schema list --json")) == [
        {"subject": "s", "version": 2, "id": 2, "schemaType": "AVRO"}
    ]
    shown = run("schema show s --version 1")
    assert '\n    {"name": "id", "type": "int"},\n' in shown and "version 1 of s" in shown
    assert shown == run("schema show --id 1") == run(f"schema show --id {first['guid']}")
    assert json.loads(run("schema show s --only-schema")) == json.loads(WIDER)
    assert objects(run("schema show s --json"))[0]["id"] == 2
    for wrong in "", "s --id 1", "--id x", "s --version 0":
        run(f"schema show {wrong}", status=2)
    run("schema register j --normalize", JSON)
    assert list(json.loads(run("schema show j --only-schema"))) == ["properties", "title", "type"]
    run("schema register $HOME", '{"type":"object","title":"\\u001b\u009b"}')
    assert "\\u001b\\u009b" in run("schema show $HOME").lower()
    assert run("completion names subjects") == "j\ns\n"


def test_files_are_read_as_editors_save_them(system, run):
    for kind, text in SCHEMAS.items():
        for form in SAVED_FORMS:
            (found,) = objects(dmq(system, f"schema register {kind} --json", form(text)))
            assert (found["version"], found["schemaType"]) == (1, kind)
    for name, data, cause in [
        ("a.proto", PROTOBUF.encode("latin-1"), "line 1 of a.proto is not text in UTF-8"),
        ("a.avsc", AVRO.encode("utf-32"), "not text in UTF-8"),
        ("a.avsc", b" \n", "is empty"),
        ("a.avsc", b" " * (3 << 20), "the limit of a schema"),
        ("a.avdl", b"record A {}", "Avro IDL"),
        ("a.json", b'{\n"type":}', "line 2"),
        ("a.json", b'{"type":"string"}', "add --type"),
        ("a.json", run("schema show AVRO --json").encode(), "response of a registry"),
    ]:
        (system.folder / name).write_bytes(data)
        assert cause in run(f"schema register s --file {name}", status=1)
    (system.folder / "a.AVSC").write_text('{"type":"string"}')
    assert "AVRO" in run("schema register a --file a.AVSC")
    assert "JSON" in run("schema register b --type json", '{"type":"string"}')
    assert "exists already: JSON" in run("schema register b", '{"type":"string"}')


def test_references_serve_all_commands(run):
    bill, year = avro({"name": "of", "type": "Order"}, name="Bill"), '{"type":"array","items":"Bill"}'
    run("schema register order", AVRO)
    run("schema register order", WIDER)
    assert "Order=order:3" in run("schema register bill --reference Order=order:3", bill, 1)
    run("schema register bill --reference Order", bill, 2)
    run("schema register bill --reference Order=order:1", bill)
    run("schema register year --reference Bill=bill", year)
    assert "are the same" in run("schema compare year --file -", year)
    assert "+reference Order=order:2" in run("schema compare bill --file - --reference Order=order", bill)
    line = '[{"id":1,"note":"","of":{"id":2,"note":""}}]\n'
    run("produce t --schema year", line)
    assert run("consume t -e --decode") == line
    assert "refers to version 1" in run("schema delete order", status=1)


def test_a_comparison_shows_the_fewest_changes_up_to_its_limit(run):
    run("schema register s", AVRO)
    assert "no version before" in run("schema compare s", status=1)
    assert "not valid as AVRO" in run("schema compare s --file -", '"Nothing"', 1)
    run("schema register s", WIDER)
    assert '\n+    {"name": "size"' in run("schema compare s")
    assert '\n-    {"name": "size"' in run("schema compare s --from 2 --to 1")

    def enum(numbers):
        return json.dumps({"type": "enum", "name": "E", "symbols": [f"S{n}" for n in numbers] + ["LAST"]})

    generator = random.Random(1)
    old = sorted(generator.sample(range(100), 70))
    run("schema register e", enum(old))
    for count in range(30, 101, 10):
        new = sorted(generator.sample(range(100), count))
        lines = objects(run("schema compare e --file - --json", enum(new)))[0]["lines"]
        for mark, numbers in ("-", set(old) - set(new)), ("+", set(new) - set(old)):
            assert [int(line[1:].strip(' "S,')) for line in lines if line[0] == mark] == sorted(numbers)
    output = run("schema compare e --file -", enum(range(100, 3100)))
    assert "too many lines differ" in output and output.count("\n+ ") == 3000


def test_deletion_is_soft_first(run):
    def states():
        return [row["state"] for row in objects(run("schema list s --deleted --json"))]

    run("schema register s", AVRO)
    run("schema register s", WIDER)
    assert run("schema delete s --dry-run") == "subject s with 2 versions would be soft-deleted\n"
    run("schema delete s --version latest")
    assert "version 1 of s is not soft-deleted" in run("schema delete s --version latest --permanent", "", 1)
    assert "already" in run("schema delete s --version 2", status=1)
    assert states() == ["active", "deleted"]
    assert "version 2 of s, deleted" in run("schema show s --version 2 --deleted")
    run("schema delete s --version 2 --permanent")
    assert objects(run("schema delete s --json"))[0]["versions"] == [1]
    assert states() == ["deleted"]
    run("schema delete s --permanent")
    assert "not found" in run("schema delete s", status=1)


class LossyRelay(Relay):
    """Ends the connection in place of the response to the first deletion."""

    has_lost = False

    def respond(self, request, pass_on):
        response = pass_on(request)
        if b"DELETE" in request and not self.has_lost:
            self.has_lost = True
            raise ConnectionResetError
        return response


@pytest.fixture
def relay(system, monkeypatch):
    with LossyRelay() as relay:
        Site(system, None, relay.listener)
        monkeypatch.setenv("DMQ_BOOTSTRAP", relay.address)
        dmq(system, "schema register s", AVRO.encode())
        yield relay


def test_a_repeated_deletion_of_the_latest_version_deletes_one(system, relay):
    dmq(system, "schema register s", WIDER.encode())
    assert "version 2 of s soft-deleted" in dmq(system, "schema delete s --version latest")
    assert relay.has_lost and "version 1 of s" in dmq(system, "schema show s")


def test_decoding_resumes_when_the_registry_is_back(system, relay):
    def prints(text):
        write(system, framed(1))
        return text in output.read_text()

    write(system, framed(1))
    relay.ignored = {SCHEMA_REGISTRY}
    _, output = system.start("consume", system.dmq, "consume", "t", "--decode", "--timeout", "2s")
    eventually(lambda: "t/0@0 cannot be decoded" in output.read_text())
    relay.ignored = set()
    eventually(lambda: prints(LINE))


def test_settings_are_shown_set_and_reset(run):
    def config(words):
        (found,) = objects(run(f"schema config {words} --json"))
        return f"{found['level']} {found['policy']} {found['mode']}"

    run("schema register s", AVRO)
    assert config("--level FULL --dry-run") == "FULL STRICT READWRITE"
    assert run("schema config") == "the registry has level BACKWARD, policy STRICT, mode READWRITE\n"
    assert config("--level FULL") == config("s") == "FULL STRICT READWRITE"
    assert config("s --policy LENIENT --mode READONLY") == "FULL LENIENT READONLY"
    assert "READONLY" in run("schema register s --dry-run", WIDER, 1)
    assert config("s --level NONE --mode READWRITE") == "NONE LENIENT READWRITE"
    assert "add --force" in run("schema config s --mode IMPORT", status=1)
    assert config("s --mode IMPORT --force") == "NONE LENIENT IMPORT"
    assert config("s --reset --dry-run") == config("s --reset") == config("t --reset") == config("")


def test_the_topic_of_another_registry_is_taken_over_and_given_back(run, address):
    assert "no topic _schemas" in run("schema take-over", status=1)
    run("topic create _schemas -c cleanup.policy=compact -c unclean.leader.election.enable=true")
    other = Consumer({"bootstrap.servers": address, "group.id": "schema-registry"})
    other.subscribe(["_schemas"])
    eventually(lambda: other.poll(0.05) or other.assignment())
    assert "has 1 member" in run("schema take-over", status=1)
    other.close()
    assert "would be taken over" in run("schema take-over --dry-run")
    assert "dmq schema take-over" in run("schema register s", AVRO, 1)
    undoing = run("schema take-over").split("to undo this: dmq ")[1]
    run("schema register s", AVRO)
    assert "already" in run("schema take-over")
    assert re.search(r"unclean.leader.election.enable +false", run("config list --topic _schemas"))
    assert "only one partition" in run("topic alter _schemas --partitions 2", status=1)
    noop = 'produce _schemas --null --key {"keytype":"NOOP","magic":0}'
    assert "dmq's schema registry writes this topic" in run(noop, "\n", 1)
    assert "dmq.schema.registry.writer=external on it\n" in run("topic delete _schemas", status=1)
    run(undoing)
    run(noop, "\n")
    run("topic alter _schemas --partitions 2")
    assert "2 partitions" in run("schema take-over", status=1)
    assert objects(run("schema take-over --force --json"))[0]["changed"]


def order_class():
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", syntax="proto3")
    file.message_type.add(name="First")
    order = file.message_type.add(name="Order")
    order.field.add(name="id", number=1, type="TYPE_INT32", label="LABEL_OPTIONAL")
    order.field.add(name="note", number=2, type="TYPE_STRING", label="LABEL_OPTIONAL")
    descriptor = descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(descriptor.message_types_by_name["Order"])


@pytest.mark.parametrize("kind", SCHEMAS)
def test_confluents_serializers_and_the_commands_read_each_other(run, address, kind):
    registry = SchemaRegistryClient({"url": f"http://{address}"})
    # A client that has registered Protobuf caches it as text, which its deserializer cannot read.
    reader = SchemaRegistryClient({"url": f"http://{address}"})
    make = order_class() if kind == "PROTOBUF" else dict
    serializer, arguments, deserializer = {
        "AVRO": (AvroSerializer, (registry, AVRO), lambda: AvroDeserializer(reader)),
        "JSON": (JSONSerializer, (JSON, registry), lambda: JSONDeserializer(None, None, reader)),
        "PROTOBUF": (ProtobufSerializer, (make, registry), lambda: ProtobufDeserializer(make, {}, reader)),
    }[kind]
    parts = {"key": {"id": 7, "note": "k"}, "value": {"id": -1, "note": "é😀\n\u009b"}}
    run("topic create t")
    producer = Producer({"bootstrap.servers": address})
    for settings in {}, {"schema.id.serializer": header_schema_id_serializer}:
        serialize, headers = serializer(*arguments, conf=settings), []
        data = {
            part: serialize(make(**parts[part]), SerializationContext("t", part, headers)) for part in parts
        }
        producer.produce("t", headers=headers, **data)
    assert producer.flush(BROKER_SECONDS) == 0
    prefixed, headed = objects(run("consume t -e --decode --json"))
    assert prefixed == prefixed | parts and prefixed["valueSchemaId"] == 1
    assert headed == headed | parts and headed["keySchemaGuid"] in run("schema show t-key")
    text = run("consume t -n 1 --decode -f %k\\t%v\\n")
    assert "\u009b" not in text
    messages = "--message Order --key-message Order" if kind == "PROTOBUF" else ""
    produce = f"produce t -K \\t --schema t-value --key-schema t-key {messages}"
    error = run(produce, text + '\n{"id":"x","note":""}\n' + text, 1)
    assert "line 3 of" in error and "id" in error.split("t-value:")[1] and "1 record written" in error
    consumer = Consumer({"bootstrap.servers": address, "group.id": "g"})
    consumer.assign([TopicPartition("t", 0, 2)])
    record = consumer.poll(BROKER_SECONDS)
    consumer.close()
    for part, data in ("key", record.key()), ("value", record.value()):
        assert deserializer()(data, SerializationContext("t", part)) == make(**parts[part])


def test_all_modes_go_on_after_what_they_cannot_decode(system, run):
    run("schema register s", AVRO)
    run("schema register j", JSON)
    kept = [b"plain", (5).to_bytes(8), framed(9), framed(1, b"\2")]
    write(system, *kept, framed(1), framed(2, b'{\n"id": 1,\n"note": "a"}\n'))
    run("config set --group q share.auto.offset.reset=earliest")
    for mode in "-e", "-n 6", "-e --group g", "-n 6 --share q":
        output = run(f"consume t --decode {mode}", status=1)
        assert output.startswith(b"\n".join(kept).decode() + "\n" + LINE * 2)
        assert output.count("cannot be decoded") == 2 and "t/0@2" in output and "t/0@3" in output
    assert run("consume t --decode -e --group g") == ""
    assert run("consume t --decode -e -f %o") == "012345"
    assert run("consume t --decode -n 2 --json") == run("consume t -n 2 --json")
    assert "not found" in objects(run("consume t --decode -e --json", status=1))[2]["valueError"]


def test_produce_takes_versions_tombstones_and_files_and_names_refusals(system, run, address):
    run("schema register t-value", AVRO)
    run("schema register t-value", WIDER)
    run("schema register p", PROTOBUF)
    rule = {"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT"}
    post(address, "secret", schema=AVRO, ruleSet={"domainRules": [rule]})
    causes = {
        "x": "not found",
        "secret": "rules",
        "p --message No": "No",
        "t-value --message A": "only Protobuf",
    }
    for words, cause in causes.items():
        assert cause in run(f"produce t --schema {words}", LINE, 1)
    for words in "--message A", "--key-schema p", "--schema p --from-json":
        run(f"produce t {words}", status=2)
    run("topic create t --config confluent.value.schema.validation=true")
    assert "t-value" in run("produce t --schema p --message Order", LINE, 1)
    assert "schema" in run("produce t", LINE, 1)
    produce = "produce t --schema t-value --schema-version 1"
    for form in SAVED_FORMS:
        dmq(system, produce, form(LINE * 2))
    (system.folder / "one.json").write_text(LINE.replace(",", ",\n"), encoding="utf-16")
    run(f"{produce} --whole-file --file one.json")
    run(f"{produce} --null -K :", "k:\n")
    assert "use --whole-file" in run(f"{produce} --file one.json", status=1)
    assert 'key "k" is not JSON' in run(f"{produce} --key k --key-schema p", LINE, 1)
    assert "not UTF-8" in dmq(system, produce, b'{"id":1,"note":"\xe9"}', 1)
    values = [record["value"] for record in objects(run("consume t -e --json"))]
    assert values == [framed(1).decode()] * (2 * len(SAVED_FORMS) + 1) + [None]
