"""Lists and compares the declarations that a program gets with `import DMQClient` or another library.

    client_interface.py list BUILT MODULE              prints each declaration of a build with its path
    client_interface.py compare CURRENT RELEASED...    fails if a list breaks programs of a release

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

ROOT = Path(__file__).resolve().parent.parent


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
        if subprocess.run([ROOT / "tools/client-symbols", folder, built, module]).returncode:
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


def paths_with(keyword: str, lines: set[str]) -> set[str]:
    """The paths of the declarations of one kind, whatever their attributes are."""
    pattern = re.compile(rf"(\S+): (?:@\S+ |indirect )*{keyword} ")
    return {match[1] for line in lines if (match := pattern.match(line))}


def breaking_changes(released: set[str], current: set[str]) -> list[str]:
    enums = paths_with("enum", released)
    added = paths_with("case", current) - paths_with("case", released)
    return [f"changed or missing: {line}" for line in sorted(released - current)] + [
        f"a new case breaks exhaustive switches: {path}"
        for path in sorted(added)
        if path.rpartition(".")[0] in enums
    ]


def read_list(path: str) -> set[str]:
    return set(Path(path).read_text("utf-8").splitlines()) - {""} or sys.exit(f"{path} is empty")


def main() -> None:
    match sys.argv[1:]:
        case ["list", built, library]:
            print("\n".join(list_interface(built, library)))
        case ["compare", current, *releases] if releases:
            lines = read_list(current)
            faults = [
                f"{path}: {one}" for path in releases for one in breaking_changes(read_list(path), lines)
            ]
            sys.exit("\n".join(faults) or None)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
