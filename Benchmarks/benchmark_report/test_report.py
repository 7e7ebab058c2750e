import argparse
import contextlib
import io
import json
import os
import re
import shutil
import tempfile
import unittest
from pathlib import Path
from unittest import mock
from xml.etree import ElementTree

from benchmark_report.chart import stand_alone_chart, typical_run
from benchmark_report.command import write_report
from benchmark_report.measurements import Comparison, Measurements
from benchmark_report.pages import PAGE, README, fill_blocks, read_blocks, with_machine, with_table
from benchmark_report.parts import BESIDE_KAFKA, FULL, PARTS
from benchmark_report.summary import summary
from benchmark_report.versions import outdated_blocks
from common import ROOT, BenchmarkError
from common.rounds import alternate, comparison_table, spread
from common.tables import Spread, cell, number


def page_of(**blocks):
    return "".join(
        f"<!-- tools/bench report: {name} -->\n{text}\n<!-- end -->\n" for name, text in blocks.items()
    )


def comparison_with_kafka(part, medians):
    """The part's table. `medians` has those of the four sides by figure; all other figures are 0.1."""

    def figure(name, _unit):
        values = zip(["dmq", "Kafka", "baseline", "Kafka, synced"], medians.get(name, [0.1] * 4), strict=True)
        return {side: Spread(value, value * 0.95, value * 1.05) for side, value in values}

    measured = mock.Mock(versions="dmq 1.2.3, Kafka 4.5.6", is_smoke=False)
    measured.beside_kafka.return_value = mock.Mock(figure=figure)
    return PARTS[part](measured)


def table_cells(block):
    """By load, figure and column, without their ranges."""
    header, _, *rows = (line[2:-2].split(" | ") for line in block.splitlines() if line.startswith("|"))
    cells, load = {}, ""
    for row in rows:
        load = row[0] or load
        for column, text in zip(header[2:], row[2:], strict=True):
            cells[load, row[1], column] = re.sub(r" \(.*\)", "", text)
    return cells


