"""Starts a benchmark in Python: run.py NAME [OPTIONS]. `tools/bench` builds the programs and calls this."""

import importlib
import signal
import sys

from common import ROOT, BenchmarkError

# The benchmarks start nodes and stores with the fixtures and scripts of the system tests.
_FIXTURES = ["SystemTests", "SystemTests/fixtures", "SystemTests/scripts"]
_MODULES = {"report": "benchmark_report.command", "versions": "benchmark_report.versions"}


def main(name: str, *arguments: str) -> None:
    sys.path += [str(ROOT / folder) for folder in _FIXTURES]
    # Without a handler, nodes, volumes and files would stay.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    try:
        importlib.import_module(_MODULES.get(name, f"scenarios.{name}")).main(arguments)
    except BenchmarkError as error:
        print(f"tools/bench {name}: {error}", file=sys.stderr)
        sys.exit(error.status)


if __name__ == "__main__":
    main(*sys.argv[1:])
