"""The web console in a real browser: console.py --bootstrap HOST:PORT.

People start on the front page. With at most five clicks, or by keyboard alone, they reach the record at which a
group stands still, the next deletion of a topic, and a change of offsets with its preview.
"""

import argparse
import base64
import json
import struct
import sys
import time
import traceback
import urllib.request

from browser import Browser
from confluent_kafka.admin import (
    AclBinding, AclOperation, AclPermissionType, AdminClient, NewTopic, ResourcePatternType, ResourceType,
    ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion)
from frames import request, text_field
from waiting import PATIENCE_SECONDS, wait_for

HOUR = 3_600_000
TOPIC = "orders"
GROUP = "billing"
# Widths and themes do not depend on each other: each is there once with a mouse, and once more by keyboard.
LOOKS = [(375, "dark"), (1440, "light")]
# Text of users that would be something else in a page that takes it for markup.
MARKUP = "<img src=x onerror='window.hacked=1'><script>window.hacked=1</script>"
RIGHT_TO_LEFT = "\u202eעברית\u202c שלום"


def say(text):
    print(f"ok: {text}", flush=True)


def ask(address, path, body=None):
    request = urllib.request.Request(f"http://{address}{path}", json.dumps(body).encode() if body else None)
    with urllib.request.urlopen(request) as response:
        return json.load(response)


def commit(address, group, topic, partition, offset, timestamp):
    """OffsetCommit version 1, the only one in which the client says when it has committed."""
    body = text_field(group) + struct.pack(">i", -1) + text_field("") + struct.pack(">i", 1) + text_field(topic)
    body += struct.pack(">iiqqh", 1, partition, offset, timestamp, -1)
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        # FindCoordinator creates the topic of the coordinators.
        found = request(address, 10, 0, text_field(group))
        code, port = struct.unpack(">hi", found[:2] + found[-4:])
        if code == 0:
            code = struct.unpack(">h", request(f"{found[8:-4].decode()}:{port}", 8, 1, body)[-2:])[0]
        if code == 0:
            return
        assert code in (14, 15, 16) and time.monotonic() < deadline, f"not committed: error {code}"
        time.sleep(0.05)


def prepare(address):
    now = int(time.time() * 1000)
    ask(address, "/api/v1/metadata/topics", {
        "topicName": TOPIC, "numPartitions": 2, "config": {"retention.ms": str(6 * HOUR)}})
    # Another broker may learn later that it leads a partition.
    wait_for("the leaders", lambda: len(ask(address, f"/api/v1/storage/topics/{TOPIC}/records")["partitions"]) == 2)
    values = [f"order {number}" for number in range(40)]
    values[7] = json.dumps({"customer": MARKUP, "total": 12345678901234567890})
    values[8], values[9] = RIGHT_TO_LEFT, "x" * 1_000_000
    for start in (0, 20):
        ask(address, f"/api/v1/storage/topics/{TOPIC}/partitions/0", {"records": [
            {"key": f"key-{start + place}", "value": value, "timestamp": now - HOUR, "headers": {"source": "shop"}}
            for place, value in enumerate(values[start:start + 20]) if start + place != 9]})
    return now


