"""Schemas that converters write, and common slips in hand-written ones."""

import json
import urllib.error

import pytest

from rest_client import Rest, record_type, register


def test_a_protobuf_package_with_a_hyphen_is_registered_and_decoded(system):
    rest = Rest(system.broker().address)
    schema = 'syntax = "proto3"; package shop-db.public.orders; message Value { int32 id = 1; }'
    assert register(rest, "t-value", schema, schemaType="PROTOBUF")["id"] == 1
    rest.create_topic("t")
    rest.post("storage/topics/t/records", {"records": [{"valueHex": "0000000001000807"}]}, 201)
    [found] = rest.get("storage/topics/t/records?decode=true")["records"]
    assert json.loads(found["valueDecoded"]["json"]) == {"id": 7}


def test_a_new_field_needs_a_default_of_its_type(system):
    rest = Rest(system.broker().address)
    first = record_type("Order", id="long")
    register(rest, "t-value", first)

    def add(kind, default):
        field = {"name": "note", "type": kind, "default": default}
        return register(rest, "t-value", {**first, "fields": [*first["fields"], field]})

    for kind, default in [("string", None), ("int", []), ({"type": "array", "items": "int"}, ["a"])]:
        with pytest.raises(urllib.error.HTTPError) as refusal:
            add(kind, default)
        assert json.load(refusal.value)["error_code"] == 42201
    assert add(["null", "string"], None)["id"] == 2
