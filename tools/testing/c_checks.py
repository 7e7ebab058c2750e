"""The commands that check C files: the compiler with warnings as errors, and cppcheck.

The build has none of these flags, so the warnings of a newer compiler cannot break the quickstart.
"""

import platform
from collections.abc import Iterable, Sequence
from pathlib import Path

# The files of release ac8e421, which are older than these checks. Add nothing here.
_OLD_FILES = {
    "Benchmarks/AllocationCounter": "counter.c include/CAllocationCounter.h",
    "Benchmarks/CBaseline": "append.c ceiling.c child.c frames.h include/CBaseline.h load.c load.h"
    " look.c measure.c",
    "Sources/Admin/CConsole": "include/CConsole.h pages.c",
    "Sources/CLibraries": "CCurl/shim.h CLZ4/shim.h CLiburing/shim.h CLinux/shim.h CMicrohttpd/shim.h"
    " COpenSSL/shim.h CSQLite/shim.h CSnappy/shim.h CZlib/shim.h CZstd/shim.h",
    "Sources/CLibraries/CShims": "crc32c.c include/CShims.h open.c priority.c ring.c",
    "Tests/StableHashing": "include/stable_hashing.h stable_hashing.c",
}
_WARNINGS = (
    "all", "extra", "conditional-uninitialized", "format=2", "implicit-fallthrough", "pointer-arith",
    "shadow", "shorten-64-to-32", "strict-prototypes", "undef", "vla",
)  # fmt: skip


def new_files(files: Iterable[Path]) -> list[Path]:
    old = {Path(folder, name) for folder, names in _OLD_FILES.items() for name in names.split()}
    return [file for file in files if file.suffix in (".c", ".h") and file not in old]


def compiler_command(files: Sequence[Path]) -> list[str | Path]:
    """Needs the headers of the product's libraries, and those of valgrind for tools/shared_writes."""
    warnings = ["-Werror", *(f"-W{name}" for name in _WARNINGS)]
    return ["clang", "-fsyntax-only", *warnings, "-isystem", "/usr/include/valgrind", *_context(), *files]


def linter_command(files: Sequence[Path]) -> list[str | Path]:
    # cppcheck's rules for mmap know neither anonymous mappings nor MAP_FAILED. Another name evades them.
    rules = ["--library=posix", "-Dmmap=unchecked_mmap", "--enable=warning,performance,portability"]
    output = ["--quiet", "--template=gcc", "--error-exitcode=1", "--inline-suppr"]
    # With --force, it checks all branches of #if although macros are given.
    return ["cppcheck", "--language=c", "--force", *rules, *output, *_context(), *files]


def _context() -> list[str]:
    """The folders of headers, and the macros that the builds of tool.c and old_libcurl.c define."""
    arch = "arm64" if platform.machine() == "aarch64" else "amd64"
    macros = [f"VGA_{arch}", "VGO_linux", f"VGP_{arch}_linux", 'LIBCURL=""']
    folders = [*Path("Sources").glob("*/*/include"), *Path("Benchmarks").glob("*/include")]
    return [*(f"-D{macro}" for macro in macros), *(f"-I{folder}" for folder in folders)]