class Person:
    """Uses the console, and counts clicks."""

    def __init__(self, browser, address):
        self.browser = browser
        self.address = address
        self.clicks = 0

    def start(self, width, theme):
        self.clicks = 0
        self.browser.look(width, theme)
        self.browser.open("about:blank")
        self.browser.open(f"http://{self.address}/")
        self.sees("Brokers online")

    def sees(self, *texts):
        found = " || ".join(f"document.body?.innerText.includes({json.dumps(text)})" for text in texts)
        self.browser.wait(found)

    FIND = """(() => {
        const all = [...(document.querySelector('dialog:last-of-type') ?? document).querySelectorAll('a, button')];
        return all.find((one) => one.checkVisibility() && [one.innerText.trim(), one.ariaLabel].includes(TEXT));
    })()"""

    def find(self, text):
        return self.FIND.replace("TEXT", json.dumps(text))

    def click(self, text):
        """Clicks in the middle of a link or button, as a mouse does."""
        script = self.find(text)
        # A response may move the element before the click arrives. Such a click is dropped, and repeated.
        # After a click on a link, the old page stays until the browser sends hashchange.
        for _ in range(5):
            place = self.browser.wait(f"""(() => {{
                const one = {script};
                if (window.isLeaving || !one || one.disabled) return null;
                one.scrollIntoView({{ block: 'center', behavior: 'instant' }});
                window.missed = true;
                document.removeEventListener('click', window.aim, true);
                window.aim = (event) => {{
                    window.missed = !{script}?.contains(event.target);
                    if (window.missed) {{ event.preventDefault(); event.stopPropagation(); }}
                    window.isLeaving = !window.missed && one.matches('a[href^="#"]') && one.href !== location.href;
                    addEventListener('hashchange', () => {{ window.isLeaving = false; }}, {{ once: true }});
                }};
                document.addEventListener('click', window.aim, {{ capture: true, once: true }});
                const box = one.getBoundingClientRect();
                return [box.x + box.width / 2, box.y + box.height / 2];
            }})()""")
            for kind in ("mousePressed", "mouseReleased"):
                self.browser.call("Input.dispatchMouseEvent", type=kind, x=place[0], y=place[1], button="left",
                                  clickCount=1)
            if not self.browser.run("window.missed === true"):
                break
        else:
            raise AssertionError(f"the mouse does not reach {text}")
        self.clicks += 1
        assert self.clicks <= 5, "more than five clicks"

    def press(self, text):
        """Reaches a link or button with the Tab key only, and presses Enter."""
        script = self.find(text)
        self.browser.wait(f"{script} !== undefined && !{script}.disabled")
        for _ in range(60):
            if self.browser.run(f"document.activeElement === {script}"):
                outline = self.browser.run("getComputedStyle(document.activeElement).outlineStyle")
                assert outline != "none", f"the focus on {text} cannot be seen"
                return self.browser.key("Enter")
            self.browser.key("Tab")
        raise AssertionError(f"{text} is not reached with the Tab key")

    def fits(self, width):
        """Nothing makes the page wider than the window."""
        found = self.browser.run("document.documentElement.scrollWidth")
        assert found <= width, f"{self.browser.run('location.hash')}: {found} pixels in a window of {width}"


def record(person, act):
    person.sees(f"Group {GROUP} is stalled")
    act("Show the record")
    person.sees("key-7")
    person.browser.wait("document.querySelector('tr.wanted') !== null")
    person.browser.wait("document.querySelector('.record pre') !== null")


def deletion(person, act):
    act("Topics")
    person.browser.wait("document.querySelector('[data-label=Status] .good') !== null")
    act(TOPIC)
    person.sees("Key contains")
    act("Partitions")
    person.sees("in 5 h")
    person.sees("Retention deletes whole segments. Next are offsets 0 to 38 of partition 0")


def offsets(person, act):
    act("Show the group")
    person.sees("No member of the group is running.")
    act("Reset offsets")
    act("Preview")
    person.sees("The group reads 7 records again and skips 0.")


def check(address):
    now = prepare(address)
    commit(address, GROUP, TOPIC, 0, 7, now - HOUR)
    with Browser() as browser:
        person = Person(browser, address)
        for width, theme in LOOKS:
            for journey in (record, deletion, offsets):
                person.start(width, theme)
                journey(person, person.click)
                person.fits(width)
                back = browser.run("getComputedStyle(document.body).backgroundColor")
                brightness = sum(int(part) for part in back[4:-1].split(",")[:3])
                assert (brightness < 200) == (theme == "dark"), f"{theme}: {back}"
            say(f"three journeys with a mouse, {theme}, {width} pixels")
        for journey, look in zip((record, deletion, offsets), ((1440, "dark"), (375, "light"), (1440, "dark"))):
            person.start(*look)
            journey(person, person.press)
        say("three journeys with the keyboard")
        # The preview of the last journey is still there.
        person.press("Reset the offsets")
        person.sees("The offsets of 1 partition are changed.")
        moved = ask(address, f"/api/v1/groups/{GROUP}")["offsets"][0]["offset"]
        assert moved == 0, moved
        say("offsets change after the preview only")
        text(person)
        decoding(browser)
        actions(person)
        search(person)
        quiet(person)
        assert browser.faults == [], browser.faults
        foreign = [url for url in browser.requests if not url.startswith((f"http://{address}/", "about:", "data:"))]
        assert foreign == [], foreign
        say("no errors, and no request to another origin")


