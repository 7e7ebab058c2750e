"""tools/check and tools/testing/earlier-release, in a repository whose other tools only note their calls."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

# Runs the commands in .build/on-NAME, if there are any.
STAND_IN = """#!/bin/sh
name=$(basename "$0")
echo "$name" >>.build/calls
[ ! -f ".build/on-$name" ] || . ".build/on-$name"
"""


class ScriptTests(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / ".build").mkdir()
        for name in {"actionlint", "swift", *re.findall(r"tools/([\w/-]+)", Path("tools/check").read_text())}:
            (self.root / "tools" / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / "tools" / name).write_text(STAND_IN)
            (self.root / "tools" / name).chmod(0o755)
        for name in ("check", "testing/earlier-release"):
            shutil.copy(Path("tools", name), self.root / "tools" / name)
        self.shell("echo .build >.gitignore && git init && git config user.name a && git config user.email a")
        self.commit = self.shell("git add . && git commit -qm a && git rev-parse --short HEAD").strip()

    def shell(self, command, status=0):
        (self.root / ".build/calls").write_text("")
        environment = {"PATH": f"{self.root}/tools:{os.environ['PATH']}", "HOME": f"{self.root}/.build"}
        finished = subprocess.run(
            ["sh", "-c", command], cwd=self.root, env=environment, capture_output=True, text=True, check=False
        )
        self.assertEqual(finished.returncode, status, finished.stderr)
        self.calls = (self.root / ".build/calls").read_text().split()
        return finished.stdout

    def test_check_repeats_only_failed_and_unfinished_steps(self):
        self.shell("echo false >.build/on-seeds; echo 'kill $(cat .build/pid)' >.build/on-bench")
        self.shell("echo $$ >.build/pid; exec tools/check", status=-15)
        status = self.shell("tools/check --status", status=1)
        for line in (f"passed +tests +on {self.commit}\n", "FAILED +seeds", "not run +benchmarks"):
            self.assertRegex(status, line)
        self.shell("rm .build/on-*; tools/check")
        self.assertEqual(
            self.calls, ["seeds", "test", *["bench"] * 3, "package", "test-packages", "actionlint"]
        )
        self.shell("tools/check seeds && tools/check --status")
        self.assertEqual(self.calls, ["seeds", "test"])

    def test_a_result_holds_only_for_its_sources_and_variables(self):
        self.shell("echo a >source; tools/check; git add .; git commit -qm b; tools/check --status")
        self.shell("chmod +x source; ! tools/check --status && chmod -x source")
        self.shell("DMQ_SEEDS=1 tools/check --status", status=1)
        self.assertIn("differ now", self.shell("echo b >source; tools/check --status", status=1))
        self.shell("echo 'echo c >source' >.build/on-actionlint; tools/check")
        self.assertIn("test", self.calls)
        self.shell("echo b >source; tools/check --status", status=1)

    def test_an_earlier_release_is_built_once_and_a_failed_build_is_not_kept(self):
        self.shell("echo false >.build/on-swift; tools/testing/earlier-release HEAD", status=1)
        (self.root / ".build/on-swift").write_text(
            'command -p install -D "$3/tools/check" "$3/.build/release/dmq"'
        )
        program = self.shell("tools/testing/earlier-release HEAD")
        self.assertIn("swift", self.calls)
        self.assertTrue(Path(program.strip()).is_file())
        in_clone = self.shell("git clone -q . other && other/tools/testing/earlier-release HEAD")
        self.assertEqual(in_clone, program)
        self.assertEqual(self.calls, [])
