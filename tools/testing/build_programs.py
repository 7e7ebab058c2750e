"""The program behind tools/build."""

import argparse
import contextlib
import subprocess
import sys

import build
import processes
from report import Report


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/build", description="Builds programs into .build/release.")
    known = build.PROGRAMS + build.LIBRARIES
    parser.add_argument("programs", nargs="*", metavar="PROGRAM", help=", ".join(known))
    parser.add_argument("--debug", action="store_true", help="build without optimization, into .build/debug")
    arguments = parser.parse_args()
    for name in arguments.programs:
        if name not in known:
            parser.error(f'there is no program "{name}"; the programs are {", ".join(build.PROGRAMS)}')
    chosen = build.DEBUG if arguments.debug else build.RELEASE
    if subprocess.run(["tools/install"], stdout=sys.stderr, check=False).returncode != 0:
        return 1
    build.install_allocator()
    processes.prepare()
    # Standard output belongs to the calling script, which may print JSON there.
    with contextlib.redirect_stdout(sys.stderr):
        try:
            return 0 if chosen.make(Report(), arguments.programs or build.PROGRAMS, with_tests=False) else 1
        except processes.Cancelled:
            return 130


if __name__ == "__main__":
    sys.exit(main())
