"""What a run without root cannot do on this machine."""

import importlib.util
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass

# The packages that only some tests need: their programs, and those tests.
_OPTIONAL: dict[str, tuple[tuple[str, ...], str]] = {
    "btrfs-progs": (("mkfs.btrfs",), "the journal's test on Btrfs"),
    "chromium": (("chromium",), "the tests of the web console"),
    "cppcheck": (("cppcheck",), "the linter of C"),
    "curl": (("curl",), "system tests that call curl"),
    "e2fsprogs": (("mkfs.ext4",), "the tests on limited volumes"),
    "eslint": (("eslint", "node"), "the linter of JavaScript, and tests that call Node.js"),
    "iproute2": (("ip",), "the tests that cut network links"),
    "kcat": (("kcat",), "system tests that call kcat"),
    "krb5-admin-server": (("kadmin.local",), "the tests of Kerberos"),
    "krb5-kdc": (("kdb5_util", "krb5kdc"), "the tests of Kerberos"),
    "krb5-user": (("kinit",), "the tests of Kerberos"),
    "libsasl2-modules-gssapi-mit": (("libgssapiv2.so",), "the tests of Kerberos with kcat"),
    "openssl": (("openssl",), "system tests that call openssl"),
    "prometheus": (("prometheus", "promtool"), "the tests of dashboards and alerts"),
    "shellcheck": (("shellcheck",), "the linter of shell scripts"),
    "valgrind": (("valgrind",), "the tests of the cost of requests, and the check for warnings in C"),
    "xfsprogs": (("mkfs.xfs",), "the tests on limited volumes"),
}


@dataclass(frozen=True)
class Limits:
    # The packages that are missing and cannot be installed.
    missing: frozenset[str]
    has_namespaces: bool

    @property
    def essential(self) -> list[str]:
        """The missing packages without which nothing runs."""
        return sorted(self.missing - _OPTIONAL.keys())

    def describe(self) -> str:
        lines = [
            "Without root, these cannot run here:",
            "- the tests that mount a file system image, and those of the guide",
        ]
        if not self.has_namespaces:
            lines.append("- the tests with private mounts or networks: user namespaces are not permitted")
        lines += [
            f"- {use}: {name} is missing" for name, (_, use) in _OPTIONAL.items() if name in self.missing
        ]
        if self.essential:
            lines = [f"No test can run without these packages: {', '.join(self.essential)}."]
        if self.missing:
            named = sorted(self.missing & {*_OPTIONAL, "python3-venv"})
            lines.append(" ".join(["Root can install them with: tools/install --without-swift", *named]))
        return "\n".join(lines)

    def explains(self, failure: Sequence[str]) -> bool:
        """Whether a test has failed because it could not start a program of a missing package."""
        names = "|".join(re.escape(program) for name in self.missing for program in _OPTIONAL[name][0])
        pattern = rf"No such file or directory: '({names})'|\b({names})\W+(No such file|(command )?not found)"
        return bool(names) and any(re.search(pattern, text) for text in failure)


def find_limits() -> Limits | None:
    """None for root. Installs missing packages with sudo, while it can still ask for a password."""
    if os.geteuid() == 0:
        return None
    packages = [*_OPTIONAL, *([] if importlib.util.find_spec("ensurepip") else ["python3-venv"])]
    if can_install_unattended() or (shutil.which("sudo") and sys.stdin.isatty()):
        subprocess.run(["tools/install", *packages], check=False)
    missing = subprocess.check_output(["tools/install", "--missing", *packages], text=True).split()
    probe = ["unshare", "--map-root-user", "--net", "--mount", "mount", "-t", "tmpfs", "none", "/tmp"]
    return Limits(frozenset(missing), _succeeds(probe))


def can_install_unattended() -> bool:
    return os.geteuid() == 0 or _succeeds(["sudo", "--non-interactive", "true"])


def _succeeds(command: Sequence[str]) -> bool:
    if not shutil.which(command[0]):
        return False
    return subprocess.run(command, capture_output=True, check=False).returncode == 0
