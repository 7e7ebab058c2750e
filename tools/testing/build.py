"""Builds the programs and the bundle of Swift tests."""

import re
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import processes
from report import Report, Result


@dataclass(frozen=True)
class Build:
    """Each set of compiler flags has a scratch folder of its own, so that all stay incremental."""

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
        self, report: Report, targets: Sequence[str], *, with_tests: bool = True, is_background: bool = False
    ) -> bool:
        """Builds the targets and what they depend on. A failure counts as a failed test."""
        command = ["swift", "build", "--scratch-path", str(self.scratch), "-c", self.configuration]
        command += [*self.flags, "--disable-xctest", *(["--build-tests"] if with_tests else [])]
        log = processes.LOGS / f"build{self.scratch.name.removeprefix('.build')}.txt"
        start = time.monotonic()
        status = processes.run(
            command,
            log,
            # Huge pages save the compiler a tenth of its time.
            environment={"DMQ_TARGETS": " ".join(targets), "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"},
            is_background=is_background,
        )
        lines = processes.read_log(log)
        messages = _compiler_messages(lines)
        if status != 0:
            ending = f"swift build {processes.describe_status(status)}; see {log}"
            report.add([Result("build", time.monotonic() - start, [*(messages or lines), ending])])
        elif messages:
            report.say("\n".join(messages))
        return status == 0


def _compiler_messages(lines: Sequence[str]) -> list[str]:
    """Errors and warnings, once each, without the excerpts of sources."""
    plain = (re.sub(r"\x1b\[[0-9;]*m", "", line) for line in lines)
    return list(dict.fromkeys(line for line in plain if re.match(r"(\S.*: )?(error|warning): ", line)))


def _to_frontend(*flags: str) -> tuple[str, ...]:
    return tuple(word for flag in flags for word in ("-Xswiftc", "-Xfrontend", "-Xswiftc", flag))


# Line tables and LLVM's verifier take time and change no code. Backtraces still name functions.
_QUICK = ("-debug-info-format", "none", *_to_frontend("-gnone", "-disable-llvm-verify"))
_STRICT = ("-Xswiftc", "-warnings-as-errors", *_QUICK)

# The flags of a plain `swift build`, whose folder it shares.
DEBUG = Build(Path(".build"), "debug", ())
RELEASE = Build(Path(".build-release-tests"), "release", (*_STRICT, "-Xswiftc", "-enable-testing"))
STRICT_DEBUG = Build(
    Path(".build-debug-tests"), "debug", (*_STRICT, "--explicit-target-dependency-import-check", "error")
)
# The tidy checks import nothing of the product, so they need not wait for its build.
TIDY = Build(Path(".build-tidy"), "debug", _STRICT)


def sanitized(sanitizer: str) -> Build:
    return Build(Path(f".build-{sanitizer}"), "debug", ("--sanitize", sanitizer))
