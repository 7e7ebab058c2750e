"""tools/install on several systems, with a package database of the test's own and a mock of apt."""

import os
import re
import subprocess

import pytest

from harness import ROOT

INSTALL = ROOT / "tools/install"
PINNED = dict(re.findall(r"^    \[?([a-z][\w.-]+)\]?=(\d\S*)$", INSTALL.read_text(), re.MULTILINE))
OPTIONAL = ["libmimalloc2.0", "openjdk-17-jdk-headless"]
# For each system: the version of base-files, and the packages that it has renamed.
SYSTEMS = {
    "debian-12": ("12.4+deb12u11", {}),
    "debian-13": (
        "13.8",
        {
            "libcurl4": "libcurl4t64",
            "libmimalloc2.0": "libmimalloc3",
            "openjdk-17-jdk-headless": "openjdk-21-jdk-headless",
        },
    ),
    "ubuntu-24.04": ("13ubuntu10", {"libcurl4": "libcurl4t64"}),
}
# The folder `archive` has a file for each argument that apt-get accepts.
MOCKS = {
    "apt-get": 'for word; do case $word in -*|install|update) ;; *) cp "archive/$word" "new/${word%=*}";;'
    " esac; done; cat new/* >status",
    "apt-cache": 'if ls archive | grep -q "$2"; then echo "Candidate: 1"; else echo "Candidate: (none)"; fi',
    "sudo": 'exec "$@"',
}


def entry(name, version):
    fields = "Status: install ok installed\nArchitecture: all\nMaintainer: test\nDescription: test"
    return f"Package: {name}\nVersion: {version}\n{fields}\n\n"


def prepare(folder, system):
    base, renamed = SYSTEMS[system]
    for name in ("archive", "new"):
        (folder / name).mkdir()
    for name in ("status", "new/base-files"):
        (folder / name).write_text(entry("base-files", base))
    for name, version in PINNED.items():
        if system == "debian-12":
            (folder / "archive" / f"{name}={version}").write_text(entry(name, version))
        else:
            # A later system may have a lower version than an update of Debian 12.
            name = renamed.get(name, name)
            (folder / "archive" / name).write_text(entry(name, "0.1"))
    for name, text in MOCKS.items():
        (folder / name).write_text(f'#!/bin/sh -e\ncd "$DPKG_ADMINDIR"\necho {name} >>calls\n{text}\n')
        (folder / name).chmod(0o755)


def install(folder, *options):
    """Returns the lines of the output, and the mocks that were called."""
    (folder / "calls").write_text("")
    variables = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "DPKG_ADMINDIR": str(folder)}
    command = [INSTALL, "--without-swift", *options, *OPTIONAL]
    done = subprocess.run(command, env=variables, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.splitlines(), (folder / "calls").read_text().split()


@pytest.mark.parametrize("name", SYSTEMS)
def test_only_the_first_run_calls_apt(tmp_path, name):
    prepare(tmp_path, name)
    assert install(tmp_path)[1].count("apt-get") == 1
    assert install(tmp_path) == ([], [])


@pytest.mark.parametrize("name", SYSTEMS)
def test_missing_packages_are_listed_without_apt(tmp_path, name):
    prepare(tmp_path, name)
    assert install(tmp_path, "--missing", "--without-libraries") == (OPTIONAL, [])
    install(tmp_path)
    assert install(tmp_path, "--missing") == ([], [])


def test_an_older_version_counts_as_missing_on_debian_12(tmp_path):
    prepare(tmp_path, "debian-12")
    install(tmp_path)
    assert install(tmp_path, "--missing", "libcurl4=99") == (["libcurl4"], [])


def test_the_debian_package_accepts_both_names_of_libcurl():
    assert "libcurl4t64 | libcurl4" in (ROOT / "packaging/debian/control").read_text()
    # The archive's libraries must be found by their files, which have the same names everywhere.
    assert "libcurl4" not in (ROOT / "tools/package").read_text()
