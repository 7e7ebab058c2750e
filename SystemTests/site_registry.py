"""The schema registry of a `Site`."""

import contextlib
import http.client
import json
from typing import Any, Protocol


class Site(Protocol):
    address: str


def call(site: Site, path: str, body: object = None) -> Any:
    with contextlib.closing(http.client.HTTPConnection(site.address)) as connection:
        method, data = ("POST", json.dumps(body)) if body else ("GET", None)
        connection.request(method, path, data, {"Content-Type": "application/json"})
        return json.load(connection.getresponse())


def register(site: Site, name: str, doc: str = "") -> Any:
    """Returns the ID of an Avro record with this name, or the message of a refusal."""
    schema = json.dumps({"type": "record", "name": name, "doc": doc, "fields": []})
    answer = call(site, f"/subjects/{name}-value/versions", {"schema": schema})
    return answer.get("id") or answer["message"]


def schemas(site: Site) -> dict[int, str] | None:
    """Returns the names of the records by their IDs, or None while the registry is not available."""
    answer = call(site, "/schemas")
    if not isinstance(answer, list):
        return None
    return {one["id"]: json.loads(one["schema"])["name"] for one in answer}
