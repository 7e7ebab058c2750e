"""Records are produced, edited and resent by keyboard: console_produce.py HOST:PORT DMQ FOLDER [SCREENSHOTS].

Confluent's serializers write the originals, and its deserializers read what the console has written.
"""

import json
import struct
import subprocess
import sys
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.type.money_pb2 import Money

from browser import PATIENCE_SECONDS, Browser
from console import MARKUP, Person, ask
from console_pages import check_looks, visit
from console_steps import go, texts
from waiting import wait_for

LARGEST = 2**63 - 1


def record_type(name: str, **fields: object) -> dict[str, object]:
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


ITEMS = {"type": "array", "items": record_type("Item", count="int")}
ORDER = json.dumps(record_type("Order", id="long", note="string", items=ITEMS))
EVERYTHING = record_type(
    "shop.Everything",
    state={"type": "enum", "name": "State", "symbols": ["OPEN"]},
    either=["null", "State", "string"],
    next=["null", "Everything"],
    children={"type": "map", "values": "shop.Everything"},
    at={"type": "long", "logicalType": "timestamp-micros"},
    day={"type": "int", "logicalType": "date"},
    hour={"type": "int", "logicalType": "time-millis"},
    price={"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2},
    hash={"type": "fixed", "name": "Hash", "size": 2},
)
PROTO = """syntax = "proto3"; package shop;
import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
message Cart { enum State { OPEN = 0; } State state = 1; repeated Money prices = 2 [deprecated = true];
  oneof owner { string name = 3; int32 number = 4; } map<string, Cart> others = 5; Cart next = 6;
  google.protobuf.Timestamp at = 7; google.protobuf.Duration age = 8; }
message Money { string currency_code = 1; int64 units = 2; }"""
PERSON = {
    "properties": {
        "age": {"$ref": "#/definitions/age"},
        "friends": {"type": "array", "items": {"$ref": "#"}},
    },
    "definitions": {"age": {"type": ["null", "integer"], "minimum": 18}},
}


class Writer(Person):
    def __init__(self, browser: Browser, address: str, dmq: str, screenshots: Path | None) -> None:
        super().__init__(browser, address)
        self.program, self.screenshots = dmq, screenshots
        self.registry = SchemaRegistryClient({"url": f"http://{address}"})
        self.producer = Producer({"bootstrap.servers": address})
        self.consumer = Consumer({"bootstrap.servers": address, "group.id": "g", "fetch.wait.max.ms": 10})

    def dmq(self, line: str, given: bytes = b"") -> None:
        subprocess.run([self.program, *line.split(), "-b", self.address], input=given, check=True)

    def create(self, topic: str, schema: str = "", kind: str = "AVRO", partitions: int = 1) -> None:
        ask(self.address, "/api/v1/metadata/topics", {"topicName": topic, "numPartitions": partitions})
        if schema:
            self.registry.register_schema(f"{topic}-value", Schema(schema, kind))

    def write(self, topic: str, **record: Any) -> None:
        self.producer.produce(topic, **record)
        assert self.producer.flush(PATIENCE_SECONDS) == 0

    def read(self, topic: str, offset: int, partition: int = 0) -> Any:
        self.consumer.assign([TopicPartition(topic, partition, offset)])
        return self.consumer.poll(PATIENCE_SECONDS)

    def decode(self, record: Any, deserializer: Any = None) -> Any:
        context = SerializationContext(record.topic(), MessageField.VALUE, record.headers())
        return (deserializer or AvroDeserializer(self.registry))(record.value(), context)

    def control(self, label: str, script: str) -> Any:
        """Runs a script in which `it` is a control of the dialog."""
        found = f"""[...document.querySelectorAll('dialog :is(input, textarea, select)')]
            .find((one) => (one.ariaLabel ?? one.labels[0].firstChild.data) === {json.dumps(label)})"""
        self.browser.wait(f"{found} !== undefined")
        return self.browser.run(f"{{ const it = {found}; {script} }}")

    def enter(self, label: str, text: str) -> None:
        self.control(label, "it.focus(); it.select()")
        self.browser.type(text)

    def replace(self, old: str, new: str) -> None:
        self.enter("Value", self.control("Value", "it.value").replace(old, new))

    def choose(self, label: str, value: str) -> None:
        self.control(label, f"it.value = {json.dumps(value)}; it.dispatchEvent(new Event('change'))")

    def begin(self, topic: str, button: str = "Produce record", place: str = "") -> None:
        go(self, "queues", "Queues")
        go(self, f"topics/{topic}/records?{place}", button)
        self.press(button)

    def fault(self) -> Any:
        """Asks for a preview, and returns the text before the selection and within it."""
        self.press("Preview")
        self.browser.wait("document.activeElement.ariaInvalid === 'true'")
        return self.browser.run("""{ const { value, selectionStart, selectionEnd } = document.activeElement;
            [value.slice(0, selectionStart), value.slice(selectionStart, selectionEnd)] }""")

    def send(self, effect: str = "Appends one record", picture: str = "") -> None:
        self.press("Preview")
        self.sees("Produce this record?")
        assert effect in texts(self, "dialog")[-1], texts(self, "dialog")
        if picture:
            self.look(picture)
        self.press("Produce")
        self.browser.wait("document.querySelector('dialog') === null")

    def look(self, name: str) -> None:
        self.browser.look(375, "light")
        dialogs = "[...document.querySelectorAll('dialog')]"
        assert self.browser.run(f"{dialogs}.every((one) => one.scrollWidth <= one.clientWidth)"), name
        check_looks(self, name, self.screenshots)


def check_new_records(user: Writer) -> None:
    user.create("orders", ORDER)
    user.registry.register_schema("orders-key", Schema('"string"', "AVRO"))
    user.begin("orders")
    user.sees("Avro: orders-value, version 1")
    user.enter("Key", "k1")
    order = {"id": LARGEST, "note": MARKUP, "items": [{"count": 1}, {"count": "two"}]}
    user.enter("Value", json.dumps(order, indent=2))
    user.fault()
    assert user.control("Key", "it === document.activeElement")
    user.enter("Key", '"k1"')
    assert user.fault()[1] == '"two"'
    user.sees("Line 9: ")
    user.look("fault")
    user.enter("Value", '{\n"note": "山田" x}')
    assert user.fault() == ['{\n"note": "山田" ', ""]
    user.enter("Value", '{"id": 1, "note": "", "items": [{}]}')
    assert user.fault()[0].endswith("[{")
    user.enter("Value", json.dumps({**order, "id": "x", "items": [{"count": 1}] * 50}, indent=2))
    assert user.fault()[1] == '"x"'
    assert user.control("Value", "it.scrollTop") < 30
    order["items"] = [{"count": 2}]
    user.enter("Value", json.dumps(order))
    user.send(str(LARGEST), "preview")
    record = user.read("orders", 0)
    assert user.decode(record) == order
    assert AvroDeserializer(user.registry)(record.key(), SerializationContext("orders", "key")) == "k1"

    user.begin("orders")
    user.enter("Value", json.dumps(order))
    user.choose("Format of the value", "text")
    user.send("not encoded with the topic")
    record = user.read("orders", 1)
    assert (record.key(), json.loads(record.value())) == (None, order)
    # Such a record is repaired by choosing the schema.
    user.begin("orders", "Edit and resend", "partition=0&offset=1")
    user.choose("Format of the value", "topic")
    user.send()
    assert user.decode(user.read("orders", 2)) == order


def check_samples(user: Writer) -> None:
    samples = {}
    for kind, schema in (("AVRO", json.dumps(EVERYTHING)), ("JSON", json.dumps(PERSON)), ("PROTOBUF", PROTO)):
        user.create(kind, schema, kind)
        user.begin(kind)
        user.press("Insert sample value")
        samples[kind] = json.loads(user.control("Value", "it.value"))
        user.send()
    assert user.decode(user.read("AVRO", 0))["either"] == "OPEN"
    deserializer = JSONDeserializer(None, schema_registry_client=user.registry)
    assert user.decode(user.read("JSON", 0), deserializer) == {"age": 18, "friends": []}
    assert set(samples["PROTOBUF"]) == {"state", "prices", "name", "others", "at", "age"}
    user.begin("PROTOBUF")
    user.choose("Message of the value", "shop.Money")
    user.press("Insert sample value")
    user.replace("0", str(LARGEST))
    user.look("sample")
    user.send()
    user.begin("PROTOBUF", "Edit and resend", "partition=0&offset=1")
    user.replace("{", '{"currency_code": "NOK",')
    user.send()
    record = user.read("PROTOBUF", 2)
    assert user.decode(record, ProtobufDeserializer(Money)) == Money(currency_code="NOK", units=LARGEST)
    # Encoding the JSON again would lose this field, which the schema lacks.
    user.write("PROTOBUF", value=record.value() + b"\x18\x05")
    user.begin("PROTOBUF", "Edit and resend", "partition=0&offset=3")
    user.enter("Key", "k")
    user.send()
    assert user.decode(user.read("PROTOBUF", 4), ProtobufDeserializer(Money)).nanos == 5


def check_unedited_parts(user: Writer) -> None:
    user.create("odd", partitions=3)
    key, value = struct.pack(">q", LARGEST - 1), b'{"name": "J\\u00f8rgensen",\r\n "paid": false}'
    headers = [("a", b"\xff\0"), ("a", None), ("a", b""), ("b=\n", b"1\r2\r\n"), (MARKUP, b"\0\0\0\7")]
    user.write("odd", key=key, value=value, headers=headers, partition=2)
    user.begin("odd", "Edit and resend", "partition=2&offset=0")
    assert texts(user, "[data-label=Key]") == [f"{LARGEST - 1} Long, 0x{key.hex()}"]
    assert "Jørgensen" in texts(user, "[data-label=Value]")[0]
    user.replace("false", "true")
    user.look("resend")
    user.send("Jørgensen")
    record = user.read("odd", 1, 2)
    assert (record.key(), record.value(), record.headers()) == (
        key,
        value.replace(b"false", b"true"),
        headers,
    )

    user.begin("odd", "Edit and resend", "partition=2&offset=0")
    user.enter("Key", str(LARGEST + 1))
    assert user.fault()[1] == str(LARGEST + 1)
    user.enter("Key", "-2")
    user.choose("Format of the value", "none")
    user.enter("Value of header 1", "ca fe")
    user.press("Remove header 2")
    user.press("Add header")
    user.browser.type("new")
    user.choose("Partition", "1")
    user.send()
    record = user.read("odd", 0, 1)
    assert (record.key(), record.value()) == (struct.pack(">q", -2), None)
    assert record.headers() == [("a", b"\xca\xfe"), *headers[2:], ("new", b"")]
    user.press("2 : 0")
    user.sees("Edit and resend")
    user.look("record")


def check_schema_in_header(user: Writer) -> None:
    """The topic has no subject of its name."""
    user.create("events")
    headers: Any = []
    order = {"id": LARGEST, "note": "old", "items": []}
    serializer = AvroSerializer(
        user.registry, ORDER, conf={"schema.id.serializer": header_schema_id_serializer}
    )
    value = serializer(order, SerializationContext("other", MessageField.VALUE, headers))
    user.write("events", key=b"", value=value, headers=headers)
    user.begin("events", "Edit and resend", "partition=0&offset=0")
    user.replace("old", "new")
    user.send()
    record = user.read("events", 1)
    assert (record.key(), user.decode(record), record.headers()) == (b"", {**order, "note": "new"}, headers)
    user.begin("events")
    user.enter("Value", json.dumps(order))
    user.send()
    assert user.decode(user.read("events", 2)) == order


def check_long_that_fits_a_schema(user: Writer) -> None:
    user.create("longs")
    number = user.registry.register_schema("unrelated", Schema('"long"', "AVRO")) << 24 | 0x808001
    user.write("longs", key=struct.pack(">q", number))
    user.begin("longs")
    assert user.control("Format of the key", "it.value") == "long"
    user.sees(f"{number} Long")
    user.press("Cancel")


def check_dead_letter(user: Writer) -> None:
    user.dmq("queue create jobs")
    job = {"id": LARGEST, "note": "wrong", "items": []}
    value = AvroSerializer(user.registry, ORDER)(job, SerializationContext("jobs", MessageField.VALUE))
    user.write("jobs", key=b"\xff", value=value, headers=[("trace", b"\xfe")], partition=0)
    path = "/api/v1/queues/jobs"
    receive = f"http://{user.address}{path}/topics/jobs/receive?waitMs=200"
    (taken,) = wait_for("the job", lambda: json.load(urlopen(receive, b""))["records"])
    ask(user.address, f"{path}/acknowledge", {"reject": [taken["receipt"]]})
    letters = ask(user.address, path)["settings"]["errors.deadletterqueue.topic.name"]
    assert user.read(letters, 0)
    user.begin(letters, "Edit and send back", "partition=0&offset=0")
    user.control("Key", "it.value = ''")
    user.choose("Format of the value", "none")
    user.press("Remove header 1")
    user.press("Preview")
    user.sees("A job needs a key, a value or a header.")
    user.press("Cancel")
    user.begin(letters, "Edit and send back", "partition=0&offset=0")
    user.replace("wrong", "right")
    user.send("then counts as sent back", "letter")
    record = user.read("jobs", 1)
    assert (record.key(), record.headers()) == (b"\xff", [("trace", b"\xfe")])
    assert user.decode(record) == {**job, "note": "right"}
    user.begin(letters, "Edit and send back", "partition=0&offset=0")
    user.replace("wrong", "again")
    user.send("was sent back or discarded before", "settled-letter")
    assert user.decode(user.read("jobs", 2)) == {**job, "note": "again"}
    # A letter without a copy is not about a record that is younger than itself.
    origin = {"group": "jobs", "topic": "jobs", "partition": "0", "offset": "0"}
    headers = {f"__dlq.errors.{name}": text for name, text in origin.items()}
    user.write(letters, headers=headers, timestamp=user.read("jobs", 0).timestamp()[1] - 1, partition=0)
    user.begin(letters, "Edit and send back", "partition=0&offset=1")
    user.sees("cannot be sent again")
    user.press("Cancel")


def check_registry_failure(user: Writer) -> None:
    user.browser.call("Network.setBlockedURLs", urls=["*/subjects/orders-value/*"])
    user.begin("orders")
    user.sees("The schema of the value could not be looked up")
    user.press("Preview")
    user.sees("Choose a format.")
    user.press("Cancel")


def check_download(user: Writer, folder: Path) -> None:
    user.write("odd", value=user.read("orders", 0).value(), partition=0, timestamp=LARGEST - 1)
    user.write("odd", value=b"\xff" * 9000, partition=0)
    go(user, "topics/odd/records", "5 records")
    user.browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
    user.press("Download")
    file = folder / "odd.jsonl"
    user.dmq("produce copy --from-json", wait_for("the file", lambda: file.exists() and file.read_bytes()))
    for number in range(3):
        paths = [f"/api/v1/storage/topics/{topic}/partitions/{number}" for topic in ("odd", "copy")]
        assert ask(user.address, paths[0])["records"] == ask(user.address, paths[1])["records"]


def main(address: str, dmq: str, folder: str, screenshots: str = "") -> None:
    with Browser() as browser:
        user = Writer(browser, address, dmq, Path(screenshots) if screenshots else None)
        browser.look(1440, "light")
        visit(user, "topics", "Create topic")
        check_new_records(user)
        check_samples(user)
        check_unedited_parts(user)
        check_schema_in_header(user)
        check_long_that_fits_a_schema(user)
        check_dead_letter(user)
        check_registry_failure(user)
        check_download(user, Path(folder))
        user.consumer.close()
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(*sys.argv[1:])
