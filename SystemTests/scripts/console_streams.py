"""The streams groups that test_console.py has prepared, in the web console: console_streams.py HOST:PORT."""

import sys

from browser import Browser
from console import Person
from console_pages import visit
from console_steps import go


def main(address: str) -> None:
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        visit(person, "groups/app", "0_0, 1_0")
        go(person, "groups/waiting", "The members get no tasks")
        person.sees("absent")
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(sys.argv[1])
