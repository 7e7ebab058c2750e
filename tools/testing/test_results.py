"""Nothing that went wrong may count as passed. The bundles here are scripts that write events."""

import contextlib
import io
import json
import shlex
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import processes
import swift_tests
import system_tests
from report import Report
from suites import Suite, suites_matching

FIRST, SECOND = "BaseTests.A/first()", "BaseTests.A/second()"


def event(kind, test, **fields):
    payload = {"kind": kind, "testID": test + "/A.swift:3:6", "instant": {"absolute": 1.0}, **fields}
    return json.dumps({"kind": "event", "payload": payload})


def passing(test):
    return [event("testStarted", test), event("testEnded", test)]


class ResultTests(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(processes, "LOGS", self.folder))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def summary(self, events, ending="exit 0", time_limit=None, listed=(FIRST, SECOND)):
        bundle = self.folder / "bundle"
        lines = " ".join(shlex.quote(line) for line in events)
        bundle.write_text(f"#!/bin/sh\nprintf '%s\\n' {lines} >{self.folder}/BaseTests.A.jsonl\n{ending}\n")
        bundle.chmod(0o755)
        report = Report()
        jobs = swift_tests.plan_jobs([Suite("BaseTests")], listed)
        swift_tests.run_jobs(report, bundle, jobs, time_limit)
        report.print_summary()
        return self.output.getvalue().splitlines()[-1]

    def test_tests_that_end_without_an_issue_pass(self):
        self.assertEqual(self.summary(passing(FIRST) + passing(SECOND)), "2 passed, 0 failed")

    def test_a_test_may_be_listed_with_its_source_location(self):
        self.assertEqual(self.summary(passing(FIRST), listed=[FIRST + "/A.swift:3:6"]), "1 passed, 0 failed")

    def test_an_issue_fails_its_test(self):
        issue = event("issueRecorded", SECOND, issue={}, messages=[{"text": "seed 7"}])
        events = [*passing(FIRST), event("testStarted", SECOND), issue, event("testEnded", SECOND)]
        self.assertEqual(self.summary(events, "exit 1"), "1 passed, 1 failed")
        self.assertIn("seed 7", self.output.getvalue())

    def test_a_skipped_test_fails(self):
        self.assertEqual(self.summary([*passing(FIRST), event("testSkipped", SECOND)]), "1 passed, 1 failed")

    def test_a_crash_names_the_test_without_a_result(self):
        events = [*passing(FIRST), event("testStarted", SECOND)]
        self.assertEqual(self.summary(events, "kill -ILL $$"), "1 passed, 1 failed")
        self.assertIn("SIGILL", self.output.getvalue())
        self.assertIn(f"no result: {SECOND}", self.output.getvalue())

    def test_a_process_that_leaves_out_a_test_fails(self):
        self.assertEqual(self.summary(passing(FIRST)), "1 passed, 1 failed")

    def test_a_bad_status_after_passed_tests_fails(self):
        self.assertEqual(self.summary(passing(FIRST) + passing(SECOND), "exit 66"), "2 passed, 1 failed")

    def test_a_process_that_hangs_is_ended(self):
        self.assertRegex(self.summary(passing(FIRST), "sleep 600", time_limit=0.1), r" passed, 1 failed$")
        self.assertIn("time limit", self.output.getvalue())

    def test_failures_errors_and_skips_of_pytest_fail(self):
        junit = self.folder / "junit.xml"
        cases = ["", "<failure>why</failure>", "<error/>", "<skipped/>", "<system-out>text</system-out>"]
        junit.write_text("<testsuite>" + "".join(f"<testcase>{c}</testcase>" for c in cases) + "</testsuite>")
        failed = [result.failure is not None for result in system_tests.read_results(junit)]
        self.assertEqual(failed, [False, True, True, True, False])

    def test_a_pattern_selects_the_suite_that_has_its_tests(self):
        for pattern in ("Coordinators", r"^CoordinatorsTests\.(Group|Offset)"):
            self.assertEqual([suite.name for suite in suites_matching(pattern)], ["CoordinatorsTests"])
        self.assertEqual([suite.name for suite in suites_matching("WordingTests/ratchet")], ["TidyTests"])
        self.assertEqual(suites_matching("NoSuchTests"), [])
        for pattern in ("Base|Coordinators", "^(Base|Coordinators)Tests"):
            self.assertIn(Suite("CoordinatorsTests"), suites_matching(pattern))
