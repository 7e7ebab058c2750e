"""The mirror that test_console.py has prepared, in the web console: console_mirrors.py HOST:PORT."""

import sys

from browser import Browser
from console import Person
from console_pages import check_looks, visit
from console_steps import texts


def main(address: str) -> None:
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        visit(person, "mirrors", "paused")
        assert texts(person, "td.number")[:2] == ["1", "3"]
        check_looks(person, "mirrors", None)
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(sys.argv[1])
