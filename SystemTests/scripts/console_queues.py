"""The queue that test_console.py has prepared, in the web console: console_queues.py HOST:PORT [KEY]."""

import sys

from browser import Browser
from console import Person
from console_pages import check_looks, visit
from console_steps import change, go, texts


def redrive(address: str) -> None:
    """The queue jobs has two dead letters."""
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        visit(person, "queues/jobs", "share.delivery.count.limit")
        change(person, "Redrive", {}, "Sends 2 dead letters back", "Send back")
        person.sees("2 dead letters sent back")
        fields = {"Value, with a unit if you like: 7d, 10 GiB": "1m"}
        change(person, "Change dmq.share.retry.backoff.ms", fields, "60000", "Change the setting")
        assert browser.faults == [], browser.faults


def main(address: str, key: str) -> None:
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        visit(person, "queues", "workers")
        assert texts(person, "td.number")[:4] == ["2", "1", "3", "4"]
        check_looks(person, "queues", None)
        go(person, "topics/jobs/consumers", "workers")
        person.click("workers")
        person.sees("4 dead letters not written yet")
        person.sees(f"The most frequent key is {key}")
        check_looks(person, "queue", None)
        person.sees("dead letters cannot be written")
        change(person, "Delete group", {}, "10 unfinished records", "Delete group")
        person.sees("There are no queues yet")
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    if len(sys.argv) > 2:
        main(sys.argv[1], sys.argv[2])
    else:
        redrive(sys.argv[1])
