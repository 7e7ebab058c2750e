"""A node with a damaged topic in the web console: console_scrub.py HOST:PORT [SCREENSHOT_FOLDER]."""

import pathlib
import sys

from browser import Browser
from console import Person
from console_pages import check_looks, visit


def main(address, screenshots=None):
    with Browser() as browser:
        person = Person(browser, address)
        visit(person, "scrub", "Recent repairs")
        person.press("Scrub now")
        person.sees("Scrub all nodes now?")
        person.press("Start")
        person.sees("Some damage cannot be repaired.")
        person.sees("offsets ")
        check_looks(person, "scrub", screenshots)
        visit(person, "", "dmq cluster scrub --give-up")
        person.sees("The last scrub ended")
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(sys.argv[1], *map(pathlib.Path, sys.argv[2:]))