class PageTests(unittest.TestCase):
    def test_only_the_inside_of_blocks_is_replaced(self):
        page = f"a\n{page_of(x='old')}b\n{page_of(y='other')}"
        filled = fill_blocks(page, {"x": r"x \1"})
        self.assertEqual(filled, page.replace("old", "\nx \\1\n"))
        self.assertEqual(fill_blocks(filled, {"x": r"x \1"}), filled)
        with self.assertRaisesRegex(BenchmarkError, "no block z"):
            fill_blocks(page, {"z": ""})

    def test_a_block_without_an_end_does_not_swallow_the_text_before_the_next(self):
        with self.assertRaises(BenchmarkError):
            fill_blocks(f"<!-- tools/bench report: x -->\na\n{page_of(y='')}", {"y": ""})

    def test_the_pages_have_each_block_once(self):
        self.assertCountEqual(read_blocks((ROOT / PAGE).read_text(encoding="utf-8")), ["machine", *PARTS])
        self.assertCountEqual(read_blocks((ROOT / README).read_text(encoding="utf-8")), ["summary"])

    def test_each_figure_of_the_readme_is_that_of_the_page(self):
        page, readme = ((ROOT / file).read_text(encoding="utf-8") for file in (PAGE, README))
        self.assertEqual(read_blocks(readme)["summary"], summary(page))
        prose = fill_blocks(readme, {"summary": ""})
        self.assertEqual(re.findall(r"\d[\d.,]* (?:ms|MB/s|s/GB|records/s)(?! of linger)", prose), [])

    def test_the_summary_has_the_medians_of_the_page_and_says_where_kafka_is_ahead(self):
        blocks = dict.fromkeys(BESIDE_KAFKA, "") | {
            "latency": comparison_with_kafka("latency", {"acknowledged p50": [7, 6, 5, 9]}),
            "kafka": comparison_with_kafka("kafka", {"lasting throughput": [900, 1100, 1000, 20]}),
        }
        text = summary(page_of(machine="Machine: A.", **blocks))
        shown = table_cells(text)
        self.assertEqual(len(shown), 12)
        self.assertLess(
            shown.items(), (table_cells(blocks["latency"]) | table_cells(blocks["kafka"])).items()
        )
        defaults, cached, synced = re.findall(r"Kafka is ahead (.*)", text)
        self.assertEqual(
            re.findall(r"\((.*?)\)", defaults), ["6.00 against 7.00 ms", "1,100 against 900 MB/s"]
        )
        self.assertEqual(
            cached,
            "for *no rate limit* in lasting throughput (1,100 against 1,000 MB/s, but the runs overlap).",
        )
        self.assertEqual(synced, "in none of them.")
        self.assertIn("dmq 1.2.3, Kafka 4.5.6", text)

    def test_a_side_that_fills_the_cores_is_marked_and_gets_no_chart(self):
        half = len(os.sched_getaffinity(0)) * 0.45
        cores = {"cores of the brokers": [0, half, 0, half], "cores of the load": [half, half, 0, 0]}
        with self.assertRaisesRegex(BenchmarkError, "filled the cores"):
            comparison_with_kafka("latency", cores)
        table = comparison_with_kafka("kafka", cores)
        for text in (
            table,
            summary(page_of(machine="Machine: A.", **dict.fromkeys(BESIDE_KAFKA, "") | {"kafka": table})),
        ):
            marked = {column for (_, _, column), one in table_cells(text).items() if one.endswith(FULL)}
            self.assertEqual(marked, {"Kafka, page cache (default)"})

    def test_a_table_that_is_older_than_a_release_or_names_no_version_is_found(self):
        page = page_of(machine="A", a="(dmq 0.10.0, Kafka 0.1.0)", b="(dmq 0.10.0; dmq 0.9.0)", c="")
        self.assertEqual(outdated_blocks(page, "0.9.0"), ["c names no version"])
        self.assertEqual(outdated_blocks(page, "0.10.0-rc.1"), ["b is of dmq 0.9.0", "c names no version"])

    def test_a_part_from_another_machine_says_so(self):
        page = page_of(machine="Machine: A.", x="old", y="old")
        self.assertEqual(read_blocks(with_table(page, "x", "new", "A"))["x"], "new")
        self.assertEqual(read_blocks(with_table(page, "x", "new", "B"))["x"], "new\n\nMeasured on B.")
        self.assertEqual(read_blocks(with_machine(page, "A")), read_blocks(page))
        moved = read_blocks(with_table(with_machine(page, "B"), "x", "new", "B"))
        self.assertEqual(moved, {"machine": "Machine: B.", "x": "new", "y": "old\n\nMeasured on A."})


