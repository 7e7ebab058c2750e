"""Generated Avro schemas, records and changes get the same verdicts from dmq as from avro and fastavro.

DMQ_AVRO_SEEDS sets the number of schemas in each test.
"""

import base64
import collections
import http.client
import io
import json
import os
import re

import avro.errors
import avro.io
import avro.schema
import fastavro
import pytest
from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType

from scripts.avro_cases import Case

SEEDS = range(int(os.environ.get("DMQ_AVRO_SEEDS", 100)))

# What the specification forbids and fastavro does not check.
UNCHECKED = re.compile("a boolean must be|more than (32|64) bits|has no (branch|symbol) -|a block states")


class Registry:
    def __init__(self, address):
        self.connection = http.client.HTTPConnection(address, timeout=30)

    def call(self, method, path, body=None):
        self.connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        answer = json.load(response)
        assert response.status == 200, (answer, body)
        return answer

    def convert(self, verb, schema, **items):
        body = {"schemaType": "AVRO", "schema": json.dumps(schema), **items}
        return self.call("POST", f"/api/v1/schemas/{verb}", body)["results"]

    def decode(self, schema, payloads):
        return self.convert("decode", schema, payloads=[base64.b64encode(data).decode() for data in payloads])

    def encode(self, schema, texts):
        results = self.convert("encode", schema, values=texts)
        return [result.get("error") or base64.b64decode(result["payload"]) for result in results]

    def register(self, subject, schema):
        """Returns the schema as it is stored."""
        self.call("POST", f"/subjects/{subject}/versions", {"schema": json.dumps(schema)})
        return json.loads(self.call("GET", f"/subjects/{subject}/versions/1")["schema"])

    def can_read(self, subject, schema):
        path = f"/compatibility/subjects/{subject}/versions/1"
        return self.call("POST", path, {"schema": json.dumps(schema)})["is_compatible"]


@pytest.fixture
def registry(system):
    broker = system.broker({})
    yield Registry(broker.address)
    assert broker.stop() == 0


def written(schema, datum):
    stream = io.BytesIO()
    fastavro.schemaless_writer(stream, schema, datum)
    return stream.getvalue()


def read(schema, payload):
    """What fastavro reads, as text so that NaN equals itself; None if it refuses or leaves bytes."""
    stream = io.BytesIO(payload)
    try:
        datum = fastavro.schemaless_reader(stream, schema)
    except (EOFError, IndexError, ValueError, OverflowError):
        return None
    return None if stream.read() else repr(datum)


def parsed(schema):
    return avro.schema.parse(json.dumps(schema))


def test_records_of_fastavro_are_shown_with_their_values_and_encoded_to_the_same_bytes(registry):
    for seed in SEEDS:
        case = Case(seed)
        values = [case.value(case.schema) for _ in range(10)]
        payloads = [written(case.schema, value.datum) for value in values]
        texts = [result["json"] for result in registry.decode(case.schema, payloads)]
        assert [json.loads(text) for text in texts] == [value.shown for value in values], seed
        assert registry.encode(case.schema, texts) == payloads, seed


def test_avro_reads_encoded_records_with_the_stored_schema_and_finds_the_defaults(registry):
    for seed in SEEDS:
        case = Case(4 * seed + 1, has_logical_types=False)
        stored = parsed(registry.register(f"s{seed}", case.schema))
        assert stored.to_json() == parsed(case.schema).to_json(), seed
        datum, shown = case.value(case.schema)
        for field in case.schema["fields"]:
            if "default" in field:
                del datum[field["name"]], shown[field["name"]]
        [payload] = registry.encode(case.schema, [json.dumps(shown)])
        found = avro.io.DatumReader(stored).read(avro.io.BinaryDecoder(io.BytesIO(payload)))
        assert repr(found) == read(case.schema, written(case.schema, datum)), seed


def test_damaged_payloads_are_refused_or_read_as_by_fastavro(registry):
    outcomes = collections.Counter()
    for seed in SEEDS:
        case = Case(seed, has_logical_types=False)
        payloads = [case.damaged(written(case.schema, case.value(case.schema).datum)) for _ in range(20)]
        texts, expected = [], []
        for payload, result in zip(payloads, registry.decode(case.schema, payloads), strict=True):
            if "json" in result:
                # Python keeps the last value of a repeated key, as fastavro does.
                texts.append(json.dumps(json.loads(result["json"])))
                expected.append(read(case.schema, payload))
                outcomes["read"] += 1
            elif UNCHECKED.search(result["error"]) or "exceeds the limit" in result["error"]:
                # fastavro is not asked: it could go on to read billions of nulls.
                outcomes["not compared"] += 1
            else:
                assert read(case.schema, payload) is None, (seed, payload, result)
                outcomes["refused"] += 1
        assert None not in expected, seed
        encoded = registry.encode(case.schema, texts)
        assert [read(case.schema, payload) for payload in encoded] == expected, seed
    print(outcomes)
    assert min(outcomes["read"], outcomes["refused"]) > outcomes["not compared"]


def test_changes_are_compatible_if_avro_says_so(registry):
    outcomes = collections.Counter()
    for seed in SEEDS:
        case = Case(seed, has_logical_types=False)
        versions = [(case.schema, parsed(case.schema))]
        while len(versions) < 4:
            try:
                versions.append((schema := case.changed(), parsed(schema)))
            except avro.errors.SchemaParseException:
                continue
        for number, (written_schema, writer) in enumerate(versions[:2]):
            subject = f"s{seed}-{number}"
            registry.register(subject, written_schema)
            for schema, reader in versions:
                if reader is not writer:
                    verdict = ReaderWriterCompatibilityChecker().get_compatibility(reader, writer)
                    expected = verdict.compatibility is SchemaCompatibilityType.compatible
                    assert registry.can_read(subject, schema) == expected, (seed, schema, written_schema)
                    outcomes[expected] += 1
    print(outcomes)
    assert min(outcomes[True], outcomes[False]) > len(SEEDS)
