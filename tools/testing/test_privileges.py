"""A run without root names what it skips, and excuses no other failure."""

import re
import unittest
from pathlib import Path

from privileges import Limits


class LimitTests(unittest.TestCase):
    def test_the_description_names_each_limit_and_the_remedy(self):
        text = Limits(frozenset({"chromium"}), has_namespaces=False).describe()
        for part in ("web console", "user namespaces", "tools/install --without-swift chromium"):
            self.assertIn(part, text)
        self.assertNotIn("namespaces", Limits(frozenset(), has_namespaces=True).describe())
        self.assertEqual(Limits(frozenset({"kcat", "liblz4-dev"}), True).essential, ["liblz4-dev"])

    def test_only_a_missing_program_excuses_a_failure(self):
        limits = Limits(frozenset({"kcat"}), has_namespaces=True)
        for text in ("[Errno 2] No such file or directory: 'kcat'", "sh: 1: kcat: not found"):
            self.assertTrue(limits.explains([text]))
            self.assertFalse(Limits(frozenset(), has_namespaces=True).explains([text]))
        for text in ("kcat read 3 of 4 records", "No such file or directory: 'curl'"):
            self.assertFalse(limits.explains([text]))

    def test_each_package_of_the_tests_is_known_as_optional(self):
        script = (Path(__file__).parents[1] / "system-tests").read_text()
        names = set(" ".join(re.findall(r"packages\+?=\((.*?)\)", script)).split())
        # The Swift toolchain brings clang, so it is never missing.
        self.assertEqual(Limits(frozenset(names), has_namespaces=True).essential, ["clang"])
