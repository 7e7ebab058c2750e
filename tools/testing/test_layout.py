"""The files of SystemTests and tools are where their readers look for them."""

import re
import sys
import unittest
from collections import Counter
from pathlib import Path

SYSTEM_TESTS = Path("SystemTests")
FIXTURES = sorted(SYSTEM_TESTS.glob("fixtures/*.py"))
SCRIPTS = sorted(SYSTEM_TESTS.glob("scripts/*.py"))
TESTS = sorted(SYSTEM_TESTS.rglob("test_*.py"))
EVERYDAY_COMMANDS = {"bench", "build", "check", "install", "quickstart", "test"}
# These scripts are older than the linters, and keep their names.
OLD_COMMANDS = {"cross-check-messages", "cross-check-records", "test-packages", "test-upgrade"}


def first_cells(table):
    return set(re.findall(r"^\| `([\w-]+)` \|", table, re.M))


class LayoutTests(unittest.TestCase):
    def test_each_system_test_is_in_the_folder_of_a_subject_of_the_readme(self):
        section = (SYSTEM_TESTS / "README.md").read_text().split("## Subjects")[1].split("\n## ")[0]
        subjects = {SYSTEM_TESTS / name for name in first_cells(section)}
        self.assertEqual([test for test in TESTS if test.parent not in subjects], [])
        self.assertEqual(subjects - {test.parent for test in TESTS}, set())

    def test_the_folder_of_a_subject_has_no_other_modules(self):
        self.assertEqual(set(SYSTEM_TESTS.glob("*/**/*.py")) - {*TESTS, *FIXTURES, *SCRIPTS}, set())

    def test_no_name_on_the_python_path_hides_another(self):
        names = Counter(sys.stdlib_module_names)
        names.update(file.stem for file in [*TESTS, *FIXTURES, *{test.parent for test in TESTS}])
        self.assertEqual([name for name, count in names.items() if count > 1], [])

    def test_scripts_import_fixtures_only_through_brokers(self):
        """Tools run scripts outside pytest, where only brokers.py puts the fixtures on the path."""
        names = {file.stem for file in FIXTURES} - {file.stem for file in SCRIPTS}
        imports = re.compile(rf"^ *(from|import) ({'|'.join(names)})\b", re.M)
        self.assertEqual([file.name for file in SCRIPTS if imports.search(file.read_text())], ["brokers.py"])

    def test_only_the_harness_starts_a_broker_for_scripts_and_fixtures(self):
        """object_stores.py starts MinIO's server, and manual.py runs the shell commands of the reference."""
        start = re.compile(r"""["']server["'](?!:)|(?<!`)dmq server""")
        found = [file.name for file in [*FIXTURES, *SCRIPTS] if start.search(file.read_text())]
        self.assertEqual(found, ["harness.py", "object_stores.py", "manual.py"])

    def test_the_swift_tests_of_commands_start_no_process(self):
        sources = sorted(Path("Tests/CommandTests").glob("*.swift"))
        self.assertGreater(len(sources), 10)
        start = re.compile(r"\b(Process\(|ChildProcess\b|posix_spawn)")
        self.assertEqual([file.name for file in sources if start.search(file.read_text())], [])

    def test_each_tool_that_a_script_names_exists(self):
        """Many of these calls run only before a release."""
        tools = [file for file in Path("tools").rglob("*") if file.is_file() and not file.suffix]
        others = [*Path("Benchmarks").rglob("*.py"), *Path(".github").rglob("*.yml")]
        missing = {
            (file, name)
            for file in [*tools, *TESTS, *FIXTURES, *SCRIPTS, *others]
            for name in re.findall(r"(?<![\w/-])tools/[\w./-]*\w", file.read_text())
            # test_workflows.py makes this one up.
            if not Path(name).exists() and name != "tools/helm"
        }
        self.assertEqual(missing, set())

    def test_the_top_of_tools_has_only_everyday_commands_and_those_of_the_manual(self):
        pages = [Path("README.md"), *Path("docs/guide").glob("*.md"), *Path("docs/reference").glob("*.md")]
        shown = {name for page in pages for name in re.findall(r"tools/([\w-]+)", page.read_text())}
        found = {tool.name for tool in Path("tools").iterdir() if tool.is_file()} - {"README.md"}
        self.assertEqual(found - shown - EVERYDAY_COMMANDS - OLD_COMMANDS, set())

    def test_the_readme_of_the_tools_names_each(self):
        named = set(re.findall(r"`([\w./-]+)`", Path("tools/README.md").read_text()))
        tools = [*Path("tools").glob("*"), *Path("tools").glob("*/*")]
        found = {str(tool.relative_to("tools")) for tool in tools if tool.is_file() and not tool.suffix}
        self.assertEqual(found - named, set())
