"""Runs the commands of pages of docs/guide as they are printed, and compares their output with the pages.

    guide/lab PROGRAMS FOLDER python guide_pages.py PAGE...

- A block marked `sh` runs in one shell on the workstation, or on each machine that its first line names, as
  in "# on node1 and node2". A command must succeed, unless its comment ends with "status 1".
- A block marked `text` directly after it shows lines that it must print. Numbers and spacing may differ, and
  "…" stands for any text.
- guide/PAGE.before.sh sets up what the page assumes, and guide/PAGE.after.sh checks its result.
  guide/PAGE.ANCHOR.sh runs before the section with that anchor.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from harness import PROGRAM_SECONDS, ROOT
from object_stores import KEY_ID, SECRET, MockStore

GUIDE = ROOT / "docs/guide"
# Ends a loop that waits in vain, early enough for the output to reach the report.
_SECONDS = PROGRAM_SECONDS - 60
_REPEATED_CHARACTERS = 2500
_HOOKS = ROOT / "SystemTests/guide"
_BLOCK = re.compile(r"^```sh\n(.*?)^```\n(?:\s*^```text\n(.*?)^```$)?", re.DOTALL | re.MULTILINE)


@dataclass(frozen=True)
class Block:
    page: str
    commands: str
    shown_output: str = ""

    def script(self) -> str:
        commands = re.sub(
            r"(?m)^(.*\S) +# .*status 1$", r"if \1; then false; else test $? = 1; fi", self.commands
        )
        if not commands.startswith("# on node"):
            return commands
        remote = shlex.quote(f"set -e -o pipefail\n{commands}")
        return "".join(
            f"ssh {name} {remote}\n" for name in re.findall(r"node\d", commands.partition("\n")[0])
        )

    def missing_lines(self, output: str) -> list[str]:
        printed = [" ".join(line.split()) for line in output.splitlines()]
        return [
            line
            for line in self.shown_output.splitlines()
            if line.strip() and not any(map(_pattern(line).fullmatch, printed))
        ]


def _pattern(line: str) -> re.Pattern[str]:
    parts = re.split(r"( ?… ?|\d+(?:[.,]\d+)*)", " ".join(line.split()))
    return re.compile(
        "".join(
            re.escape(part) if place % 2 == 0 else ".*" if "…" in part else r"\d+(?:[.,]\d+)*"
            for place, part in enumerate(parts)
        )
    )


def sections(page: str) -> dict[str, str]:
    """The texts by their anchors."""
    texts = (GUIDE / f"{page}.md").read_text().split("\n## ")
    return {text.partition("\n")[0].lower().replace(" ", "-"): text for text in texts}


def _blocks(page: str) -> list[Block]:
    blocks = _hook(page, "before")
    for anchor, text in sections(page).items():
        blocks += _hook(page, anchor) + [Block(page, *found) for found in _BLOCK.findall(text)]
    return blocks + _hook(page, "after")


def _hook(page: str, moment: str) -> list[Block]:
    file = _HOOKS / f"{page}.{moment}.sh"
    return [Block(page, file.read_text())] if file.exists() else []


def run(pages: list[str]) -> list[str]:
    """Returns the faults."""
    if shutil.which("ssh") != "/run/lab/bin/ssh":
        return ["the pages change and delete files of their machines, so run this only through guide/lab"]
    blocks = [block for page in pages for block in _blocks(page)]
    outputs = [Path.home().parent / f"block-{number}.txt" for number in range(len(blocks))]
    script = "".join(
        f"{{\n{block.script()}}} >>{shlex.quote(str(output))} 2>&1\n"
        for block, output in zip(blocks, outputs, strict=True)
    )
    with MockStore() as store:
        bucket = {"AWS_ENDPOINT_URL": store.url, "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
        shell = ["timeout", "--foreground", str(_SECONDS), "bash", "-e", "-o", "pipefail", "-c", script]
        status = subprocess.run(
            shell, env=os.environ | bucket | {"CHECKOUT": str(ROOT)}, check=False
        ).returncode
        store.shutdown()
    begun = [
        (block, file.read_text(errors="replace"))
        for block, file in zip(blocks, outputs, strict=True)
        if file.exists()
    ]
    for block, output in begun:
        print(f"== {block.page}\n{block.commands}--\n{output}")
    # A report keeps only the end of all this, so a fault repeats the output that it is about.
    faults = [
        f"{block.page}: not printed: {' | '.join(missing)}\nin:\n{output[-_REPEATED_CHARACTERS:]}"
        for block, output in begun
        if (missing := block.missing_lines(output))
    ]
    return faults + [f"{begun[-1][0].page if begun else 'bash'}: a command ended with status {status}"] * (
        status != 0
    )


if __name__ == "__main__":
    sys.exit("\n".join(run(sys.argv[1:])) or None)
