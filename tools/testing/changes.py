"""Finds the tests that changed files can affect. In doubt a test is selected.

A test is affected by the modules that it links or runs, and by the files and folders that its sources name.
"""

import os
import re
import subprocess
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import modules
from build import PROGRAMS
from suites import TIDY, Suite, all_suites

SYSTEM_TESTS = Path("SystemTests")
# These decide how everything is built, installed or checked.
_AFFECT_ALL = re.compile(
    r"Package\.swift|pyproject\.toml|(.*/)?\.swift-format"
    r"|tools/(install|python-environment|system-tests|test|testing/(?!test_).*|client[-_].*)"
)


@dataclass(frozen=True)
class Selection:
    suites: Sequence[Suite]
    # Arguments for pytest.
    system_tests: Sequence[Path]
    # Arguments for the formatter.
    swift_sources: Sequence[Path]

    def describe(self) -> str:
        names = [*(suite.name for suite in self.suites), *map(str, self.system_tests)]
        return ", ".join(["the checks", *names])


def everything() -> Selection:
    sources = ["Package.swift", "Sources", "Tests", "Examples/Sources", "Examples/Tests"]
    suites = [suite for suite in all_suites() if suite is not TIDY]
    return Selection(suites, [SYSTEM_TESTS], [Path(source) for source in sources])


def changed_files(base: str) -> list[Path]:
    """The files that differ from the last commit that HEAD shares with the base, new ones too.

    An empty base means the upstream branch, or HEAD if there is none. Raises CalledProcessError.
    """

    def git(*words: str) -> str:
        return os.fsdecode(subprocess.run(["git", *words], capture_output=True, check=True).stdout)

    try:
        commit = git("merge-base", "HEAD", base or "@{upstream}").strip()
    except subprocess.CalledProcessError:
        if base:
            raise
        commit = "HEAD"
    # A renamed file also affects the users of its old place.
    names = git("diff", "--name-only", "--no-renames", "-z", commit, "--")
    names += git("ls-files", "--others", "--exclude-standard", "-z")
    return [Path(name) for name in names.split("\0") if name]


def affects_all(files: Sequence[Path]) -> bool:
    return any(_AFFECT_ALL.fullmatch(str(file)) for file in files)


def select(files: Sequence[Path], graph: modules.Graph) -> Selection:
    targets = {
        name for name, target in graph.items() if any(file.is_relative_to(target.folder) for file in files)
    }
    scripts = _affected_scripts(files)
    # Swift tests run scripts too.
    mentions = _mentions_of([*files, *scripts])
    suites = [
        suite
        for suite in everything().suites
        if targets & modules.closure(graph, [suite.name])
        or _has_any(mentions, graph[suite.name].folder.rglob("*.swift"))
    ]
    system_tests = sorted(file for file in scripts if file.name.startswith("test_") and file.exists())
    if targets & modules.closure(graph, PROGRAMS) or SYSTEM_TESTS / "conftest.py" in scripts:
        system_tests = [SYSTEM_TESTS]
    return Selection(
        suites, system_tests, [file for file in files if file.suffix == ".swift" and file.exists()]
    )


def _affected_scripts(files: Sequence[Path]) -> set[Path]:
    """The Python files of SystemTests that have changed, name a changed file, or use such a Python file."""
    texts = {script: _read(script) for script in SYSTEM_TESTS.rglob("*.py")}
    found = {file for file in files if file.is_relative_to(SYSTEM_TESTS) and file.suffix == ".py"}
    mentions = _mentions_of(set(files) - found)
    # This test examines all Python files without naming them.
    examiners = {SYSTEM_TESTS / "project/test_workflows.py"} if found else set()
    found |= {script for script in texts if _has_any(mentions, [script])}
    added = set(found)
    while added:
        stems = "|".join(re.escape(script.stem) for script in added)
        use = re.compile(
            rf"""^ *(import|from scripts) .*\b({stems})\b|^ *from \S*\b({stems}) |["/]({stems})\.py""", re.M
        )
        added = {script for script, text in texts.items() if script not in found and use.search(text)}
        found |= added
    return found | examiners


def _mentions_of(files: Iterable[Path]) -> set[str]:
    """The names of the files, and the ends of paths in quotes that stop at one of their folders."""
    mentions: set[str] = set()
    for file in files:
        # The name of a script in tools is an ordinary word.
        mentions.add(file.name if file.suffix else "/".join(file.parts[-2:]))
        for folder in file.parents[:-1]:
            name = "/".join(folder.parts[-2:])
            # A wildcard or an interpolation may follow.
            mentions |= {start + name + end for start in '"/' for end in ('"', '/"', "/*", "/{", "/\\")}
    return mentions


def _has_any(mentions: set[str], sources: Iterable[Path]) -> bool:
    return any(mention in text for text in map(_read, sources) for mention in mentions)


def _read(file: Path) -> str:
    return file.read_text(encoding="utf-8", errors="replace")
