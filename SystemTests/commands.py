"""Runs dmq as a person does: with an input, with variables, and with files from any editor."""

import os
import subprocess
from collections.abc import Callable

from harness import BROKER_SECONDS, System

SAVED_FORMS: list[Callable[[str], bytes]] = [
    lambda text: text.rstrip().encode(),
    lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    lambda text: text.encode("utf-16-le"),
    lambda text: text.encode("utf-16-be"),
    lambda text: text.replace("\n", "\r").encode(),
    lambda text: ("\n" + text.replace("\n", " \n\n\t\n")).encode(),
]


def dmq(system: System, line: str, data: bytes = b"", status: int = 0, **variables: str) -> str:
    """Returns the standard output, followed by the standard error."""
    done = subprocess.run(
        [str(system.dmq), *line.split()],
        input=data,
        capture_output=True,
        cwd=system.folder,
        env={**os.environ, **variables},
        timeout=BROKER_SECONDS,
        check=False,
    )
    output = (done.stdout + done.stderr).decode()
    assert done.returncode == status, f"dmq {line}: {output}"
    return output
