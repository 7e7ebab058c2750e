"""The queue that test_console.py has prepared, in the web console: console_queues.py HOST:PORT KEY."""

import sys

from browser import Browser
from console import Person
from console_pages import check_looks, visit
from console_steps import change, go, texts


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
        change(person, "Delete group", {}, "10 unfinished records", "Delete group")
        person.sees("There are no queues yet")
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
