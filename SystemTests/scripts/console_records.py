"""Records, long lists and charts in the web console: console_records.py HOST:PORT DOWNLOAD_FOLDER."""

import json
import pathlib
import sys

from browser import Browser
from console import MARKUP, Person, ask, commit
from console_pages import check_looks, fill, visit
from console_steps import change, go, reload, texts
from waiting import wait_for

# 2023-11-14 22:13:20 UTC
START = 1_700_000_000_000
DOCUMENT = json.dumps({"note": MARKUP + '": \\', "total": 12345678901234567890, "paid": True})
KEYS = "[data-label=Key]"


def create(address, topic, *partitions):
    ask(
        address,
        "/api/v1/metadata/topics",
        {
            "topicName": topic,
            "numPartitions": len(partitions),
            "config": {"retention.ms": "-1", "message.timestamp.after.max.ms": str(2**63 - 1)},
        },
    )
    for number, records in enumerate(partitions):
        ask(address, f"/api/v1/storage/topics/{topic}/partitions/{number}", {"records": records})


def check_order(person):
    """One partition has all old records, and the other all new ones."""
    keys = [f"k{number}" for number in range(140)]
    records = [{"key": key, "timestamp": START + 1000 * number} for number, key in enumerate(keys)]
    create(person.address, "events", records[:70], records[70:])
    visit(person, "topics/events", "k139")
    person.click("Show more")
    wait_for("the newest", lambda: texts(person, KEYS)[:100] == keys[::-1][:100])
    fill(person, "Order", "earliest")
    person.click("Search")
    wait_for("the oldest", lambda: texts(person, KEYS)[:50] == keys[:50])
    assert texts(person, "time")[0] == "2023-11-15 03:43:20 UTC+5:30"
    check_looks(person, "records", None)
    for label, text in {"Key": "k6", "Order": "time", "Time": "2023-11-15T03:44:28"}.items():
        fill(person, label, text)
    person.click("Search")
    person.sees("2 records found")
    person.browser.call("Emulation.setTimezoneOverride", timezoneId="America/New_York")
    reload(person, "2 records found")
    assert texts(person, KEYS) == ["k68", "k69"]
    person.browser.run("history.back()")
    wait_for("the search before", lambda: texts(person, KEYS)[:50] == keys[:50])


def check_export(person, folder):
    browser = person.browser
    written = [{"value": DOCUMENT}, {"value": "x" * 9000}, {"valueBase64": "AP8=", "timestamp": 2**63 - 1}]
    create(person.address, "odd", written)
    go(person, "topics/odd/records?partition=0&offset=0", "Copy value")
    person.sees("out of range")
    # Opening a second record must leave the first one whole.
    person.press("0 : 2")
    person.sees("Copy as base64")
    assert json.loads(texts(person, "pre")[0]) == json.loads(DOCUMENT)
    assert texts(person, "pre .json-key") == ['"note"', '"total"', '"paid"']
    assert texts(person, "pre .json-number, pre .json-literal") == ["12345678901234567890", "true"]
    browser.call("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
    browser.run("window.board = navigator.clipboard; 0")
    person.press("Copy as base64")
    wait_for("the copy", lambda: browser.run("board.readText()") == "AP8=")
    # As on a page that comes from another host without TLS.
    browser.run("delete Navigator.prototype.clipboard")
    person.clicks = 0
    person.click("Copy value")
    wait_for("the copy without the Clipboard API", lambda: browser.run("board.readText()") == DOCUMENT)
    browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))

    def download(button, name):
        person.click(button)
        return wait_for(name, lambda: (folder / name).exists() and (folder / name).read_text())

    assert download("Download value", "odd-0-0.bin") == DOCUMENT
    lines = [json.loads(line) for line in download("Download", "odd.jsonl").splitlines()]
    assert [line.get("value") or line["valueBase64"] for line in lines] == [DOCUMENT, "x" * 9000, "AP8="]


def check_topic(person):
    for group in ("audit", "billing"):
        for partition in (0, 1):
            commit(person.address, group, "events", partition, 3, START)
    commit(person.address, "other", "odd", 0, 3, START)
    go(person, "", "stalled in 4 partitions")
    assert len([text for text in texts(person, ".note") if "stalled" in text]) == 1
    go(person, "topics/events/partitions", "Partition 1")
    person.browser.look(375, "light")
    change(person, "Add partitions", {"New number": "22"}, "from 2 to 22 partitions", "Add partitions")
    reload(person, "1 to 20 of 22")
    assert person.browser.run("document.querySelector('tbody').offsetHeight") < 20 * 80
    person.clicks = 0
    person.click("Next")
    assert texts(person, "[data-label=Partition]") == ["Partition 20", "Partition 21"]
    person.click("Delete topic")
    person.sees("Read by audit (0 members), billing (0 members).")
    person.browser.key("Escape")


def check_charts(person):
    """A prepared history, because a real one takes an hour. console_outage.py reads the brokers' own."""
    browser = person.browser
    points = [{"timestamp": START + 10_000 * step, "lag": step} for step in range(360) if step != 100]
    history = {**ask(person.address, "/api/v1/history"), "timestamp": START + 3_600_000, "points": points}
    browser.run(f"""const plain = fetch;
        window.fetch = async (path, options) =>
            path.includes('history') ? Response.json({json.dumps(history)}) : plain(path, options); 0""")
    go(person, "", "Offsets 359")
    assert texts(person, "[aria-pressed=true]") == ["1 h"]
    assert texts(person, ".plot text")[:3] == ["0", "200", "400"]
    assert len(texts(person, ".curve")) == 2, "the line crosses the missing sample"
    person.press("5 min")
    for key in ("Tab", "Tab", "Tab", "Home", "ArrowRight"):
        browser.key(key)
    person.sees("Offsets 330")
    browser.run("""const plot = document.querySelector('.plot'), box = plot.getBoundingClientRect();
        plot.dispatchEvent(new PointerEvent('pointermove', { clientX: box.left + box.width / 2 }))""")
    person.sees("Offsets 344")


def main(address, folder):
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        browser.call("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
        check_order(person)
        check_export(person, folder)
        check_topic(person)
        check_charts(person)
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]))
