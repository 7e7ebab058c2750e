"""The traffic between racks in the web console: console_traffic.py HOST:PORT RACK SCREENSHOT_FOLDER."""

import pathlib
import sys

from browser import Browser
from console import Person
from console_pages import check_looks, visit


def main(address, rack, screenshots):
    with Browser() as browser:
        person = Person(browser, address)
        visit(person, "traffic", "No records have left their rack.")
        person.sees("Broker 2 is offline")
        person.click("Since each broker\u2019s start")
        person.sees(f"Most clients of logs are in {rack}")
        person.sees("NETWORK/BITS=zone-b")
        person.sees("zone-a → unknown")
        check_looks(person, "traffic", pathlib.Path(screenshots))
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(*sys.argv[1:])
