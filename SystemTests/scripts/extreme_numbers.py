"""Sends extreme values for every number that the OpenAPI document names.

    extreme_numbers.py numbers --address HOST:PORT

The topic has records with extreme timestamps, and the group extreme offsets. Any status is acceptable; the
server must answer.
"""

import http.client
import json
import socket
import struct
import urllib.parse

import rest
from waiting import wait_for

NAME = "numbers"
# A response takes as long as this parameter says, so its default and its maximum are left out.
INTERVAL = "intervalMs"
LONGS = [-(2**63), 2**63 - 1]
EXTREMES = [0, -1, -(2**31), 2**31 - 1, *LONGS, 2**64]


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def ask(client, key, version, body):
    """Sends a Kafka request: REST refuses the values that these store."""
    request = struct.pack(">hhi", key, version, 1) + text(NAME) + body
    with socket.create_connection(client.address, rest.PATIENCE_SECONDS) as peer:
        peer.sendall(struct.pack(">i", len(request)) + request)
        stream = peer.makefile("rb")
        return stream.read(struct.unpack(">i", stream.read(4))[0])


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def produce(client, partition, timestamp):
    record = bytes([12, 0, 0, 0, 1, 1, 0])
    checked = struct.pack(">hiqqqhii", 0, 0, timestamp, timestamp, -1, -1, -1, 1) + record
    batch = struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
    topics = struct.pack(">i", 1) + text(NAME) + struct.pack(">iii", 1, partition, len(batch)) + batch
    answer = ask(client, 0, 3, struct.pack(">hhi", -1, -1, 10000) + topics)
    return answer[-22:-20] == b"\0\0"


def commit(client, partition, offset):
    group = text(NAME) + struct.pack(">i", -1) + text("") + struct.pack(">q", -1)
    topics = struct.pack(">i", 1) + text(NAME) + struct.pack(">iiq", 1, partition, offset) + text("")
    ask(client, 10, 0, text(NAME))
    return ask(client, 8, 2, group + topics)[-2:] == b"\0\0"


def prepare(client):
    config = {"message.timestamp.after.max.ms": str(LONGS[1])}
    client.post(rest.TOPICS, {"topicName": NAME, "numPartitions": 5, "config": config})

    def store(partition, timestamp, offset):
        wait_for(
            f"the acceptance of timestamp {timestamp} and offset {offset}",
            lambda: produce(client, partition, timestamp) and commit(client, partition, offset),
        )

    places = [(LONGS[0], 0), (LONGS[1], 0), (0, LONGS[0]), (0, LONGS[0]), (0, LONGS[1])]
    for partition, (timestamp, offset) in enumerate(places):
        store(partition, timestamp, offset)


class Values:
    """Values of schemas: an ordinary one, and all that have one extreme number."""

    def __init__(self, client):
        self.schemas = client.document.content["components"]["schemas"]
        session = client.post("/api/v1/coordination/sessions", {"timeoutMs": 60000})
        # Without a host, so that no changed port is dialled.
        self.known = {"sessionId": session["sessionId"], "host": "", "partition": 0}

    def choices(self, schema):
        if "$ref" in schema:
            return self.choices(self.schemas[schema["$ref"].split("/")[-1]])
        return (
            [one for choice in schema["anyOf"] for one in self.choices(choice)]
            if "anyOf" in schema
            else [schema]
        )

    def ordinary(self, name, schema):
        """One value, or one for each case of the enumerations in it."""
        schema = self.choices(schema)[0]
        if name in self.known:
            return [self.known[name]]
        if "enum" in schema:
            return schema["enum"]
        if schema.get("type") == "array":
            return [[value] for value in self.ordinary(name, schema["items"])]
        if schema.get("type") == "object":
            values = [{}]
            for key in schema.get("required", []):
                inner = self.ordinary(key, schema["properties"][key])
                values = [{**value, key: one} for value in values for one in inner]
            return values
        return [1 if schema.get("type") == "integer" else NAME]

    def extreme(self, name, whole):
        for schema in self.choices(whole):
            if name == INTERVAL:
                yield from EXTREMES
            elif schema.get("type") == "integer":
                yield from EXTREMES + [schema[bound] for bound in ("minimum", "maximum") if bound in schema]
            elif schema.get("type") == "array":
                yield from ([value] for value in self.extreme(name, schema["items"]))
            for key, inner in schema.get("properties", {}).items():
                for value in self.extreme(key, inner):
                    yield from ({**base, key: value} for base in self.ordinary(name, schema))


def requests(values, template, operation):
    """Paths with their queries, and bodies."""
    parameters = {one["name"]: one for one in operation.get("parameters", [])}
    given = {
        name: values.ordinary(name, one["schema"])[0]
        for name, one in parameters.items()
        if one.get("required") or name == INTERVAL
    }
    schema = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema")
    body = values.ordinary("", schema)[0] if schema else None

    def path(arguments):
        query = {name: value for name, value in arguments.items() if parameters[name]["in"] == "query"}
        return template.format(**arguments) + ("?" + urllib.parse.urlencode(query) if query else "")

    yield path(given), body
    for name, parameter in parameters.items():
        extremes = list(values.extreme(name, parameter["schema"]))
        if parameter["in"] == "query" and not extremes:
            # Cursors are text that consists of numbers.
            extremes = [
                f"{left}{mark}{right}" for mark in ":-" for left in (0, LONGS[1]) for right in (0, *LONGS)
            ]
        for value in extremes:
            yield path({**given, name: value}), body
    for value in values.extreme("", schema or {}):
        yield path(given), value


@rest.check
def live(client):
    client.get("/health/live")


@rest.check
def numbers(client):
    prepare(client)
    values = Values(client)
    paths = client.document.content["paths"]
    # Reads come before and after the writes, and deletions last.
    for method in ("get", "post", "put", "get", "delete"):
        for template in (template for template in paths if method in paths[template]):
            for path, body in requests(values, template, paths[template][method]):
                try:
                    client.connection.request(
                        method.upper(), path, None if body is None else json.dumps(body)
                    )
                    client.connection.getresponse().read()
                except (OSError, http.client.HTTPException) as error:
                    raise AssertionError(f"no answer to {method.upper()} {path} {body}") from error


if __name__ == "__main__":
    rest.main()
