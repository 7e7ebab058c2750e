"""tools/test --changed must select each test that a change can break. The cases use this repository."""

import unittest
from pathlib import Path

import changes
import modules


def selected(*files):
    selection = changes.select([Path(file) for file in files], modules.read_graph())
    return {suite.name for suite in selection.suites} | {file.name for file in selection.system_tests}


class SelectionTests(unittest.TestCase):
    def test_nothing_runs_without_a_change(self):
        self.assertEqual(selected(), set())

    def test_a_module_selects_the_tests_that_link_or_run_it(self):
        found = selected("Sources/Services/BrokerQueues/Deleted.swift")
        self.assertLessEqual({"BrokerTests", "ClusterTests", "CommandTests", "SystemTests"}, found)
        self.assertNotIn("LogStorageTests", found)
        self.assertIn("SystemTests", selected("Sources/Programs/dmq-bench/main.swift"))
        self.assertIn("RecordFormatTests", selected("Sources/CLibraries/CLZ4/module.modulemap"))

    def test_a_test_selects_only_its_suite_or_file(self):
        self.assertEqual(selected("Tests/SecurityTests/AddedTests.swift"), {"SecurityTests"})
        self.assertEqual(selected("SystemTests/security/test_tls.py"), {"test_tls.py", "test_workflows.py"})

    def test_a_script_selects_its_direct_and_indirect_users(self):
        self.assertIn("test_console.py", selected("SystemTests/scripts/browser.py"))
        self.assertIn("DMQClientTests", selected("SystemTests/scripts/groups.py"))
        self.assertIn("SystemTests", selected("SystemTests/scripts/waiting.py"))

    def test_pages_and_data_select_the_tests_that_read_them(self):
        self.assertLessEqual({"SettingsTests", "test_rest.py"}, selected("docs/reference/configuration.md"))
        self.assertIn("test_monitoring.py", selected("packaging/grafana/new.json"))
        self.assertIn("LogStorageTests", selected("Tests/FormatTests/Golden/kafka-3.9/new-0/new"))
        self.assertIn("FuzzTests", selected("SystemTests/keystores/new.jks"))
        self.assertIn("KafkaProtocolTests", selected("tools/cross-check-messages"))

    def test_the_manifest_and_the_runner_affect_all(self):
        for file in ("Package.swift", "tools/testing/build.py", "tools/install"):
            self.assertTrue(changes.affects_all([Path(file)]), file)
        self.assertFalse(changes.affects_all([Path("tools/checks/test-backup")]))
