"""File systems that exist for one test."""

import contextlib
import os
import shutil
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


@contextlib.contextmanager
def second_disk(system: System, kind: str = "ext4") -> Iterator[Path]:
    if not shutil.which(f"mkfs.{kind}"):
        pytest.skip(f"mkfs.{kind} is not installed")
    image = system.new_path("image")
    image.touch()
    os.truncate(image, 1 << 30)
    assert system.run(f"mkfs.{kind}", "-q", image).status == 0
    with volume(system, "-o", "loop", image) as folder:
        yield folder


@contextlib.contextmanager
def frozen(system: System, folder: Path) -> Iterator[None]:
    """Blocks every write, allocation and store into a mapping. The shell thaws also if pytest is killed."""
    assert folder.stat().st_dev != system.folder.stat().st_dev
    command = ["sh", "-c", 'fsfreeze -f "$0" || exit; echo frozen; cat; fsfreeze -u "$0"', str(folder)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, start_new_session=True) as shell:
        assert shell.stdout and shell.stdout.readline()
        yield
