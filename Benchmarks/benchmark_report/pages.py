"""The generated blocks of the benchmark page and the README."""

import re
from collections.abc import Mapping
from pathlib import Path

from common import BenchmarkError

PAGE = Path("docs/reference/benchmarks.md")
README = Path("README.md")
CHART = Path("docs/images/latency-beside-kafka.svg")

_BEGIN = "<!-- tools/bench report: "
_BLOCK = re.compile(rf"({_BEGIN}([\w-]+) -->\n)((?:(?!{_BEGIN}).)*?)(<!-- end -->)", re.DOTALL)


def read_blocks(page: str) -> dict[str, str]:
    """The text between each `<!-- tools/bench report: NAME -->` and its `<!-- end -->`, by the name."""
    blocks = {name: text.strip() for _, name, text, _ in _BLOCK.findall(page)}
    if len(blocks) != page.count(_BEGIN):
        raise BenchmarkError("a generated block lacks its <!-- end -->, or is there twice")
    return blocks


def fill_blocks(page: str, contents: Mapping[str, str]) -> str:
    """The other blocks stay as they are."""
    if unknown := contents.keys() - read_blocks(page).keys():
        raise BenchmarkError(f"the page has no block {', '.join(sorted(unknown))}")

    def filled(block: re.Match[str]) -> str:
        return f"{block[1]}\n{contents[block[2]]}\n\n{block[4]}" if block[2] in contents else block[0]

    return _BLOCK.sub(filled, page)


def with_machine(page: str, machine: str) -> str:
    """Names this machine at the top. Until it is measured again, each table then names the one before."""
    blocks = read_blocks(page)
    before = blocks.pop("machine").removeprefix("Machine: ")
    notes = {
        name: f"{text}\n\nMeasured on {before}"
        for name, text in blocks.items()
        if text and before not in ("", f"{machine}.") and "Measured on " not in text
    }
    return fill_blocks(page, notes | {"machine": f"Machine: {machine}."})


def with_table(page: str, name: str, table: str, machine: str) -> str:
    """A table from another machine than that at the top names its own."""
    note = "" if machine in read_blocks(page)["machine"] else f"\n\nMeasured on {machine}."
    return fill_blocks(page, {name: table + note})
