"""Markdown: numbers, tables, and the generated blocks of a page."""

import re
from collections.abc import Callable, Iterable, Sequence

from .measurements import ReportError

_BEGIN = "<!-- tools/bench report: "
_BLOCK = re.compile(rf"({_BEGIN}([\w-]+) -->\n)(?:(?!{_BEGIN}).)*?(<!-- end -->)", re.DOTALL)


def number(value: float | None) -> str:
    """Three significant digits and at most two decimals; runs differ by more."""
    if value is None:
        return ""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.{0 if rounded >= 100 else 1 if rounded >= 10 else 2}f}"


def table(header: Sequence[str], rows: Iterable[Sequence[str]], text_columns: int = 1) -> str:
    """The columns after the first `text_columns` have numbers, and are aligned to the right."""
    rule = ["---"] * text_columns + ["---:"] * (len(header) - text_columns)
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, rule, *rows])


def fill_blocks(page: str, content: Callable[[str], str]) -> str:
    """Replaces what is between `<!-- tools/bench report: NAME -->` and `<!-- end -->` by `content(NAME)`."""
    if len(_BLOCK.findall(page)) != page.count(_BEGIN):
        raise ReportError("a generated block lacks its <!-- end -->")
    return _BLOCK.sub(lambda block: f"{block[1]}\n{content(block[2])}\n\n{block[3]}", page)
