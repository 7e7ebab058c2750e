"""A client of the REST interface that compares every response with the node's OpenAPI document."""

import base64
import http.client
import json
import urllib.request
from collections.abc import Mapping
from typing import Any

from scripts.rest import Answer, Document

# Only ends what hangs.
TIMEOUT_SECONDS = 120


def basic(user: str, password: str = "secret") -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class Rest:
    """Paths are relative to /api/v1/. Each request has a connection of its own, and so its own login."""

    def __init__(self, address: str, headers: Mapping[str, str] | None = None) -> None:
        self.address = address
        self.headers = dict(headers or {})
        self.document: Document | None = None
        self.document = Document(self.get("openapi.json"))

    def send(
        self, method: str, path: str, body: object = None, headers: Mapping[str, str] | None = None
    ) -> Answer:
        """A body of bytes is sent as it is, any other as JSON."""
        is_raw = isinstance(body, bytes)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        connection = http.client.HTTPConnection(self.address, timeout=TIMEOUT_SECONDS)
        try:
            connection.request(method, f"/api/v1/{path}", data, {**self.headers, **(headers or {})})
            response = connection.getresponse()
            answer = Answer(response, response.read())
        finally:
            connection.close()
        if self.document:
            self.document.compare(method, f"/api/v1/{path}", answer, None if is_raw else body)
        return answer

    def call(self, method: str, path: str, body: object = None, status: int = 200) -> Any:
        answer = self.send(method, path, body)
        assert answer.status == status, f"{method} {path}: {answer.status} {answer.body!r}"
        return answer.json

    def get(self, path: str, status: int = 200) -> Any:
        return self.call("GET", path, status=status)

    def post(self, path: str, body: object = None, status: int = 200) -> Any:
        return self.call("POST", path, body, status)

    def create_topic(self, name: str, partitions: int = 1, **fields: object) -> Any:
        return self.post("metadata/topics", {"topicName": name, "numPartitions": partitions, **fields}, 201)

    def allow(self, user: str, operation: str, kind: str, name: str) -> Any:
        entry = {
            "principal": f"User:{user}",
            "operation": operation,
            "resourceType": kind,
            "resourceName": name,
        }
        return self.post("acls", entry, 201)


def record_type(name: str, **fields: object) -> dict[str, object]:
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def register(rest: Rest, subject: str, schema: object, **fields: object) -> Any:
    body = json.dumps({"schema": schema if isinstance(schema, str) else json.dumps(schema), **fields})
    address = f"http://{rest.address}/subjects/{subject}/versions"
    request = urllib.request.Request(address, body.encode(), rest.headers)
    with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:
        return json.load(response)
