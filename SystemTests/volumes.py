"""File systems that exist for one test."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness import System


@contextlib.contextmanager
def volume(system: System, *arguments: str | Path) -> Iterator[Path]:
    """A path on a new file system. It is mounted in a namespace that ends with the block."""
    folder = system.new_path("volume")
    folder.mkdir()
    script = 'mount "$@" && echo mounted && exec cat'
    user = ["--map-root-user"] if os.geteuid() else []
    command: list[str | Path] = ["unshare", *user, "--mount", "sh", "-c", script, "sh", *arguments, folder]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout or not holder.stdout.readline():
            pytest.skip("mounting this file system in a namespace is not permitted")
        yield folder.parents[-1] / f"proc/{holder.pid}/root" / folder.relative_to("/")


def tmpfs(system: System, mebibytes: int) -> contextlib.AbstractContextManager[Path]:
    """A `volume` of this size, which a test can fill."""
    return volume(system, "-t", "tmpfs", "-o", f"size={mebibytes}m", "none")
