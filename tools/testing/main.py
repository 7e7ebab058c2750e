"""The program behind tools/test: which phases run, in which order, and which of them side by side."""

import argparse
import re
import subprocess
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import build
import changes
import checks
import modules
import privileges
import processes
import swift_tests
from report import Report, Result
from suites import TIDY, Suite, all_suites, suites_matching
from system_tests import run_system_tests


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tools/test",
        description="Without arguments: all checks, Swift tests and system tests, in one release build.",
        epilog="Logs are in .build/test-logs. tools/system-tests runs only the tests with real clients.",
    )
    parser.add_argument(
        "patterns",
        nargs="*",
        metavar="TESTS",
        help="a suite (Coordinators), a type (LogRecoveryTests), or either followed by more of a regular "
        "expression (ClusterSimulationTests/allFaults); built in debug unless an option says otherwise",
    )
    kinds = parser.add_mutually_exclusive_group()
    kinds.add_argument("--checks", action="store_true", help="only formatter, linters and tidy checks")
    kinds.add_argument("--release", action="store_true", help="only Swift tests, in the release build")
    kinds.add_argument("--debug", action="store_true", help="only Swift tests, in a strict debug build")
    kinds.add_argument("--sanitize", choices=["thread", "address"], help="only Swift tests, with a sanitizer")
    kinds.add_argument(
        "--changed",
        nargs="?",
        const="",
        metavar="COMMIT",
        help="only what the changes since COMMIT can affect; default: the upstream branch, or else HEAD",
    )
    parser.add_argument("--list", action="store_true", help="with --changed: only say what would run")
    parser.add_argument("--unprivileged", action="store_true", help="skip what cannot run without root")
    parser.add_argument("--keep-going", action="store_true", help="run the tests even if a check fails")
    parser.add_argument(
        "--time-limit", type=float, default=2400, metavar="SECONDS", help="for each process; 0 for none"
    )
    arguments = parser.parse_args()
    if (arguments.checks or arguments.changed is not None) and arguments.patterns:
        parser.error("--checks and --changed take no names of tests")
    if arguments.list and arguments.changed is None:
        parser.error("--list needs --changed")
    for pattern in arguments.patterns:
        try:
            re.compile(pattern)
        except re.error as error:
            parser.error(f'"{pattern}" is not a regular expression: {error}')
        if not suites_matching(pattern):
            names = ", ".join(sorted(suite.name for suite in all_suites()))
            parser.error(
                f'no suite or type of tests matches "{pattern}". The suites are {names}. '
                "For SystemTests run tools/system-tests."
            )
    return arguments


def select_tests(base: str | None) -> changes.Selection:
    if base is None:
        return changes.everything()
    try:
        files = changes.changed_files(base)
    except subprocess.CalledProcessError as error:
        sys.exit(f"tools/test: git cannot list the changes: {error.stderr.decode(errors='replace').strip()}")
    is_all = changes.affects_all(files)
    selection = changes.everything() if is_all else changes.select(files, modules.read_graph())
    print(f"Changed files: {len(files)}. They can affect {'all tests' if is_all else selection.describe()}.")
    return selection


def agree_on_limits(is_accepted: bool) -> privileges.Limits | None:
    """Says what cannot run without root, and ends the program unless the user wants the rest."""
    limits = privileges.find_limits()
    if limits is None:
        return None
    print(limits.describe(), flush=True)
    if limits.essential:
        sys.exit(1)
    if not is_accepted and sys.stdin.isatty():
        print("Run the rest? [Y/n] ", end="", flush=True)
        is_accepted = sys.stdin.readline().lower() in ("\n", "y\n", "yes\n")
    if not is_accepted:
        sys.exit("Run this as root, or run the rest with: tools/test --unprivileged")
    return limits


