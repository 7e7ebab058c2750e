"""A tiered topic in the web console: console_tiers.py HOST:PORT STORE_FOLDER [SCREENSHOT_FOLDER]."""

import pathlib
import sys

from browser import Browser
from console import Person, ask
from console_pages import check_looks, visit


def main(address, store, screenshots=None):
    def write():
        ask(address, "/api/v1/storage/topics/events/partitions/0", {"records": [{"value": "a" * 5000}]})

    settings = {"remote.storage.enable": "true", "dmq.remote.upload.interval.ms": "100"}
    ask(address, "/api/v1/metadata/topics", {"topicName": "events", "config": settings})
    write()
    with Browser() as browser:
        person = Person(browser, address)
        visit(person, "topics/events/partitions", "1 segment")
        store.rename(store.with_name("unmounted"))
        write()
        person.sees("there is no such folder")
        check_looks(person, "tiers", screenshots)
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(sys.argv[1], *map(pathlib.Path, sys.argv[2:]))
