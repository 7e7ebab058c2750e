"""Schemas and decoded records in the web console, behind a proxy: console_schemas.py HOST:PORT FOLDER."""

import base64
import json
import pathlib
import sys

from browser import Browser
from console import MARKUP, Person, ask
from console_access import start_proxy
from console_pages import check_looks, fill
from console_steps import go, reload, texts

SUBJECT = f"a/b?#%{MARKUP}"
ID = {"name": "id", "type": "long", "doc": f"Größe {MARKUP}"}
NOTE = {"name": "note", "type": "string"}
LARGEST = str(2**63 - 1)
PROTO = """import "google/protobuf/timestamp.proto"; import "rules.proto";
message Address { string street = 1 [(rules.length) = 1]; }
message Order { string order_id = 1; google.protobuf.Timestamp at = 2; }"""


def order(*fields):
    return json.dumps({"type": "record", "name": "Order", "fields": fields}, indent=2, ensure_ascii=False)


def check_page(person, name):
    assert person.browser.run(
        "!window.hacked && !document.querySelector(':is(main, dialog) :is(img, script)')"
    )
    check_looks(person, name, None)


def choose_file(person, path, text, encoding):
    browser = person.browser
    path.write_text(text, encoding=encoding, newline="\r\n")
    browser.run("document.querySelector('textarea').value = ''")
    found = browser.call("Runtime.evaluate", expression="document.querySelector('[type=file]')")
    browser.call("DOM.setFileInputFiles", files=[str(path)], objectId=found["result"]["objectId"])
    assert browser.wait("document.querySelector('textarea').value") == text.lstrip("\ufeff"), encoding


def paste(person, text):
    person.browser.run("document.querySelector('textarea').select()")
    person.browser.type(text)


def register(person, version):
    person.press("Preview")
    person.press("Register")
    person.browser.wait(f"location.hash.endsWith('version={version}')")
    person.sees("GUID")


def check_registration(person, folder):
    person.press("Register schema")
    fill(person, "Subject", SUBJECT)
    for mark, encoding in (("", "utf-8-sig"), ("", "utf-16"), ("\ufeff", "utf-16-be"), ("", "cp1252")):
        choose_file(person, folder / "order.avsc", mark + order(ID), encoding)
    register(person, 1)
    person.sees(ID["doc"])
    assert texts(person, "h1, .figures dd") == [SUBJECT, "Avro", "1", "1", "BACKWARD"]
    person.press("Register schema")
    for text, verdict in (
        (order(ID), "already version 1"),
        ("{", "Invalid schema"),
        (order(ID, NOTE), "be refused"),
    ):
        paste(person, text)
        person.press("Check")
        person.sees(verdict)
    assert "note" in texts(person, "dialog .note li")[0]
    check_page(person, "refusal")
    paste(person, order({**ID, "doc": "new"}, {**NOTE, "default": ""}))
    register(person, 2)
    fill(person, "Compare with", "1")
    reload(person, "From version 1 to version 2")
    assert texts(person, "del") == [f'-       "doc": "{ID["doc"]}"']
    assert '"note"' in "".join(texts(person, "ins"))
    assert '"id"' not in "".join(texts(person, "ins"))
    check_page(person, "comparison")


def check_references(person, address):
    base = json.dumps({"type": "object", "properties": {MARKUP: {"description": MARKUP}}})
    ask(address, "/subjects/base/versions", {"schemaType": "JSON", "schema": base})
    go(person, "schemas", "JSON Schema")
    check_page(person, "subjects")
    person.browser.key("/")
    person.browser.type("A/B")
    assert texts(person, "td") == [SUBJECT, "Avro", "2", "2"]
    person.press("Register schema")
    fill(person, "Subject", "events-value")
    paste(person, '{"type": "object", "properties": {"base": {"$ref": "base.json"}}}')
    for line, verdict in (("base.json", "Write the reference"), ("base.json=base:latest", "is valid")):
        person.browser.run(f"document.querySelectorAll('textarea')[1].value = '{line}'")
        person.press("Check")
        person.sees(verdict)
    register(person, 1)
    assert texts(person, "td") == ["base.json", "base", "1"]
    person.press("base")
    person.sees(MARKUP)
    check_page(person, "subject")


