"""dmq-bench report, in Chromium."""

import json
import re

import pytest

from bench_runs import BRIEF, bench, write
from scripts.browser import Browser

NAME = '<img src=x onerror=alert(1)> & "co"'


def table(browser, name):
    rows = browser.run(
        f"[...document.querySelectorAll('#{name} tbody tr')].map(r => [...r.cells].map(c => c.innerText))"
    )
    return {row[0]: row[1:] for row in rows}


@pytest.mark.seconds(15)
def test_two_results_stand_side_by_side_and_names_stay_text(system):
    broker = system.broker()
    common = [*BRIEF, "--json", "-b", broker.address]
    run = bench(system, "run", "latency", "--set", f"name={NAME}", "-o", "<b>a.json", *common).result
    search = ["limit", "latency", "--step", "500ms", "-o", "b.json"]
    # Small requests keep the search from filling the disk.
    for pair in ("acks=1", "batch.size=1", "buffer.memory=10000", "max.in.flight.requests.per.connection=1"):
        search += ["-X", pair]
    # On a busy machine no rate may last.
    steps = bench(system, *search, *common, status=None).result["limit"]["steps"]
    assert "acks" in bench(system, "report", "<b>a.json", "b.json").errors

    address = (system.folder / "report.html").as_uri()
    with Browser() as browser:
        browser.open(address)
        browser.wait("document.querySelector('#settings') !== null")
        figures, differences = table(browser, "figures"), table(browser, "differences")
        assert figures["workload"] == [NAME, "latency"]
        assert figures["written, records/s"][0] == f"{round(run['written']['recordsPerSecond']):,}"
        assert differences["acks"] == ["all", "1"]
        assert "partitions" in table(browser, "settings").keys() - differences.keys()
        assert browser.run("document.querySelector('h1').innerText") == "dmq-bench: <b>a and b"
        assert browser.run("document.querySelectorAll('img, b, script').length") == 0
        assert browser.run("document.querySelectorAll('svg').length") == 8
        tops = [
            browser.run(f"document.getElementById('{name}').offsetTop")
            for name in ("verdicts", "unlike", "figures", "differences", "settings")
        ]
        tops.insert(2, browser.run("document.querySelector('.charts').offsetTop"))
        assert tops == sorted(tops)
        dots = browser.run("document.querySelectorAll('[aria-label=\"p99 over rate\"] .run1 circle').length")
        assert dots == len({step["recordsPerSecond"] for step in steps}) > 0
        browser.look(400, "dark")
        assert browser.run("document.documentElement.scrollWidth") <= 400
        assert (browser.requests, browser.faults) == ([address], [])


def test_a_report_refuses_what_is_no_result_and_replaces_none(system):
    broker = system.broker()
    printed = bench(
        system, "produce", "--records", 1, "--json", "-o", "whole.json", "-b", broker.address
    ).output
    (system.folder / "printed.json").write_text(printed)
    assert "--output" in bench(system, "report", "printed.json", status=2).errors
    assert "missing.json" in bench(system, "report", "missing.json", status=2).errors
    assert "would replace" in bench(system, "report", "whole.json", "-o", "./whole.json", status=2).errors
    bench(system, "report", "whole.json")


def flow(counts, interval=1, latencies=(1_000_000, 1)):
    return {
        "nanoseconds": len(counts) * interval * 10**9,
        "intervalNanoseconds": interval * 10**9,
        "series": [{"records": count, "bytes": count, "latencies": latencies} for count in counts],
    }


def page(system, *changes):
    """The report of results that differ from a clean one by their `changes`. None removes a field."""
    clean = {
        "benchmark": "made up",
        "format": 1,
        "settings": {"topics": "1", "subscriptions": "1"},
        "written": flow([10, 10]),
        "read": flow([10, 10]),
        "check": {"lost": 0, "repeated": 0, "reordered": 0},
    }
    results = [{k: v for k, v in {**clean, **change}.items() if v is not None} for change in changes]
    files = [write(system, f"{place}.json", json.dumps(one)) for place, one in enumerate(results)]
    bench(system, "report", *files)
    return (system.folder / "report.html").read_text()


def lines(html, title):
    """The corners of each line of a chart: their x in pixels, and their y in the unit of the axis."""
    chart = re.search(f'aria-label="{title}">(.*?)</svg>', html)[1]
    ticks = re.findall(r'd="M[\d.]+ ([\d.]+)H[\d.]+"/><text[^>]*>([\d,.]+)', chart)
    zero, top, highest = float(ticks[0][0]), float(ticks[-1][0]), float(ticks[-1][1].replace(",", ""))
    return [
        [
            (float(x), round((zero - float(y)) / (zero - top) * highest))
            for x, y in re.findall(r"([\d.]+),([\d.]+)", points)
        ]
        for points in re.findall(r'<polyline[^>]* points="([^"]*)"', chart)
    ]


def test_each_result_begins_with_its_verdict_in_words(system):
    step = {"recordsPerSecond": 5, "fault": "the backlog grows"}
    cases = [
        ({}, "Passed", "0 lost"),
        ({"check": {"lost": 7}, "failures": 3, "firstError": "<late>"}, "FAILED", "7 lost"),
        ({"check": {"reordered": 2}}, "FAILED", "2 reordered"),
        ({"failures": 3, "firstError": "<late>"}, "FAILED", "3 failures, first: &#60;late&#62;"),
        ({"limit": {"steps": [step]}}, "FAILED", "at 5 records/s the backlog grows"),
        ({"interrupted": True}, "FAILED", "interrupted"),
        ({"generatorLimits": ["it was busy"]}, "Passed, with doubts", "generator was a limit"),
        ({"offeredRecordsPerSecond": 50, "offeredNanoseconds": 10**9}, "Passed, with doubts", "50 records/s"),
    ]
    top = page(system, *(change for change, _, _ in cases)).split("<svg")[0]
    verdicts = re.findall(r'<section class="verdict.*?<h2>. (.*?)</h2>(.*?)</section>', top, re.DOTALL)
    for (_, headline, reason), (shown, text) in zip(cases, verdicts, strict=True):
        assert shown == headline and text.count(reason) == 1


def test_the_backlog_is_what_all_subscriptions_have_yet_to_read(system):
    html = page(
        system,
        {"written": flow([10, 10, 10]), "read": flow([0, 5, 15, 10])},
        # Each record is read three times, and the intervals of the longer flow were merged.
        {
            "settings": {"topics": "2", "subscriptions": "6"},
            "written": flow([10, 10, 10]),
            "read": flow([20, 40, 30], interval=2),
        },
        {"read": flow([12, 4])},
        {"settings": {"topics": "1"}, "read": None, "check": None},
        {"settings": {"subscriptions": "1", "reading": "assigned", "consumers": "2", "partitions": "1"}},
    )
    backlogs = lines(html, "Backlog in records")
    assert [[y for _, y in line] for line in backlogs] == [
        [0, 10, 15, 10, 0],
        [0, 40, 30, 0],
        [0, 0, 4],
        [],
        [],
    ]
    assert backlogs[1][1][0] == backlogs[0][2][0]


def test_a_histogram_shows_the_share_of_each_latency(system):
    html = page(
        system,
        {"written": flow([4], latencies=(2_000_000, 2, 2_010_000, 1, 300_000_000, 1))},
        {"written": flow([9], latencies=(300_000_000, 9))},
    )
    first, second = ([c for c in line if c[1]] for line in lines(html, "Acknowledgement, histogram"))
    assert [y for _, y in first] == [75, 75, 25, 25]
    assert second == [(x, 100) for x, _ in first[2:]]
