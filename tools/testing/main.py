"""The program behind tools/test: which phases run, in which order, and which of them side by side."""

import argparse
import re
import signal
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import build
import checks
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
    parser.add_argument("--keep-going", action="store_true", help="run the tests even if a check fails")
    parser.add_argument(
        "--time-limit", type=float, default=1500, metavar="SECONDS", help="for each process; 0 for none"
    )
    arguments = parser.parse_args()
    if arguments.checks and arguments.patterns:
        parser.error("--checks takes no names of tests")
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


class Run:
    def __init__(self, arguments: argparse.Namespace) -> None:
        self.report = Report()
        self._arguments = arguments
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
            self._test_everything()

    def _test_everything(self) -> None:
        """In each pair, the build uses the processor time that the other half leaves."""
        suites = [suite for suite in all_suites() if suite is not TIDY]
        # No suite depends on the generator's program, which must compile too.
        targets = [*(suite.name for suite in suites), "dmq-schema"]

        def check_and_install() -> None:
            self._check()
            if self.report.failures and not self._arguments.keep_going:
                processes.cancel_all()
            with self.report.phase("install for tests"):
                self._install(suites)
                self._require(["tools/system-tests", "--install"])

        def make(name: str, with_tests: bool) -> None:
            with self.report.phase(name):
                if not build.RELEASE.make(self.report, targets, with_tests=with_tests, is_background=True):
                    processes.cancel_all()

        def test_system() -> None:
            with self.report.phase("system tests"):
                run_system_tests(self.report, build.RELEASE.folder / "dmq", self._time_limit)

        with self.report.phase("install for the build"):
            self._require(["tools/install"])
        _side_by_side(check_and_install, lambda: make("build programs", with_tests=False))
        _side_by_side(test_system, lambda: make("build Swift tests", with_tests=True))
        checks.check_client_interface(self.report, build.RELEASE)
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
            if not chosen.make(self.report, [suite.name for suite in suites]):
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
            checks.run_checks(self.report, self._time_limit)

    def _install(self, suites: Sequence[Suite]) -> None:
        options = [] if any(suite.uses_libraries for suite in suites) else ["--without-libraries"]
        self._require(["tools/install", *options, *{name for suite in suites for name in suite.packages}])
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
    run = Run(parse_arguments())
    processes.LOGS.mkdir(parents=True, exist_ok=True)
    # The commands have process groups of their own, which a terminal's signals do not reach.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: processes.cancel_all())
    try:
        run.start()
    except processes.Cancelled:
        if not run.report.failures:
            run.report.add([Result("tools/test", 0, ["interrupted"])])
    run.report.print_summary()
    return 1 if run.report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
