"""REST: records that are decoded by their schema IDs."""

import base64
import io
import json
import uuid

import fastavro
import pytest

from clusters import NODES, WITHOUT_BALANCER, Cluster
from harness import SECURED
from queue_commands import SMALL, Queue
from rest_client import Rest, basic, record_type, register
from scripts.waiting import eventually

PARTITION = "storage/topics/t/partitions/0"
SEARCH = "storage/topics/t/records"
ORDERS = ("", "&order=oldest", "&order=newest")
LARGEST = 2**63 - 1
ORDER = record_type("Order", id="long", note="string")


@pytest.fixture
def rest(system):
    broker = system.broker(SMALL)
    client = Rest(broker.address)
    client.create_topic("t")
    Queue(system, broker.address).dmq("config set --group q share.auto.offset.reset=latest")
    yield client
    assert broker.stop() == 0


def text(data):
    return base64.b64encode(data).decode()


def framed(schema_id, payload):
    return text(b"\0" + schema_id.to_bytes(4, "big") + payload)


def order(number, note=""):
    data = io.BytesIO()
    fastavro.schemaless_writer(data, ORDER, {"id": number, "note": note})
    return data.getvalue()


def write(rest, values, path=PARTITION):
    rest.post(path, {"records": [{"valueBase64": value} for value in values]}, 201)


def search(rest, query):
    """All records that a search finds, and the number of its requests."""
    records, place = [], ""
    for count in range(1, 50):
        page = rest.get(f"{SEARCH}?decode=true&{query}{place}")
        records += page["records"]
        if page["isAtEnd"]:
            return records, count
        offsets = ",".join(f"{one['partition']}:{one['nextOffset']}" for one in page["partitions"])
        place = f"&{'before' if 'newest' in query else 'from'}={offsets}"
    raise AssertionError("the search does not get ahead")


def test_reads_searches_and_queues_decode_on_request(rest):
    avro = register(rest, "t-value", ORDER)["id"]
    key = register(rest, "t-key", {"type": "integer"}, schemaType="JSON")["id"]
    register(rest, "base", 'syntax = "proto3"; message Item { int32 count = 1; }', schemaType="PROTOBUF")
    proto = 'syntax = "proto3"; import "b.proto"; message First {} message Second { Item item = 1; }'
    references = [{"name": "b.proto", "subject": "base", "version": 1}]
    guid = register(rest, "other", proto, schemaType="PROTOBUF", references=references)["guid"]
    header = {"key": "__value_schema_id", "valueBase64": text(b"\1" + uuid.UUID(guid).bytes + b"\2\2")}
    receive = "queues/q/topics/t/receive?decode=true&limit=10"
    rest.post(receive)
    records = [
        {"keyBase64": framed(key, b"7"), "valueBase64": framed(avro, order(LARGEST, "é"))},
        {"valueBase64": text(b"\x0a\2\x08\5"), "headers": [header]},
        {"keyBase64": framed(avro, order(42)), "valueBase64": framed(999, b"")},
        {"valueBase64": framed(avro, b"\xff")},
        {"key": "plain", "headers": [header]},
    ]
    rest.post(PARTITION, {"records": records}, 201)
    for found in (
        rest.get(f"{PARTITION}?decode=true")["records"],
        search(rest, "order=oldest")[0],
        rest.post(f"{receive}&waitMs=20s")["records"],
    ):
        assert found[0]["keyDecoded"] == {"schemaId": key, "json": "7"}
        assert json.loads(found[0]["valueDecoded"]["json"]) == {"id": LARGEST, "note": "é"}
        assert found[0]["valueBase64"] == records[0]["valueBase64"]
        assert found[1]["valueDecoded"] == {"schemaGuid": guid, "json": '{"item":{"count":5}}'}
        assert found[2]["valueDecoded"] == {"schemaId": 999, "error": "schema 999 is not registered"}
        assert set(found[3]["valueDecoded"]) == {"schemaId", "error"}
        assert "Decoded" not in str(found[4])
    assert "Decoded" not in str([rest.get(PARTITION), rest.get(SEARCH)])
    for query, offset in ((f"value={LARGEST}", 0), ("value=count%22:5", 1), ("key=42", 2)):
        assert rest.get(f"{SEARCH}?{query}")["records"] == []
        for ordered in ORDERS:
            assert [one["offset"] for one in search(rest, query + ordered)[0]] == [offset]
    (cut,), _ = search(rest, "value=note&previewBytes=20")
    assert (cut["isCut"], cut["valueSize"], len(cut["valueDecoded"]["json"])) == (True, 18, 20)


