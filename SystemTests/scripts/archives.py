"""The archives of stored data in Released, which are tar files compressed with zstd."""

import tarfile
from pathlib import Path

import zstandard  # type: ignore[import-not-found]


def pack(directory: Path | str, archive: Path | str, name: str = "data") -> None:
    """`name` is the directory's name in the archive."""
    compressor = zstandard.ZstdCompressor(level=19)
    with zstandard.open(archive, "wb", cctx=compressor) as file, tarfile.open(fileobj=file, mode="w|") as tar:
        tar.add(directory, name)


def unpack(archive: Path | str, directory: Path | str) -> None:
    with zstandard.open(archive, "rb") as file, tarfile.open(fileobj=file, mode="r|") as tar:
        tar.extractall(directory)
