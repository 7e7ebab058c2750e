"""Steps that the tests of the web console share."""

import json

from console_pages import fill


def go(person, path, text):
    """Opens a page without loading the console again."""
    person.browser.run(f"""new Promise((resolve) => {{
        addEventListener('hashchange', () => resolve(), {{ once: true }});
        location.hash = {json.dumps("#/" + path)};
    }})""")
    person.sees(text)


def reload(person, text):
    person.browser.run("window.isOld = true")
    person.browser.call("Page.reload")
    person.browser.wait("!window.isOld")
    person.sees(text)


def texts(person, selector):
    found = f"document.querySelectorAll({json.dumps(selector)})"
    return person.browser.run(f"[...{found}].map((one) => one.textContent.trim())")


def change(person, button, fields, effect, action):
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
