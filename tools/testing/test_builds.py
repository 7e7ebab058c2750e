"""The shared build: its progress, its warnings, and the scripts that use it."""

import os
import re
import tempfile
import unittest
from pathlib import Path

import build
import modules
from progress import Progress


class BuildTests(unittest.TestCase):
    def test_progress_counts_swift_modules_and_skips_finished_dependencies(self):
        swift, c = Path("Sources/Support/Base"), Path("Sources/CLibraries/CShims")
        graph = {name: modules.Target(swift, ()) for name in ("Low", "Beside", "Unused")}
        graph |= {"C": modules.Target(c, ()), "High": modules.Target(swift, ("Low",))}
        graph["a-program"] = modules.Target(swift, ("High", "Beside", "C"))
        progress = Progress(graph, modules.closure(graph, ["a-program"]))
        self.assertEqual(progress.announce("High"), "compiling High, then at most 2 more")
        self.assertIsNone(progress.announce("High"))
        self.assertEqual(progress.announce("a_program"), "compiling a-program, the last module")

    def test_a_source_with_a_warning_is_compiled_again_once(self):
        with tempfile.TemporaryDirectory(dir=Path(".build").absolute()) as folder:
            source, warned = Path(folder, "A b.swift"), build.WarnedSources(Path(folder, "warnings.txt"))
            source.touch()
            self.assertFalse(warned.record(["warning: of SwiftPM itself"]))
            self.assertTrue(warned.record(build.compiler_messages([f"{source}:1:2: \x1b[1mwarning: unused"])))
            for is_touched in (True, False):
                os.utime(source, (0, 0))
                warned.invalidate()
                self.assertEqual(source.stat().st_mtime > 0, is_touched)

    def test_no_script_builds_for_release_in_the_shared_folder(self):
        for script in (file for file in Path("tools").rglob("*") if file.is_file() and not file.suffix):
            for line in script.read_text().splitlines():
                if re.match(r"[^#]*-c\W+release", line):
                    self.assertRegex(line, "--(scratch|package)-path", f"{script} must call tools/build")
