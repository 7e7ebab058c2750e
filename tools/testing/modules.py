"""The targets of Package.swift, and which of them depend on which."""

import functools
import json
import os
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Target:
    folder: Path
    dependencies: tuple[str, ...]


Graph = Mapping[str, Target]


@functools.cache
def read_graph() -> Graph:
    """Raises CalledProcessError if the manifest is invalid."""
    # A running build holds the lock of the usual scratch folder.
    command = ["swift", "package", "--scratch-path", ".build/manifest", "dump-package"]
    environment = {name: value for name, value in os.environ.items() if name != "DMQ_TARGETS"}
    manifest = json.loads(subprocess.run(command, env=environment, stdout=subprocess.PIPE, check=True).stdout)
    return {
        target["name"]: Target(
            Path(target.get("path") or f"Tests/{target['name']}"),
            tuple(value[0] for dependency in target["dependencies"] for value in dependency.values()),
        )
        for target in manifest["targets"]
    }


def closure(graph: Graph, names: Iterable[str]) -> set[str]:
    """The named targets and all that they depend on."""
    found: set[str] = set()
    unvisited = list(names)
    while unvisited:
        if (name := unvisited.pop()) not in found:
            found.add(name)
            unvisited += graph[name].dependencies
    return found
