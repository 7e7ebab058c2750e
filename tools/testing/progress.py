"""Says which module is compiling, and how many remain.

SwiftPM names a module only when it is finished, and its total grows during the build. So this looks at the
running compilers.
"""

import contextlib
import os
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import modules

_POLL_SECONDS = 0.5


class Progress:
    def __init__(self, graph: modules.Graph, names: set[str]) -> None:
        self._graph = graph
        self._remaining = {name for name in names if any(graph[name].folder.rglob("*.swift"))}

    def announce(self, module: str) -> str | None:
        """The line for a module that is compiling, unless it has had one."""
        name = next((name for name in self._remaining if name.replace("-", "_") == module), None)
        if name is None:
            return None
        # Its dependencies are finished. Others may be up to date too, which only SwiftPM knows.
        self._remaining -= modules.closure(self._graph, [name])
        count = len(self._remaining)
        return f"compiling {name}, " + (f"then at most {count} more" if count else "the last module")


@contextlib.contextmanager
def shown(
    say: Callable[[str], None], scratch: Path, targets: Sequence[str], *, with_tests: bool, only_tests: bool
) -> Iterator[None]:
    has_ended = threading.Event()

    def plan() -> Progress:
        graph = modules.read_graph()
        names = modules.closure(graph, targets)
        tests = {name for name in names if name.endswith("Tests")}
        return Progress(graph, tests if only_tests else names if with_tests else names - tests)

    def watch() -> None:
        progress: Progress | None = None
        while not has_ended.wait(_POLL_SECONDS):
            for module in _compiling_modules(scratch.resolve()):
                progress = progress or plan()
                if line := progress.announce(module):
                    say(line)

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


def _compiling_modules(scratch: Path) -> Iterator[str]:
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, ValueError, IndexError):
            words = os.fsdecode(Path("/proc", process, "cmdline").read_bytes()).split("\0")
            output = Path(words[words.index("-emit-module-path") + 1])
            if output.is_relative_to(scratch):
                yield output.stem
