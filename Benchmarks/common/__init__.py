"""What the benchmarks in Python share: options, nodes, rounds and tables."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class BenchmarkError(Exception):
    """A benchmark has failed; the text says why."""

    status = 1


class MissingRequirement(BenchmarkError):
    """This machine cannot run the benchmark. The exit status is that of the script `namespaces`."""

    status = 77
