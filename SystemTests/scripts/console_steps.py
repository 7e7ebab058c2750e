"""Steps that the tests of the web console share."""

import json
from collections.abc import Mapping

from console import Person
from console_pages import fill


def go(person: Person, path: str, text: str) -> None:
    """Opens a page without loading the console again."""
    person.browser.run(f"""new Promise((resolve) => {{
        addEventListener('hashchange', () => resolve(), {{ once: true }});
        location.hash = {json.dumps("#/" + path)};
    }})""")
    person.sees(text)


def reload(person: Person, text: str) -> None:
    person.browser.run("window.isOld = true")
    person.browser.call("Page.reload")
    person.browser.wait("!window.isOld")
    person.sees(text)


def texts(person: Person, selector: str) -> list[str]:
    found = f"document.querySelectorAll({json.dumps(selector)})"
    return list(person.browser.run(f"[...{found}].map((one) => one.textContent.trim())"))


def change(person: Person, button: str, fields: Mapping[str, str], effect: str, action: str) -> None:
    """Opens a dialog, fills its form if it has one, reads the preview, and confirms it."""
    person.press(button)
    person.browser.wait("document.querySelector('dialog') !== null")
    for label, text in fields.items():
        fill(person, label, text)
    if fields:
        person.press("Preview")
    person.sees(effect)
    person.press(action)
    person.browser.wait("document.querySelector('dialog') === null")
