"""Prints the declarations that a program gets with `import DMQClient` or another library, with their paths.

    client_interface.py BUILT MODULE

The list has the module's own declarations, the types that it re-exports, and each type of this package that
one of those names: a program can switch over the payload of an error without importing its type.
"""

import functools
import json
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Declaration:
    # The mangled name.
    identifier: str
    path: tuple[str, ...]
    text: str
    # The mangled names of the types in `text`.
    named_types: frozenset[str]


def parse_symbol(symbol: dict[str, Any]) -> Declaration:
    parts = symbol["declarationFragments"]
    return Declaration(
        symbol["identifier"]["precise"],
        tuple(symbol["pathComponents"]),
        " ".join("".join(part["spelling"] for part in parts).split()),
        frozenset(part["preciseIdentifier"] for part in parts if "preciseIdentifier" in part),
    )


@functools.cache
def declarations_of(built: str, module: str) -> list[Declaration]:
    with tempfile.TemporaryDirectory(prefix="dmq-symbols.") as folder:
        if subprocess.run([ROOT / "tools/testing/client-symbols", folder, built, module]).returncode:
            sys.exit(f"tools/client-interface: cannot read the module {module} in {built}")
        graphs = [json.loads(file.read_bytes()) for file in Path(folder).glob("*.json")]
    return [parse_symbol(symbol) for graph in graphs for symbol in graph["symbols"]]


def module_of(identifier: str) -> str | None:
    """The module of this package that declares a mangled name, such as Base for `s:4Base6LoggerV`."""
    match = re.match(r"s:(\d+)(.+)", identifier)
    name = match[2][: int(match[1])] if match else None
    return name if name and any(ROOT.glob(f"Sources/*/{name}")) else None


def exports(library: str) -> set[tuple[str, tuple[str, ...]]]:
    """The module and the path of each re-exported type. The path is empty for a whole module."""
    sources = "\n".join(file.read_text("utf-8") for file in ROOT.glob(f"Sources/*/{library}/**/*.swift"))
    names = re.findall(r"^@_exported\s+(?:public )?import (?:[a-z]+ )?([\w.]+)", sources, re.MULTILINE)
    return {(module, tuple(path)) for module, *path in (name.split(".") for name in names)}


def list_interface(built: str, library: str) -> list[str]:
    pending = exports(library) | {(library, ())}
    lines = {f"import: {'.'.join((module, *path))}" for module, path in exports(library)}
    followed: set[str] = set()
    while pending:
        module, path = pending.pop()
        members = [one for one in declarations_of(built, module) if one.path[: len(path)] == path]
        lines |= {f"{'.'.join(one.path)}: {one.text}" for one in members}
        for name in {name for one in members for name in one.named_types} - followed:
            followed.add(name)
            if owner := module_of(name):
                pending |= {
                    (owner, one.path) for one in declarations_of(built, owner) if one.identifier == name
                }
    return sorted(lines)


def main() -> None:
    match sys.argv[1:]:
        case [built, library]:
            print("\n".join(list_interface(built, library)))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
