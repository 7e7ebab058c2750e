"""REST: records that are encoded with registered schemas, and edited records and dead letters."""

import pytest

from harness import SECURED
from queue_commands import Queue
from record_sites import AVRO, Record, Site
from rest_client import Rest, basic, register
from scripts.waiting import eventually

RECORDS = "storage/topics/avro/records"
SECOND = {"subject": "proto-value", "version": 1, "message": "Second"}


@pytest.fixture
def site(system):
    site = Site(system)
    site.register_all()
    site.rest.create_topic("avro")
    return site


def edited(record, text):
    return {name: record[name] for name in record.keys() - {"value", "valueBase64"}} | {"valueJson": text}


def test_json_is_encoded_with_the_schema_of_the_topic_or_a_named_one(site):
    site.register("avro-key", '"long"')
    records = [
        {"keyJson": 1, "valueJson": '{"number": 2}'},
        {"value": {"item": {"number": 5}}, "valueSchema": SECOND},
        {"valueJson": {"number": 3}, "valueSchema": {"id": site.schemas["json-value"]["id"]}},
        {"value": {"number": 4}},
    ]
    planned = site.rest.post(f"{RECORDS}/preview", {"records": records})["records"]
    assert [one["partition"] for one in planned] == [0, None, None, None] and site.read("avro") == []
    site.rest.post(RECORDS, {"records": records + planned}, 201)
    assert [(one.key, one.value) for one in site.read("avro")] == 2 * [
        (site.prefix("avro-key") + b"\2", site.prefix("avro-value") + b"\4"),
        (None, site.prefix("proto-value") + b"\2\2\x0a\2\x08\5"),
        (None, site.prefix("json-value") + b'{"number":3}'),
        (None, b'{"number": 4}'),
    ]


def test_a_refusal_names_the_field_and_nothing_is_written(site):
    wrong = {"number": "x"}
    refusals = [
        ({"valueJson": wrong}, 400, {"error": "schema_mismatch", "part": "value", "pointer": "/number"}),
        ({"keyJson": {"item": wrong}, "keySchema": SECOND}, 400, {"part": "key", "pointer": "/item/number"}),
        ({"valueJson": wrong, "valueSchema": {"subject": "json-value"}}, 400, {"pointer": "/number"}),
        ({"valueJson": '{\n"a" 1}'}, 400, {"pointer": "", "line": 2, "column": 5}),
        ({"valueJson": None}, 400, {"error": "bad_request"}),
        ({"valueSchema": {}}, 400, {"error": "bad_request"}),
        ({"keyJson": 1}, 404, {"error": "unknown_schema", "part": "key"}),
        ({"valueJson": {}, "valueSchema": SECOND | {"message": "Third"}}, 400, {"error": "bad_request"}),
        ({"valueJson": {}, "valueSchema": SECOND | {"id": 1}}, 400, {"error": "bad_request"}),
        ({"value": '{"number":1}', "valueSchema": {}}, 400, {"error": "bad_request"}),
    ]
    for record, status, fields in refusals:
        answer = site.rest.post(RECORDS, {"records": [{"value": "first"}, record]}, status)
        assert answer == answer | fields | {"record": 1}
    site.rest.post("storage/topics/avro/partitions/0", {"value": "", "partition": 7}, 400)
    assert site.read("avro") == []


def test_an_edit_keeps_the_schema_the_message_and_the_place_of_the_id(site):
    def records(payload):
        named = [site.prefix("proto-value", is_guid=is_guid) + b"\2\2" for is_guid in (False, True)]
        prefixed = [Record(0, 1, b"k", one + payload, []) for one in named]
        return prefixed + [Record(0, 1, None, payload, [(b"__value_schema_id", one)]) for one in named]

    site.write("avro", records(b""))
    for record in site.objects("avro"):
        site.rest.post(RECORDS, edited(record, '{"item":{"number":5}}'), 201)
    assert site.read("avro")[4:] == records(b"\x0a\2\x08\5")


def test_schemas_are_used_with_the_permissions_of_the_caller(system):
    address = system.broker(SECURED).address
    admin, bob = Rest(address, basic("admin")), Rest(address, basic("bob"))
    admin.create_topic("avro")
    admin.allow("bob", "Write", "Topic", "avro")
    secret = register(admin, "secret-value", '"long"')
    for schema in {"subject": "secret-value"}, {"id": secret["id"]}, {"guid": secret["guid"]}:
        assert "bob needs" in bob.post(RECORDS, {"valueJson": 1, "valueSchema": schema}, 403)["message"]
    register(admin, "avro-value", AVRO)
    bob.post(RECORDS, {"valueJson": {"number": 1}}, 201)


def test_an_edited_dead_letter_returns_to_its_partition_without_the_headers_of_the_queue(system, site):
    prefix, resend = "errors.deadletterqueue", "queues/workers/resend"
    site.register("jobs-value", AVRO)
    site.rest.create_topic("dlq.jobs", config={f"{prefix}.group.enable": True})
    queue = Queue(system, site.address)
    queue.create(f"{prefix}.topic.name=dlq.jobs {prefix}.copy.record.enable=true", partitions=2)
    job = Record(1, 1, (4711).to_bytes(8), b"broken", [(b"trace", b"7")])
    site.write("jobs", [job])
    queue.acknowledge(reject=queue.receive())
    (letter,) = eventually(lambda: site.objects("dlq.jobs"))
    assert " 4711 " in site.run("queue dead-letters workers")

    for name, value in ("topic", "avro"), ("group", "others"), ("offset", ""):
        forged = [*letter["headers"], {"key": f"__dlq.errors.{name}", "value": value}]
        site.rest.post(resend, letter | {"headers": forged}, 400)
    assert site.rest.post(resend, edited(letter, "{}"), 400)["pointer"] == "/number"
    assert site.rest.post(f"{resend}?preview=true", letter)["offset"] is None
    assert site.rest.post(resend, edited(letter, '{"number":1}'))["offset"] == 1
    _, again = site.read("jobs")
    assert again._replace(timestamp=1) == job._replace(value=site.prefix("jobs-value") + b"\2")