def test_data_that_only_look_like_ids_shorten_pages_and_hide_no_match(rest):
    wanted = framed(register(rest, "t-value", ORDER)["id"], order(4711))
    noise = [framed(1000 + number, b"") for number in range(150)]
    receive = "queues/q/topics/t/receive?decode=true&limit=151"
    rest.post(receive)
    write(rest, [*noise, wanted, *noise])
    page = rest.get(f"{PARTITION}?decode=true&limit=1000")
    assert 0 < len(page["records"]) == page["nextOffset"] <= 100
    for ordered in ORDERS:
        found, count = search(rest, f"value=4711&limit=1000{ordered}")
        assert [one["offset"] for one in found] == [150]
        assert count >= 4
    assert "lower limit" in rest.post(f"{receive}&waitMs=20s")["records"][150]["valueDecoded"]["error"]


def test_small_records_with_large_json_shorten_pages(rest):
    fields = {f"n{number:0500}": "int" for number in range(1000)}
    schema_id = register(rest, "t-value", record_type("Wide", **fields))["id"]
    write(rest, [framed(schema_id, bytes(1000))] * 100)
    page = rest.get(f"{PARTITION}?decode=true")
    assert 0 < len(page["records"]) == page["nextOffset"] < 35
    assert all("json" in record["valueDecoded"] for record in page["records"])


def test_a_merge_decodes_more_large_records_than_it_can_keep(rest):
    schema_id = register(rest, "t-value", ORDER)["id"]
    rest.post("metadata/topics/t/partitions", {"numPartitions": 26})
    for number in range(26):
        value = framed(schema_id, order(number, "x" * 700_000))
        write(rest, [value], f"storage/topics/t/partitions/{number}")
    newest = rest.get(f"{SEARCH}?decode=true&order=newest&limit=1")["records"][0]
    assert newest["valueDecoded"]["json"].startswith('{"id":25,')


def test_schemas_are_fetched_with_the_permissions_of_the_caller(system):
    address = system.broker(SECURED).address
    admin, bob = Rest(address, basic("admin")), Rest(address, basic("bob"))
    admin.create_topic("t")
    admin.allow("bob", "Read", "Topic", "t")
    write(admin, [framed(register(admin, "secret-value", ORDER)["id"], order(1))])
    query = f"{SEARCH}?decode=true&value=note"
    assert len(admin.get(query)["records"]) == 1
    denied = bob.get(query)
    assert denied["records"] == []
    assert "bob needs the permission" in denied["decodingProblem"]
    assert "permission" in bob.get(f"{PARTITION}?decode=true")["records"][0]["valueDecoded"]["error"]
    register(admin, "t-value", ORDER)
    assert len(bob.get(query)["records"]) == 1


@pytest.mark.release
def test_a_registry_without_a_leader_delays_a_search_only_once(system):
    cluster = Cluster(system, defaults=WITHOUT_BALANCER)
    rest = Rest(cluster.addresses[1])
    eventually(lambda: rest.get("history")["brokers"] == [1, 2, 3])
    rest.create_topic("t", 3, replicationFactor=1)
    register(rest, "t-value", ORDER)
    writer = rest.get("metadata/topics/_schemas")["partitions"][0]["leader"]
    kept = next(one for one in rest.get("metadata/topics/t")["partitions"] if one["leader"] != writer)
    rest = Rest(cluster.addresses[kept["leader"]])
    values = [framed(1000 + number, b"") for number in range(20)]
    write(rest, values, f"storage/topics/t/partitions/{kept['id']}")
    for node in set(NODES) - {kept["leader"]}:
        cluster.stop(node, kills=True)
    page = rest.get(f"{SEARCH}?decode=true&order=newest&partition={kept['id']}")
    assert (len(page["records"]), page["decodingProblem"]) == (20, "The schema registry does not respond.")


def test_pasted_schemas_are_answered_as_the_openapi_document_says(rest):
    source, value = {"schema": json.dumps(ORDER)}, '{"id":1,"note":""}'
    good, bad = rest.post("schemas/encode", {**source, "values": [value, "{}"]})["results"]
    assert (good, list(bad)) == ({"payload": text(order(1))}, ["error"])
    good, bad = rest.post("schemas/decode", {**source, "payloads": [text(order(1)), "?"]})["results"]
    assert (good, list(bad)) == ({"json": value}, ["error"])
    assert "is not a list" in rest.post("schemas/decode", source, 400)["message"]
