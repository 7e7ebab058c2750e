"""Builds the programs and the bundle of Swift tests. The flags of all shared builds are here."""

import ctypes.util
import re
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import privileges
import processes
import progress
from report import Report, Result

PROGRAMS = ("dmq", "dmq-bench", "dmq-dump-log")
# The modules that other packages may import.
LIBRARIES = ("DMQClient", "DMQLog", "EmbeddedBroker")


@dataclass(frozen=True)
class Build:
    """Each set of compiler flags has a folder of its own, so that all stay incremental."""

    scratch: Path
    configuration: str
    flags: tuple[str, ...]

    @property
    def folder(self) -> Path:
        return self.scratch / self.configuration

    @property
    def bundle(self) -> Path:
        return self.folder / "dmqPackageTests.xctest"

    def make(
        self,
        report: Report,
        targets: Sequence[str],
        *,
        with_tests: bool = True,
        only_tests: bool = False,
        is_background: bool = False,
        forbids_warnings: bool = False,
    ) -> bool:
        """Builds the targets and what they depend on. A failure counts as a failed test.

        `only_tests` tells the display of progress that the other modules have just been built.
        """
        command = ["swift", "build", "--scratch-path", str(self.scratch), "-c", self.configuration]
        command += [*self.flags, "--disable-xctest", *(["--build-tests"] if with_tests else [])]
        log = processes.LOGS / f"build{self.scratch.name.removeprefix('.build')}-{self.configuration}.txt"
        warned = WarnedSources(self.scratch / f"{self.configuration}-warnings.txt")
        if forbids_warnings:
            warned.invalidate()
        environment = {"DMQ_TARGETS": " ".join(targets), **_allocator_environment()}
        activity = "compiling tests" if with_tests else "compiling programs"
        start = time.monotonic()
        try:
            with progress.shown(
                report.say, self.scratch, targets, with_tests=with_tests, only_tests=only_tests
            ):
                status = processes.run(
                    command, log, activity=activity, environment=environment, is_background=is_background
                )
        finally:
            lines = processes.read_log(log)
            messages = compiler_messages(lines)
            has_warnings = warned.record(messages)
        if status != 0 or (forbids_warnings and has_warnings):
            ending = f"swift build {processes.describe_status(status) if status else 'warned'}; see {log}"
            report.add([Result("build", time.monotonic() - start, [*(messages or lines), ending])])
            return False
        if messages:
            report.say("\n".join(messages))
        return True


@dataclass(frozen=True)
class WarnedSources:
    """The sources that were compiled with warnings, which an incremental build does not repeat.

    Warnings must fail the tests, but not the quickstart with a newer compiler. The two share a build, so the
    difference cannot be a compiler flag.
    """

    file: Path

    def record(self, messages: Sequence[str]) -> bool:
        """Returns whether the compiler has warned."""
        pattern = re.compile(r"(.+?):\d+:\d+: warning: ")
        sources = {found[1] for line in messages if (found := pattern.match(line))}
        if sources:
            with self.file.open("a", encoding="utf-8") as lines:
                lines.writelines(source + "\n" for source in sources)
        return bool(sources)

    def invalidate(self) -> None:
        """Makes the next build compile the sources again."""
        if self.file.exists():
            for source in map(Path, processes.read_log(self.file)):
                if source.is_relative_to(Path.cwd()) and source.is_file():
                    source.touch()
            self.file.unlink()


def install_allocator() -> None:
    """The build works without mimalloc, so this asks for no password and ignores a failure."""
    if not ctypes.util.find_library("mimalloc") and privileges.can_install_unattended():
        subprocess.run(["tools/install", "libmimalloc2.0"], capture_output=True, check=False)


def _allocator_environment() -> dict[str, str]:
    """mimalloc and huge pages save the compiler about a tenth of its time."""
    if library := ctypes.util.find_library("mimalloc"):
        return {"LD_PRELOAD": library, "MIMALLOC_LARGE_OS_PAGES": "1"}
    return {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


def compiler_messages(lines: Sequence[str]) -> list[str]:
    """Errors and warnings, once each, without the excerpts of sources."""
    plain = (re.sub(r"\x1b\[[0-9;]*m", "", line) for line in lines)
    messages = (line for line in plain if re.match(r"(\S.*: )?(error|warning): ", line))
    # The linker says these about Foundation in every static program, and about the sanitizer's runtime.
    foreign = re.compile("the use of `mktemp'|Cannot export local symbol '__asan_")
    return list(dict.fromkeys(line for line in messages if not foreign.search(line)))


def _to_driver(*flags: str) -> tuple[str, ...]:
    return tuple(word for flag in flags for word in ("-Xswiftc", flag))


def _to_frontend(*flags: str) -> tuple[str, ...]:
    return tuple(word for flag in flags for word in _to_driver("-Xfrontend", flag))


# The compiler's checks of itself take time, and change no code.
_QUICK = _to_frontend("-disable-llvm-verify", "-sil-verify-none")
# Each batch of files checks the declarations that it uses again, so few large batches are cheaper. SwiftPM
# cannot build tests without an index, but that need not cover the standard library.
_QUICK_DEBUG = (*_QUICK, *_to_driver("-driver-batch-size-limit", "200", "-index-ignore-system-modules"))
# Backtraces name functions also without debug information.
_STRICT = ("-Xswiftc", "-warnings-as-errors", "-debug-info-format", "none", *_to_frontend("-gnone"))

# The flags of a plain `swift build`, whose folder it shares.
DEBUG = Build(Path(".build"), "debug", ())
RELEASE = Build(Path(".build"), "release", (*_QUICK, "-Xswiftc", "-enable-testing"))
STRICT_DEBUG = Build(
    Path(".build-debug-tests"),
    "debug",
    (*_QUICK_DEBUG, *_STRICT, "--explicit-target-dependency-import-check", "error"),
)
# The tidy checks import nothing of the product, so they need not wait for its build.
TIDY = Build(Path(".build-tidy"), "debug", (*_QUICK_DEBUG, *_STRICT))


def sanitized(sanitizer: str) -> Build:
    flags = (*_QUICK_DEBUG, *_to_frontend("-gline-tables-only"), "--sanitize", sanitizer)
    return Build(Path(f".build-{sanitizer}"), "debug", flags)