class FigureTests(unittest.TestCase):
    def test_numbers_have_three_digits(self):
        values = [None, 0.046, 1.234, 9.996, 99.96, 12345]
        self.assertEqual([number(one) for one in values], ["", "0.05", "1.23", "10.0", "100", "12,300"])

    def test_a_figure_is_converted_or_refused_but_never_shown_in_a_wrong_unit(self):
        figure = {"name": "p50", "unit": "us", "median": 3000, "baselineMedian": 1500, "ratio": 2}
        figure["references"] = {"C": 500, "other": None}
        figure["range"] = figure["baselineRange"] = {"lowest": 1000, "highest": 4000}
        figure["ratioRange"] = {"lowest": 1, "highest": 3}
        figure["referenceRanges"] = {"C": {"lowest": 250, "highest": 750}}
        expected = {"dmq": (3, 1, 4), "baseline": (1.5, 1, 4), "ratio": (2, 1, 3), "C": (0.5, 0.25, 0.75)}
        run = Comparison({"benchmark": "b", "settings": {}, "figures": [figure]})
        self.assertEqual(run.figure("p50", "ms"), expected)
        with self.assertRaises(BenchmarkError):
            run.figure("p50", "s")

    def test_ratios_are_those_of_the_same_round(self):
        rounds = [{"a": {"x": own}, "b": {"x": base}} for own, base in [(1, 2), (2, 1), (6, 3)]]
        expected = "| x | 2.00 (1.00..6.00) | 2.00 (1.00..3.00) | 2.00 (0.50..2.00) |"
        self.assertEqual(comparison_table(rounds).splitlines()[-1], expected)

    def test_each_round_begins_with_another_side_and_lists_them_in_their_order(self):
        clock = iter(range(4))
        rounds = alternate(dict.fromkeys("ab", lambda: {"turn": next(clock)}), 2)
        self.assertEqual([[side["turn"] for side in one.values()] for one in rounds], [[0, 1], [3, 2]])

    def test_a_chart_of_a_report_becomes_a_file_with_its_colours_and_a_legend(self):
        report = "<style>body { margin: 0; } .run0 { --run: #0072b2; }</style>" + "".join(
            f'<svg viewBox="0 0 560.0 300.0" role="img" aria-label="{name}"><text>{name}</text></svg>'
            for name in "ABC"
        )
        chart = stand_alone_chart(report, "B", "title", ["one", "two"])
        texts = [text.text for text in ElementTree.fromstring(chart).findall(".//{*}text")]
        self.assertEqual(texts, ["title", "one", "two", "B"])
        self.assertIn("#0072b2", chart)
        with self.assertRaises(BenchmarkError):
            stand_alone_chart(report, "D", "title", [])

    def test_the_chart_shows_the_run_with_the_median_p99(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for p99 in (1000, 90, 200):
            (folder / str(p99)).write_text(json.dumps({"acknowledgementMicroseconds": {"p99": p99}}))
        self.assertEqual(typical_run(folder.iterdir()).name, "200")


class RunTests(unittest.TestCase):
    """With a dmq-bench that fails for `fail`, and otherwise prints the square of the number of its calls."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.set_version("1.2.3")
        count = 'echo >>"$0.calls"; n=$(wc -l <"$0.calls")'
        self.install(
            "dmq-bench", f'[ $1 != fail ] || exit 1; {count}; echo \'{{"side": "a", "x": \'$((n * n))}}'
        )
        (self.root / PAGE).parent.mkdir(parents=True)
        (self.root / PAGE).write_text(page_of(machine="", bad="old", good="old", latency="old"))
        shutil.copy(ROOT / README, self.root)
        parts = {"bad": lambda measured: measured.comparison("fail"), "good": self.good, "latency": None}
        self.enterContext(mock.patch.dict(PARTS, parts, clear=True))
        self.enterContext(mock.patch("os.sync"))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def install(self, name, script):
        (self.root / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.root / name).chmod(0o755)

    def set_version(self, version):
        self.install("dmq", f"echo dmq {version}")

    @staticmethod
    def good(measured: Measurements):
        return f"{measured.versions}: {cell(spread(measured.repeated('tls', 'side'), 'a', 'x'))}"

    def report(self, *only, continues=False):
        usual = {
            "program": self.root / "dmq",
            "directory": self.root,
            "repeat": 3,
            "smoke": False,
            "kafka": None,
        }
        write_report(argparse.Namespace(only=list(only), continues=continues, **usual), self.root)
        return self.blocks()["good"]

    def blocks(self):
        return read_blocks((self.root / PAGE).read_text())

    def test_a_repeated_command_gives_medians_with_their_range(self):
        self.assertEqual(self.report("good"), "dmq 1.2.3: 4.00 (1.00..9.00)")

    def test_a_failed_part_keeps_its_table_and_does_not_stop_the_others(self):
        with self.assertRaisesRegex(BenchmarkError, "failed: bad;"):
            self.report()
        self.assertEqual([self.blocks()[part][:3] for part in ("bad", "good")], ["old", "dmq"])

    def test_the_readme_keeps_its_chart_without_kafka(self):
        del PARTS["bad"]
        self.report()
        self.assertRegex(self.output.getvalue(), r"\d s +latency +skipped: it needs --kafka")
        self.assertEqual((self.root / README).read_bytes(), (ROOT / README).read_bytes())

    def test_a_run_is_continued_only_on_request_and_with_its_version_and_machine(self):
        first = self.report("good")
        self.assertEqual(self.report("good", continues=True), first)
        self.assertNotEqual(self.report("good"), first)
        with mock.patch("platform.release", lambda: "0.1"), self.assertRaises(BenchmarkError):
            self.report("good", continues=True)
        self.set_version("1.2.4")
        with self.assertRaises(BenchmarkError):
            self.report("good", continues=True)
        self.assertIn("the saved results are of dmq 1.2.3", self.output.getvalue())