def write(address, topic, *values):
    ask(address, "/api/v1/metadata/topics", {"topicName": topic, "numPartitions": 1})
    records = [{"valueBase64": base64.b64encode(value).decode()} for value in values]
    ask(address, f"/api/v1/storage/topics/{topic}/partitions/0", {"records": records})


def check_records(person, address):
    long = json.dumps({MARKUP: "x" * 5000 + "end"}).encode()
    write(address, "events", b"\0\0\0\0\1\xfe" + b"\xff" * 8 + b"\1", b"\0\0\0\0\3" + long, b"\0\0\0\1\xff")
    go(person, "topics/events/records", f'{{"id":{LARGEST}}}')
    for offset, text in enumerate((f'"id": {LARGEST}', 'xend"', "schema 511 is not registered")):
        person.press(f"0 : {offset}")
        person.sees(text)
    check_page(person, "records")
    fill(person, "Value contains", LARGEST)
    person.press("Search")
    person.sees("1 record found in 3")
    person.press("0 : 0")
    person.press("Schema 1")
    person.sees(ID["doc"])
    assert texts(person, "td") == [SUBJECT, "1"]
    check_page(person, "id")


def check_pasted(person, address):
    write(address, "foreign", b"\x0a\3elm", b"\0\0\0\0\x63\2\2\x0a\3o-1\x12\2\x08\1\x4d\1\1\0\0")
    go(person, "topics/foreign/records", "2 records")
    fill(person, "Show values as", "protobuf")
    person.sees('{"1":"o-1",')
    paste(person, "message {")
    person.sees("The schema cannot be used")
    paste(person, PROTO)
    person.sees('{"street":"elm"}')
    person.sees('{"order_id":"o-1","at":"1970-01-01T00:00:01Z"}')
    person.press("0 : 1")
    person.sees('"order_id": "o-1"')
    assert '"9": 257' in texts(person, "details pre")[0]
    # The first only begins like an ID. The second has an older version than the pasted one.
    write(address, "mixed", b"\0\x0aplain", b"\0\0\0\0\1\x0e")
    go(person, "topics/mixed/records", '{"id":7}')
    fill(person, "Show values as", "avro")
    paste(person, order(ID, NOTE))
    person.sees('{"id":0,"note":"plain"}')
    person.sees('{"id":7}')


def check_long_versions(person, address):
    for changed in ((), (20, 60), (1, 4999)):
        symbols = [f"{'B' if number in changed else 'A'}{number}" for number in range(5000)]
        schema = json.dumps({"type": "enum", "name": "E", "default": "A0", "symbols": symbols})
        added = ask(
            address, "/subjects/long/versions", {"schema": schema, "metadata": {"properties": {"by": MARKUP}}}
        )
    go(person, "schemas/long?version=2&compare=1", "27 equal lines")
    assert ["".join(text.split()) for text in texts(person, "del, ins")] == [
        '-"A20",',
        '+"B20",',
        '-"A60",',
        '+"B60",',
    ]
    go(person, "schemas/long?version=3&compare=1", "B4999")
    go(person, f"schemas?guid={added['guid']}", MARKUP)
    check_page(person, "metadata")
    go(person, "schemas/none", "not found")


def main(address, folder):
    with Browser() as browser:
        person = Person(browser, start_proxy(address))
        browser.look(1440, "light")
        browser.open(f"http://{person.address}/#/schemas")
        person.sees("There are no schemas")
        check_registration(person, pathlib.Path(folder))
        check_references(person, address)
        check_records(person, address)
        check_pasted(person, address)
        check_long_versions(person, address)
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main(*sys.argv[1:])