class Run:
    def __init__(
        self, arguments: argparse.Namespace, selection: changes.Selection, limits: privileges.Limits | None
    ) -> None:
        self.report = Report()
        self._arguments = arguments
        self._selection = selection
        self._limits = limits
        self._missing: frozenset[str] = limits.missing if limits else frozenset()
        self._time_limit: float | None = arguments.time_limit or None

    def start(self) -> None:
        arguments = self._arguments
        if arguments.checks:
            self._check()
        elif arguments.sanitize:
            # A sanitizer has its own allocator, so the tests that count allocations would count nothing.
            self._test_swift(build.sanitized(arguments.sanitize), without="Allocation")
        elif arguments.release:
            self._test_swift(build.RELEASE)
        elif arguments.debug:
            self._test_swift(build.STRICT_DEBUG)
        elif arguments.patterns:
            self._test_swift(build.DEBUG)
        else:
            self._test_selection()

    def _test_selection(self) -> None:
        """In each pair, the build uses the processor time that the other half leaves."""
        suites, system_tests = self._selection.suites, self._selection.system_tests
        if not suites and not system_tests and not self._selection.swift_sources:
            return self._check()
        # No suite depends on the generator's program, which must compile too.
        products = [*(build.PROGRAMS + build.LIBRARIES if system_tests else ()), "dmq-schema"]
        targets = [*(suite.name for suite in suites), *products]

        def check_and_install() -> None:
            self._check()
            if self.report.failures and not self._arguments.keep_going:
                processes.cancel_all()
            with self.report.phase("install for tests"):
                self._install(suites)
                if system_tests:
                    options = ["--without-packages"] if self._limits else []
                    self._require(["tools/system-tests", "--install", *options])

        def make(name: str, with_tests: bool) -> None:
            if with_tests and not suites:
                return
            with self.report.phase(name):
                if not build.RELEASE.make(
                    self.report,
                    targets,
                    with_tests=with_tests,
                    only_tests=with_tests,
                    is_background=True,
                    forbids_warnings=True,
                ):
                    processes.cancel_all()

        def test_system() -> None:
            if system_tests:
                with self.report.phase("system tests"):
                    program = build.RELEASE.folder / "dmq"
                    run_system_tests(self.report, program, system_tests, self._limits, self._time_limit)

        with self.report.phase("install for the build"):
            self._require(["tools/install"])
            build.install_allocator()
        _side_by_side(check_and_install, lambda: make("build programs", with_tests=False))
        _side_by_side(test_system, lambda: make("build Swift tests", with_tests=True))
        if system_tests:
            checks.check_client_interface(self.report, build.RELEASE)
        if suites:
            tests = swift_tests.list_tests(build.RELEASE.bundle)
            self._expect_matches([rf"^{suite.name}\." for suite in suites], tests)
            self._run_bundle(build.RELEASE, suites, tests)

    def _test_swift(self, chosen: build.Build, without: str | None = None) -> None:
        patterns: list[str] = self._arguments.patterns
        named = {suite for pattern in patterns for suite in suites_matching(pattern)}
        suites = [suite for suite in all_suites() if suite in named or (not patterns and suite is not TIDY)]
        if self._arguments.sanitize == "thread" and not patterns:
            suites = [suite for suite in suites if suite.has_threads]
        if suites == [TIDY]:
            chosen = build.TIDY
        with self.report.phase("install"):
            self._install(suites)
        with self.report.phase("build"):
            targets = [suite.name for suite in suites]
            if not chosen.make(self.report, targets, forbids_warnings=chosen is build.RELEASE):
                return
        tests = [test for test in swift_tests.list_tests(chosen.bundle) if not without or without not in test]
        patterns = patterns or [rf"^{suite.name}\." for suite in suites]
        self._expect_matches(patterns, tests)
        self._run_bundle(chosen, suites, [test for test in tests if re.search("|".join(patterns), test)])

    def _expect_matches(self, patterns: Sequence[str], tests: Sequence[str]) -> None:
        for pattern in patterns:
            if not any(re.search(pattern, test) for test in tests):
                self.report.add([Result(pattern, 0, ["no test has such an identifier"])])

    def _run_bundle(self, chosen: build.Build, suites: Sequence[Suite], tests: Sequence[str]) -> None:
        with self.report.phase("Swift tests"):
            jobs = swift_tests.plan_jobs(suites, tests)
            swift_tests.run_jobs(self.report, chosen.bundle, jobs, self._time_limit)

    def _check(self) -> None:
        with self.report.phase("formatter, linters and tidy checks"):
            self._require(["tools/python-environment", "lint"])
            checks.run_checks(self.report, self._selection.swift_sources, self._missing, self._time_limit)

    def _install(self, suites: Sequence[Suite]) -> None:
        options = [] if any(suite.uses_libraries for suite in suites) else ["--without-libraries"]
        self._require(["tools/install", *options])
        if any(suite.uses_python for suite in suites):
            self._require(["tools/python-environment"])

    def _require(self, command: Sequence[str]) -> None:
        if not checks.run_step(self.report, "install", command):
            processes.cancel_all()
            raise processes.Cancelled


def _side_by_side(*tasks: Callable[[], None]) -> None:
    with ThreadPoolExecutor(len(tasks)) as pool:
        for future in [pool.submit(task) for task in tasks]:
            future.result()


def main() -> int:
    arguments = parse_arguments()
    selection = select_tests(arguments.changed)
    if arguments.list:
        return 0
    # Only system tests need root for more than installing.
    is_part = (
        arguments.patterns or arguments.checks or arguments.release or arguments.debug or arguments.sanitize
    )
    needs_root = bool(selection.system_tests) and not is_part
    limits = agree_on_limits(arguments.unprivileged) if needs_root or arguments.unprivileged else None
    run = Run(arguments, selection, limits)
    processes.prepare()
    try:
        run.start()
    except processes.Cancelled:
        if not run.report.failures:
            run.report.add([Result("tools/test", 0, ["interrupted"])])
    run.report.print_summary()
    return 1 if run.report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
