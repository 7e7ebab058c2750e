"""The suites of Swift tests: how each is run, and what it needs."""

import re
from dataclasses import dataclass
from enum import Enum
from pathlib import Path


class Load(Enum):
    """How a suite spends its time, which decides how it is scheduled."""

    # Runs at idle priority, one process for each core.
    COMPUTES = "Swift tests that compute"
    # Like COMPUTES, but single tests are long, so each gets a process of its own.
    SIMULATES = "simulations"
    # Waits for threads, sockets or programs, with time-outs. Runs at normal priority.
    WAITS = "Swift tests that wait"


@dataclass(frozen=True)
class Suite:
    name: str
    load: Load = Load.COMPUTES
    # Whether it links the C libraries of tools/install.
    uses_libraries: bool = True
    # Whether it runs other implementations from tools/python-environment.
    uses_python: bool = False
    # Whether the thread sanitizer has work. Under it simulations would take hours, and fuzzers would pass
    # their limit of memory.
    has_threads: bool = True


TIDY = Suite("TidyTests", uses_libraries=False)

# Suites that differ from the defaults of Suite, those with the longest tests first.
_SPECIAL = [
    Suite("ClusterTests", Load.SIMULATES, has_threads=False),
    Suite("SimulationTests", Load.SIMULATES, has_threads=False),
    Suite("RaftConsensusTests", Load.SIMULATES, uses_libraries=False, has_threads=False),
    Suite("RaftControllerTests"),
    Suite("CommandTests", Load.WAITS),
    Suite("DMQClientTests", Load.WAITS, uses_python=True),
    Suite("DMQLogTests", Load.WAITS),
    Suite("BrokerTests", Load.WAITS),
    Suite("ClusterToolsTests", Load.WAITS),
    Suite("SystemIOTests", Load.WAITS),
    Suite("TransportTests", Load.WAITS),
    Suite("KafkaProtocolTests", uses_python=True),
    Suite("RecordFormatTests", uses_python=True),
    Suite("BaseTests", uses_libraries=False),
    Suite("FuzzTests", has_threads=False),
    Suite("ProtobufFormatTests", uses_libraries=False, has_threads=False),
    Suite("SchemasTests", has_threads=False),
    Suite("AvroFormatTests", uses_libraries=False, has_threads=False),
    TIDY,
]


def all_suites() -> list[Suite]:
    """One suite for each folder Tests/*Tests, so that a new one cannot be forgotten."""
    folders = {folder.name for folder in Path("Tests").glob("*Tests") if any(folder.rglob("*.swift"))}
    usual = sorted(folders - {suite.name for suite in _SPECIAL})
    return _SPECIAL + [Suite(name) for name in usual]


def suites_matching(pattern: str) -> list[Suite]:
    """The suites to build. The pattern's first word names a suite, or begins the name of a type or test."""
    word = re.search(r"\w+", pattern)
    if word is None:
        return []
    suites = all_suites()
    # An alternative to the first word may match anywhere.
    if "|" in re.sub(r"\([^()]*\)", "", pattern[word.end() :]):
        return suites
    named = [suite for suite in suites if suite.name in (word[0], word[0] + "Tests")]
    declaration = re.compile(rf"\b(?:struct|class|enum|func) {word[0]}")
    return named or [
        suite
        for suite in suites
        if any(
            declaration.search(source.read_text(encoding="utf-8"))
            for source in Path("Tests", suite.name).rglob("*.swift")
        )
    ]
