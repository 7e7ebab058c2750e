"""Markdown: numbers, tables, and the generated blocks of a page."""

import re
from collections.abc import Callable, Iterable, Sequence

from .measurements import ReportError, Spread

_BEGIN = "<!-- tools/bench report: "
_BLOCK = re.compile(rf"({_BEGIN}([\w-]+) -->\n)(?:(?!{_BEGIN}).)*?(<!-- end -->)", re.DOTALL)


def number(value: float | None) -> str:
    """Three significant digits and at most two decimals; runs differ by more."""
    if value is None:
        return ""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.{0 if rounded >= 100 else 1 if rounded >= 10 else 2}f}"


def cell(values: Spread | None) -> str:
    """The median, and the range if the runs differ."""
    if values is None:
        return ""
    lowest, highest = number(values.lowest), number(values.highest)
    return number(values.median) + ("" if lowest == highest else f" ({lowest}..{highest})")


def table(header: Sequence[str], rows: Iterable[Sequence[str]], text_columns: int = 1) -> str:
    """The columns after the first `text_columns` have numbers, and are aligned to the right."""
    rule = ["---"] * text_columns + ["---:"] * (len(header) - text_columns)
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, rule, *rows])


def fill_blocks(page: str, content: Callable[[str], str | None]) -> str:
    """Replaces what is between `<!-- tools/bench report: NAME -->` and `<!-- end -->` by `content(NAME)`.

    A block stays as it is if that is None.
    """
    if len(_BLOCK.findall(page)) != page.count(_BEGIN):
        raise ReportError("a generated block lacks its <!-- end -->")

    def filled(block: re.Match[str]) -> str:
        text = content(block[2])
        return block[0] if text is None else f"{block[1]}\n{text}\n\n{block[3]}"

    return _BLOCK.sub(filled, page)
