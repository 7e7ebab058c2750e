"""dmq-bench report, in Chromium."""

import pytest

from bench_runs import BRIEF, bench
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
        assert browser.run("document.querySelectorAll('svg').length") == 5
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