def text(person):
    """Everything that users write is shown as text."""
    browser, address = person.browser, person.address
    ask(address, f"/api/v1/storage/topics/{TOPIC}/partitions/1", {"records": [
        {"key": MARKUP, "value": MARKUP}, {"keyBase64": "AP+A", "valueBase64": "AAEC/w=="},
        {"key": RIGHT_TO_LEFT, "value": "x" * 900_000 + "end"}]})
    person.start(1440, "light")
    browser.open(f"http://{address}/#/topics/{TOPIC}/records?partition=1&offset=0")
    person.sees(MARKUP)
    person.sees("0x000102ff")
    person.sees("⟨U+202E⟩")
    browser.run("[...document.querySelectorAll('button.open')].at(-1).click()")
    browser.wait("document.body.innerText.includes('Show all 900,003 characters')")
    browser.run("[...document.querySelectorAll('button')].find((one) => one.innerText.startsWith('Show all')).click()")
    browser.wait("[...document.querySelectorAll('pre')].some((one) => one.textContent.endsWith('xend'))")
    assert browser.run("window.hacked === undefined && document.querySelector('main img, main script') === null")
    say("markup, binary data, right-to-left text and long lines are text")


AVRO = {"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]},
    {"name": "parent", "type": ["null", "Order"]}, {"name": "counts", "type": {"type": "array", "items": "int"}},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}]}
PROTO = """syntax = "proto3"; package shop;
message Order { // the first message is that of the data
  int64 id = 1; string note = 2; repeated int32 counts = 3; Kind kind = 4; map<string, int32> sizes = 5;
  message Inner { bool ok = 1; } oneof more { Inner inner = 6; } reserved 9; }
enum Kind { NONE = 0; LARGE = 1; }"""


def decoding(browser):
    """The decoders against bytes that were encoded by hand from the two specifications."""

    def decode(kind, data, schema=""):
        call = f"decode(new Uint8Array({list(data)}), {json.dumps(kind)}, {json.dumps(schema)})"
        return browser.run(f"import('/console/decoders.js').then(({{ decode }}) => {call})")

    large = (1 << 63) - 1
    varint = bytes([0xFE] + [0xFF] * 8 + [0x01])
    avro = varint + b"\x02\x04hi\x00\x04\x02\x04\x00\x04\xff\x85"
    order = {"id": large, "note": "hi", "parent": None, "counts": [1, 2], "price": "-1.23"}
    for data in (avro, b"\0\0\0\0\x07" + avro):
        found = json.loads(decode("avro", data, json.dumps(AVRO)))
        assert found == order, found
    proto = b"\x08" + bytes([0xFF] * 8 + [0x7F]) + b"\x12\x02hi\x1a\x02\x01\x02\x20\x01\x2a\x05\x0a\x01k\x10\x05\x32\x02\x08\x01"
    order = {"id": str(large), "note": "hi", "counts": [1, 2], "kind": "LARGE", "sizes": {"k": 5}, "inner": {"ok": True}}
    for data in (proto, b"\0\0\0\0\x07\0" + proto):
        found = json.loads(decode("protobuf", data, PROTO))
        assert found == order, found
    assert json.loads(decode("protobuf", proto))["1"] == large
    text = '{"a":[1,{}],"b":12345678901234567890,"c":"x, {\\"} y"}'
    assert json.loads(decode("json", text.encode())) == json.loads(text)
    assert "12345678901234567890" in decode("auto", text.encode())
    assert decode("hex", b"\0A").startswith("00000000  00 41 ") and decode("text", b"[1") == "[1"
    say("Avro, Protobuf and JSON")


