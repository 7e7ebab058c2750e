"""The options that benchmarks share, and the types of their values."""

import argparse
import math
from collections.abc import Collection
from pathlib import Path


def program(text: str) -> Path:
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a program")
    return Path(text).absolute()


def folder(text: str) -> Path:
    if not Path(text).is_dir():
        raise argparse.ArgumentTypeError(f"{text} is not a folder")
    return Path(text).absolute()


def count(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError("must be a whole number above 0")
    return int(text)


def positive(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise argparse.ArgumentTypeError("must be above 0")
    return float(text)


def _setting(text: str) -> tuple[str, str]:
    key, sign, value = text.partition("=")
    if not sign:
        raise argparse.ArgumentTypeError("must be KEY=VALUE")
    return key, value


def new_parser(
    name: str, description: str | None, parts: Collection[str] = (), rounds: int = 0, has_nodes: bool = True
) -> argparse.ArgumentParser:
    """With `parts` it has --only, and with `rounds` --repeat."""
    parser = argparse.ArgumentParser(
        f"tools/bench {name}", description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--program", type=program, required=True, help="dmq, with dmq-bench beside it")
    add("--directory", type=folder, default="/var/tmp", help="on the disk to measure [%(default)s]")
    if parts:
        add("--only", nargs="+", action="extend", choices=parts, metavar="PART", help="of: %(choices)s")
    if rounds:
        add("--repeat", type=count, default=rounds, help="rounds [%(default)s]")
    if has_nodes:
        add("--set", type=_setting, action="append", default=[], metavar="KEY=VALUE", help="of every node")
    if rounds and has_nodes:
        add("--json", action="store_true", help="print one line with all rounds for each load")
    return parser
