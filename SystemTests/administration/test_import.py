"""dmq produce --from-json writes what dmq consume --json has printed."""

import json

import pytest
from confluent_kafka import Producer

from commands import SAVED_FORMS, dmq
from harness import BROKER_SECONDS


@pytest.fixture(autouse=True)
def address(system, monkeypatch):
    address = system.broker({"num.partitions": "3"}).address
    monkeypatch.setenv("DMQ_BOOTSTRAP", address)
    return address


def records(system, topic):
    lines = dmq(system, f"consume {topic} --exit --json").splitlines()
    found = [{**json.loads(line), "topic": None} for line in lines]
    return sorted(found, key=lambda record: (record["partition"], record["offset"]))


def test_the_round_trip_loses_nothing(system, address):
    contents = [None, b"", bytes(range(256)), '\ufeffe\u0301\u2028\u0085\r\n\0"\\😀'.encode(), b"null"]
    dmq(system, "topic create a -c retention.ms=-1")
    producer = Producer({"bootstrap.servers": address})
    for number, key in enumerate(contents):
        for value in contents:
            headers = [("h", one) for one in contents[:number]]
            producer.produce("a", value, key, partition=number % 3, timestamp=99 - number, headers=headers)
    assert producer.flush(BROKER_SECONDS) == 0
    odd = b'{"partition":2,"timestamp":-1,"valueBase64":"/w==","headers":[{"keyHex":"Fe","value":null}]}'
    dmq(system, "produce a --from-json", odd)
    dmq(system, "produce b --from-json", dmq(system, "consume a --exit --json").encode())
    copied = records(system, "b")
    assert len(copied) == 26 and copied == records(system, "a")
    last = copied[-1]
    assert (last["timestamp"], last["valueHex"], last["headers"][0]["keyHex"]) == (-1, "ff", "fe")


def test_files_are_read_as_editors_save_them(system):
    for form in SAVED_FORMS:
        dmq(system, "produce a --from-json -p 0", form('{"value":"é"}\n{"value":"😀"}\n'))
    assert [record["value"] for record in records(system, "a")] == ["é", "😀"] * len(SAVED_FORMS)


def test_a_bad_line_is_named_with_what_was_written_before_it(system):
    reasons = {
        b'{"value":"cut': "not valid JSON",
        b'{"value":"\xe9"}': "not UTF-8",
        b"[]": "must be a JSON object",
        b'{"key":"k"}': "has no value",
        b'{"valu":"v"}': "did you mean value?",
        b'{"value":1}': "must be a string",
        b'{"valueHex":"abc"}': "hexadecimal",
        b'{"value":"","valueHex":""}': "both",
        b'{"value":"","headers":[{}]}': "no key",
        b'{"value":"","timestamp":1.5}': "whole number",
        b'{"value":"","partition":4294967296}': "partition cannot be",
    }
    for line, reason in reasons.items():
        (system.folder / "in").write_bytes(b'{"value":"before"}\r\n\r\n' + line + b'\n{"value":"after"}\n')
        output = dmq(system, "produce a --from-json --file in", status=1)
        assert "line 3 of in: " in output and reason in output and "1 record written before it" in output
    assert [record["value"] for record in records(system, "a")] == ["before"] * len(reasons)
    (system.folder / "in").write_text('{"value":"","partition":3}')
    assert "--repartition" in dmq(system, "produce a --from-json --file in", status=1)
    dmq(system, "produce a --from-json --file in --repartition")
    dmq(system, "produce a --from-json --key k", status=2)


def test_a_record_that_the_broker_refuses_is_named(system):
    dmq(system, "topic create a -c cleanup.policy=compact")
    lines = b'{"partition":0,"key":"k","value":""}\n{"partition":1,"value":""}\n'
    output = dmq(system, "produce a --from-json", lines, status=1)
    assert "line 2 of the standard input" in output and "1 record written" in output


def test_an_endless_line_ends_at_the_limit(system):
    output = dmq(system, "produce a --from-json --file /dev/zero", status=1)
    assert "line 1 of /dev/zero: it is longer than 64" in output