def actions(person):
    """A topic from its creation to its deletion, each change with its effect before it is made."""
    browser = person.browser

    def fill(label, text):
        found = f"""[...document.querySelectorAll('dialog:last-of-type label')]
            .find((one) => one.innerText.startsWith({json.dumps(label)}))"""
        browser.wait(f"{found} !== undefined")
        browser.run(f"{found}.querySelector('input, textarea').select()")
        browser.type(text)

    person.start(1440, "light")
    browser.open(f"http://{person.address}/#/topics")
    person.click("Create topic")
    fill("Name", "shop.events")
    fill("Retention", "2d")
    person.sees("of replicas. Records are kept for 2d.")
    person.click("Create")
    browser.wait("location.hash === '#/topics/shop.events'")
    # People click before responses have arrived.
    browser.delay(300)
    person.click("Records")
    person.click("Produce record")
    fill("Key", "k1")
    fill("Value", '{"a": 1}')
    person.click("Preview")
    person.sees("Appends one record to partition 0 of shop.events, as its first one.")
    browser.delay(0)
    person.clicks = 0
    person.click("Produce")
    person.sees("Written at offset 0")
    person.click("Configuration")
    browser.wait("document.querySelector('[aria-label=\"Change retention.ms\"]') !== null")
    browser.run("document.querySelector('[aria-label=\"Change retention.ms\"]').click()")
    fill("Value", "1h")
    person.click("Preview")
    person.sees("retention.ms changes from 172800000 (2 days) to 3600000 (60 min).")
    person.click("Change the setting")
    person.sees("retention.ms is changed.")
    person.clicks = 0
    person.click("Delete topic")
    person.sees("with 1 record")
    for part in ("shop.event", "s"):
        assert browser.run(f"{person.find('Delete topic')}.disabled"), "deletes before the name is typed"
        browser.type(part)
    person.click("Delete topic")
    person.sees("shop.events is deleted.")
    say("a topic is created, written, changed and deleted")


def search(person):
    """By key, with the keyboard shortcut."""
    person.start(1440, "light")
    person.browser.open(f"http://{person.address}/#/topics/{TOPIC}/records")
    person.sees("42 records")
    person.browser.key("/")
    person.browser.type("key-3")
    person.browser.key("Enter")
    person.sees("11 records found in 42")
    say("search by key")


def quiet(person):
    """A hidden page asks for nothing, even with a live tail, which asks once a second otherwise."""
    browser = person.browser
    person.click("Live tail")
    person.sees("0 new records/s")
    browser.run("""Object.defineProperty(document, 'hidden', { get: () => true, configurable: true });
        document.dispatchEvent(new Event('visibilitychange')); 0""")
    # What was under way when the page was hidden comes to its end.
    browser.run("new Promise((resolve) => setTimeout(resolve, 300))")
    before = len(browser.requests)
    browser.run("new Promise((resolve) => setTimeout(resolve, 1500))")
    assert len(browser.requests) == before, browser.requests[before:]
    say("a hidden page is quiet")


def login(address):
    """The listener needs a user; alice may describe the topic shown, and nothing else."""
    admin = AdminClient({"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT",
                         "sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": "secret"})
    credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096)
    user = UserScramCredentialUpsertion("alice", credential, "pässword".encode())
    entry = AclBinding(ResourceType.TOPIC, "shown", ResourcePatternType.LITERAL, "User:alice", "*",
                       AclOperation.DESCRIBE, AclPermissionType.ALLOW)
    done = list(admin.alter_user_scram_credentials([user]).values())
    done += admin.create_topics([NewTopic("shown"), NewTopic("hidden")]).values()
    done += admin.create_acls([entry]).values()
    for one in done:
        one.result(20)
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        browser.open(f"http://{address}/#/topics")
        person.sees("Sign in to dmq")
        browser.wait("document.activeElement.name === 'username'")
        browser.type("alice")
        browser.key("Tab")
        for password in ("wrong", "pässword"):
            browser.type(password)
            browser.key("Enter")
            if password == "wrong":
                person.sees("User or password are wrong.")
        person.sees("shown")
        assert not browser.run("document.body.innerText.includes('hidden')")
        browser.run("location.hash = '#/brokers'")
        person.sees("This page needs the permission Describe on the cluster.")
        kept = browser.run("JSON.stringify([localStorage, sessionStorage, document.cookie, location.href])")
        assert "ssword" not in kept and base64.b64encode("alice:pässword".encode()).decode() not in kept, kept
        assert browser.faults == [], browser.faults
        person.click("Sign out")
        person.sees("Sign in to dmq")
    say("a login with the permissions of the user, whose password the browser does not keep")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--bootstrap", required=True)
    parser.add_argument("--login", action="store_true", help="the listener needs a user")
    arguments = parser.parse_args()
    try:
        (login if arguments.login else check)(arguments.bootstrap)
    except Exception:
        traceback.print_exc(file=sys.stdout)
        sys.exit(1)


if __name__ == "__main__":
    main()
