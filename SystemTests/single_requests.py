"""Requests in any version to one node, written as dictionaries and encoded by kio."""

import dataclasses
import importlib
import io
from typing import Any, get_args, get_type_hints

from kio.serial import entity_reader, entity_writer

from scripts.frames import request


def _message(api: str, version: int, side: str) -> Any:
    module = importlib.import_module(f"kio.schema.{api}.v{version}.{side}")
    return getattr(module, f"{api}_{side}".title().replace("_", ""))


def _build(kind: Any, value: Any) -> Any:
    if isinstance(value, list):
        return tuple(_build(kind, element) for element in value)
    if not isinstance(value, dict):
        return value
    if not dataclasses.is_dataclass(kind):
        return _build(get_args(kind)[0], value)
    structure: Any = kind
    types = get_type_hints(structure)
    return structure(**{name: _build(types[name], field) for name, field in value.items()})


def ask(address: str, api: str, version: int, **fields: Any) -> Any:
    """The API and its fields have kio's names."""
    kind = _message(api, version, "request")
    header_tags = b"\0" if kind.__flexible__ else b""
    body = io.BytesIO()
    entity_writer(kind)(body, _build(kind, fields))
    answer = request(address, kind.__api_key__, version, header_tags + body.getvalue())
    return entity_reader(_message(api, version, "response"))(answer, len(header_tags))[0]
