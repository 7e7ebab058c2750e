"""REST: writing by key, documents as values, searches in the order of time, and proxies."""

import random

import confluent_kafka
import pytest

from rest_client import TIMEOUT_SECONDS, Rest
from scripts.waiting import eventually

RECORDS = "storage/topics/t/records"


@pytest.fixture
def rest(system):
    broker = system.broker(
        {"dmq.http.allowed.hosts": "tools.example.org", "transaction.state.log.num.partitions": "1"}
    )
    yield Rest(broker.address)
    assert broker.stop() == 0


def test_keys_select_the_partitions_of_kafkas_partitioner(rest):
    rest.create_topic("t", 7, config={"max.message.bytes": 5000})
    keys = [f"key-é{'x' * number}" for number in range(30)]
    producer = confluent_kafka.Producer({"bootstrap.servers": rest.address, "partitioner": "murmur2"})
    for key in keys:
        producer.produce("t", "client", key)
    assert producer.flush(TIMEOUT_SECONDS) == 0
    wanted = {record["key"]: record["partition"] for record in rest.get(RECORDS)["records"]}

    placed = rest.post(RECORDS, {"records": [{"key": key, "value": "rest"} for key in keys]}, 201)["records"]
    assert [place["partition"] for place in placed] == [wanted[key] for key in keys]
    stored = {(r["partition"], r["offset"]): r["key"] for r in rest.get(f"{RECORDS}?value=rest")["records"]}
    assert [stored[place["partition"], place["offset"]] for place in placed] == keys
    keyless = rest.post(RECORDS, {"records": [{"value": "x"}] * 5}, 201)["records"]
    assert len({place["partition"] for place in keyless}) == 1

    large = {"key": max(keys, key=wanted.get), "value": "x" * 6000}
    assert "mayBeWritten" not in rest.post(RECORDS, large, 413)
    assert rest.post(RECORDS, {"records": [large, {"key": min(keys, key=wanted.get)}]}, 413)["mayBeWritten"]
    rest.post("storage/topics/unknown/records", {"key": "a"}, 404)


def test_documents_are_stored_as_written_and_the_limit_of_nesting_is_named(rest):
    rest.create_topic("t")
    document = '{"z": 1.10, "a": [123456789012345678901234567890, {"value": "\\u00e9"}]}'
    deep = "[" * 63 + "]" * 63
    rest.post(RECORDS, f'{{"records": [{{"key": [1], "value": {document} }}]}}'.encode(), 201)
    rest.post("storage/topics/t/partitions/0", f'{{"value": {deep}}}'.encode(), 201)
    rest.post(RECORDS, {"value": {"records": []}}, 201)
    found = [(record["key"], record["value"]) for record in rest.get(RECORDS)["records"]]
    assert found == [("[1]", document), (None, deep), (None, '{"records": []}')]
    for body in (f'{{"value": [{deep}]}}', "[" * 100_000):
        assert "limit of 64 levels" in rest.post(RECORDS, body.encode(), 400)["message"]
    assert "not JSON" in rest.post(RECORDS, b'{"value": {"a"}}', 400)["message"]


def search(rest, order, query=""):
    """The timestamps on all pages, and the number of records that were read."""
    times, count, cursor = [], 0, ""
    while True:
        page = rest.get(f"{RECORDS}?order={order}&limit=40&previewBytes=4{query}{cursor}")
        times += [record["timestamp"] for record in page["records"]]
        count += page["readCount"]
        if page["isAtEnd"]:
            return times, count
        offsets = ",".join(f"{place['partition']}:{place['nextOffset']}" for place in page["partitions"])
        cursor = f"&{'before' if order == 'newest' else 'from'}={offsets}"


def test_searches_merge_uneven_partitions_by_time(rest):
    # With many partitions a fetch is smaller than the large records.
    rest.create_topic("t", 16, config={"retention.ms": -1})
    chance = random.Random(1)
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": rest.address, "transactional.id": "x", "batch.num.messages": 3}
    )
    producer.init_transactions(TIMEOUT_SECONDS)
    times = []
    for start, commits in ((1, True), (101, False), (201, True)):
        producer.begin_transaction()
        for time in range(start, start + 100):
            partition = 3 if time < 20 else chance.choice([0, 0, 0, 0, 1, 2])
            value = "x" * (150_000 if time % 37 == 0 else 1)
            producer.produce("t", value, "rare" if time % 3 == 0 else "", partition, timestamp=time)
            times += [time] if commits else []
        producer.flush(TIMEOUT_SECONDS)
        (producer.commit_transaction if commits else producer.abort_transaction)(TIMEOUT_SECONDS)
    eventually(lambda: rest.get("transactions/x")["state"] == "CompleteCommit")
    for order, wanted in (("oldest", times), ("newest", times[::-1])):
        assert search(rest, order) == (wanted, 200)
        assert search(rest, order, "&key=rare") == ([time for time in wanted if time % 3 == 0], 200)
        assert search(rest, order, "&timestamp=90&until=210")[0] == [t for t in wanted if 90 <= t <= 210]


def test_changes_pass_a_proxy_that_rewrites_host_unless_their_page_is_foreign(rest):
    own, other = "https://tools.example.org", "https://other.example.org"
    console = {"X-Requested-With": "dmq-console"}
    for origin, headers, error in [
        (own, {"Sec-Fetch-Site": "same-origin"}, "bad_request"),
        (own, {"X-Forwarded-Host": "tools.example.org, inner"}, "bad_request"),
        (own, console, "bad_request"),
        (own, {}, "foreign"),
        (own, {"Sec-Fetch-Site": "same-site", **console}, "foreign"),
        ("null", console, "foreign"),
        ("http://localhost:1", {}, "foreign"),
        (other, {"X-Forwarded-Host": "tools.example.org"}, "foreign"),
        (other, {"Sec-Fetch-Site": "same-origin", "X-Forwarded-Host": "other.example.org"}, "foreign_host"),
        (own, {"Sec-Fetch-Site": "same-origin", "Host": "other.example.org"}, "foreign_host"),
    ]:
        answer = rest.send("POST", "metadata/topics", {}, {"Origin": origin, **headers})
        assert answer.json["error"] == error, (origin, headers)
    for number, (prefix, used) in enumerate([("/dmq/", "/dmq"), ("//a/b", "/a/b"), ("/\\a", ""), (own, "")]):
        headers = {"X-Forwarded-Prefix": prefix}
        answer = rest.send("POST", "metadata/topics", {"topicName": f"t{number}"}, headers)
        assert answer.headers["Location"] == f"{used}/api/v1/metadata/topics/t{number}"
        assert rest.send("GET", "openapi.json", None, headers).json["servers"] == [{"url": used or "/"}]
