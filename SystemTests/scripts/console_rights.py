"""The web console while a user gets one right after another: console_rights.py HOST:PORT DMQ OPTION...

The options log dmq in as an administrator. There are a topic orders, a group readers and a queue jobs.
The second record of orders is a dead letter of jobs.
"""

import subprocess
import sys

from browser import Browser
from console import Person
from console_access import sign_in
from console_steps import go, texts

CHANGES = ("Create", "Delete", "Add", "Produce", "Change", "Reset", "Redrive", "Scrub", "Pause", "Set ")
CHANGES += ("Edit",)
RECORD, LETTER = (f"topics/orders/records?partition=0&offset={offset}" for offset in (0, 1))
# The right to add, a page, a text that shows that it has loaded, and its buttons that change something.
STEPS = [
    (None, "groups", "There are no groups", []),
    (None, "queues", "There are no queues", []),
    (None, "schemas", "There are no schemas", []),
    (None, "transactions", "There are no transactional", []),
    (None, "users", "needs the permission Describe", []),
    ("describe topic:orders", "topics/orders", "Partition 0", []),
    (None, "topics/orders/consumers", "No consumer group", []),
    (None, "topics/orders/records", "needs the permission Read", []),
    ("read topic:orders", "topics/orders", "first order", []),
    (None, RECORD, "Copy link", []),
    (None, LETTER, "Copy link", []),
    ("describeconfigs topic:orders", "topics/orders/settings", "cleanup.policy", []),
    ("delete topic:orders", "topics/orders", "first order", ["Delete topic"]),
    ("write topic:jobs", "topics/jobs", "Partition 0", ["Produce record"]),
    (None, "schemas", "Register schema", []),
    ("create topic:new", "topics", "orders", ["Create topic"]),
    ("describe group:readers", "groups/readers", "Committed offset", []),
    ("describe group:jobs", "queues/jobs", "In flight", []),
    (None, LETTER, "Copy link", ["Delete topic", "Edit and send back"]),
    ("write topic:orders", RECORD, "Copy link", ["Delete topic", "Produce record", "Edit and resend"]),
    ("read group:readers", "groups/readers", "Committed offset", ["Reset offsets"]),
    ("describeconfigs cluster", "quotas", "There are no quotas", []),
    ("describe cluster", "", "Brokers online", []),
    (None, "acls", "User:bob", []),
    (None, "balance", "Broker 1", []),
    (None, "traffic", "broker.rack=ZONE", []),
    (None, "clients", "What would help", []),
    (None, "scrub", "Scrub", []),
    ("alter cluster", "users", "There are no SCRAM users", ["Create user"]),
]


def check_page(person, expected):
    assert texts(person, "main .note.error") == [], texts(person, "main")
    offered = [text for text in texts(person, "main button:not([hidden])") if text.startswith(CHANGES)]
    assert offered == expected, (person.browser.run("location.hash"), offered)


def main(address, dmq, *options):
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        browser.open(f"http://{address}/")
        sign_in(person, "bob", "secret")
        person.sees("no topics that you may see", "lacks the permission")
        check_page(person, [])
        pages = ["Topics", "Consumer groups", "Queues", "Schemas", "Transactions"]
        assert texts(person, "#navigation > *") == pages
        for right, page, text, buttons in STEPS:
            if right:
                subprocess.run([dmq, "acl", "add", "bob", *right.split(), *options], check=True)
            go(person, page, text)
            browser.wait("document.querySelector('h1') !== null")
            check_page(person, buttons)
        # Writing with a schema needs no permission to read.
        subprocess.run([dmq, "schema", "register", "jobs-value", *options], input=b'"long"', check=True)
        go(person, "topics/jobs", "Produce record")
        for button in ("Produce record", "Insert sample value", "Preview", "Produce"):
            person.press(button)
        person.sees("Written at offset 0")
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(*sys.argv[1:])
