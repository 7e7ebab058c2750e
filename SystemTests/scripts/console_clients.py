"""The clients in the web console: console_clients.py HOST:PORT ODD_CLIENT_ID SCREENSHOT_FOLDER."""

import pathlib
import sys

from browser import Browser
from console import Person
from console_pages import check_looks, fill, visit


def main(address: str, odd_id: str, screenshots: str) -> None:
    first_row = "document.querySelector('tbody tr').textContent"
    with Browser() as browser:
        person = Person(browser, address)
        visit(person, "clients", "Raise its linger.ms")
        check_looks(person, "clients", pathlib.Path(screenshots))
        fill(person, "Sort by", "connections")
        person.sees(odd_id)
        assert browser.run("document.querySelectorAll('main img').length") == 0
        fill(person, "Sort by", "throttled")
        browser.wait(f"document.querySelector('tbody tr') && {first_row}.includes('capped')")
        person.click("Address")
        browser.wait(f"document.querySelector('tbody tr') && {first_row}.startsWith('127.0.0.1')")
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(*sys.argv[1:])
