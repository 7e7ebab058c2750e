"""Fails unless every generated table was measured with this version of dmq, or with a later one."""

import argparse
import re
from collections.abc import Sequence

from benchmark_report.pages import PAGE, README, read_blocks
from common import ROOT, BenchmarkError


def _numbers(version: str) -> list[int]:
    """A candidate such as 1.2.3-rc.1 counts as its release."""
    return [int(number) for number in version.partition("-")[0].split(".")]


def outdated_blocks(page: str, version: str) -> list[str]:
    faults = []
    for name, text in read_blocks(page).items():
        oldest = min(re.findall(r"\bdmq (\d+\.\d+\.\d+)", text), key=_numbers, default=None)
        if name != "machine" and (oldest is None or _numbers(oldest) < _numbers(version)):
            faults.append(f"{name} is of dmq {oldest}" if oldest else f"{name} names no version")
    return faults


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("tools/bench versions", description=__doc__)
    parser.add_argument("version", nargs="?", help="[that of the sources]")
    source = ROOT / "Sources/Support/Base/Release.swift"
    version = parser.parse_args(arguments).version or re.findall(r'version = "(.*)"', source.read_text())[0]
    if not re.fullmatch(r"\d+\.\d+\.\d+(-.+)?", version):
        parser.error(f"{version} is no version such as 1.2.3")
    faults = [
        f"\n  {page}: {fault}"
        for page in (PAGE, README)
        for fault in outdated_blocks((ROOT / page).read_text(encoding="utf-8"), version)
    ]
    if faults:
        raise BenchmarkError(f"measure {version} with tools/bench report --kafka FOLDER:{''.join(faults)}")
