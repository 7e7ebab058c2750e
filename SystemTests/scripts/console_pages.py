"""Every page of the web console, with two brokers: console_pages.py --program DMQ --directory D [--screenshots D]."""

import argparse
import base64
import itertools
import json
import pathlib
import time

import confluent_kafka

from brokers import ONE_REPLICA, ScriptCluster
from browser import Browser
from console import GROUP, HOUR, TOPIC, Person, ask, commit, prepare
from monitoring import produce
from topic_creation import create_topics
from waiting import wait_for

# Each with a text that it shows.
PAGES = {
    "overview": ("", "Show the record"), "topics": ("topics", "in 5 h"),
    "topic": (f"topics/{TOPIC}/partitions", "Retention deletes"),
    "records": (f"topics/{TOPIC}/records?partition=0&offset=7", "Headers"),
    "settings": (f"topics/{TOPIC}/settings", "retention.ms"), "groups": ("groups", "consumer (KIP-848)"),
    "stuck": (f"groups/{GROUP}", "Skip the record"), "members": ("groups/shipping", "packer"),
    "brokers": ("brokers", "Controllers"), "broker": ("brokers/2", "node.id"),
    "balance": ("balance", "Moves left"), "consumers": ("topics/tiny/consumers", "shipping"),
    "acls": ("acls", "Authorization is off"),
    "rejections": ("rejections", "raise max.message.bytes")}


def visit(person, path, text):
    person.clicks = 0
    person.browser.open("about:blank")
    person.browser.open(f"http://{person.address}/#/{path}")
    person.sees(text)


def fill(person, label, text):
    person.browser.run(f"""(() => {{
        const input = [...document.querySelectorAll('label :is(input, select)')]
            .find((one) => (one.ariaLabel ?? one.parentNode.textContent).startsWith({json.dumps(label)}));
        input.value = {json.dumps(text)};
        input.dispatchEvent(new Event('change'));
    }})()""")


def check_looks(person, name, folder):
    for width, theme in itertools.product((375, 1440), ("dark", "light") if folder else ("light",)):
        person.browser.look(width, theme)
        person.fits(width)
        height = person.browser.run("document.documentElement.scrollHeight")
        assert height < 5000, f"{name} is {height} pixels high in a window of {width}"
        if folder:
            picture = person.browser.call("Page.captureScreenshot")["data"]
            (folder / f"{name}-{width}-{theme}.png").write_bytes(base64.b64decode(picture))


def check_search(person, now):
    ask(person.address, f"/api/v1/storage/topics/{TOPIC}/partitions/0", {"records": [
        {"key": "late", "value": "refund", "timestamp": now, "headers": {"source": "support"}}]})
    moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime((now - HOUR // 2) / 1000))
    person.browser.call("Emulation.setTimezoneOverride", timezoneId="UTC")
    keys = "[...document.querySelectorAll('td[data-label=Key]')].map((one) => one.textContent).join()"
    for fields in ({"Value": "refund"}, {"Header": "source=support"}, {"Order": "time", "Time": moment}):
        visit(person, f"topics/{TOPIC}/records", "40 records")
        for label, text in fields.items():
            fill(person, label, text)
        person.click("Search")
        person.browser.wait(f"{keys} === 'late'")
    # The response to a search comes after the results of the next one.
    person.browser.run("""const plain = fetch;
        window.fetch = async (...given) => {
            window.fetch = plain;
            const response = await plain(...given);
            const text = await response.text();
            await new Promise((resolve) => { window.release = resolve; });
            return Object.assign(response, { text: async () => text, json: async () => JSON.parse(text) });
        }; 0""")
    fill(person, "Order", "earliest")
    person.click("Search")
    person.browser.wait("window.release !== undefined")
    fill(person, "Key", "key-39")
    person.click("Search")
    person.browser.wait(f"{keys} === 'key-39'")
    person.browser.run("release(); new Promise((resolve) => setTimeout(resolve))")
    fill(person, "Show values", "text")
    assert person.browser.run(keys) == "key-39", "records of an earlier search are shown"


def check_tail(person, cluster):
    """It shows the newest records, also if more of them match a search than it has room for."""
    visit(person, f"topics/{TOPIC}/records", "40 records")
    fill(person, "Value", "9")
    person.click("Live tail")
    person.sees("order 39")
    produce(cluster, TOPIC, 30_000, 1)
    person.sees("29999")
    # A search backwards reads in windows, and counts each record once.
    fill(person, "Value", "refund")
    person.click("Search")
    person.sees("1 record found in 30,040")


def check_retention(person):
    """The preview of a lower limit says that records are deleted, also if the topic had no limit before."""
    def preview(name, value, effect):
        visit(person, f"topics/{TOPIC}/settings", name)
        person.browser.run(f"document.querySelector('[aria-label=\"Change {name}\"]').click()")
        fill(person, "Value", value)
        person.click("Preview")
        person.sees(effect)

    # Each partition has only its active segment, which no size limit deletes.
    preview("retention.bytes", "0", "No record is deleted now")
    ask(person.address, f"/api/v1/metadata/topics/{TOPIC}/settings", {"retention.ms": "-1"})
    preview("retention.ms", "1ms", "records within minutes")


def check_move(person, folder):
    def show():
        visit(person, "brokers", "Controllers")
        person.sees("Under min ISR")
        fill(person, "All partitions", "tiny")
        person.click("Show")

    show()
    person.click("Reassign")
    fill(person, "Brokers with", "2, 1")
    person.click("Preview")
    person.sees("to broker 2.")
    check_looks(person, "move", folder)
    person.click("Move the replicas")
    wait_for("the new replica", lambda: len(
        ask(person.address, "/api/v1/storage/replication/status?topic=tiny")["partitions"][0]["isr"]) == 2)
    show()
    person.click("Elect a leader")
    person.sees("Broker 2 becomes the leader in place of broker 1.")
    person.click("Elect")
    person.sees("Broker 2 leads the partition.")


def check_balance(person):
    visit(person, "balance", "Moves left")
    for button, state in (("Pause", "Paused. No new moves"), ("Resume", "The balancer goes on")):
        person.press(button)
        person.sees(f"{button} the balancer?")
        person.press(button)
        person.sees(state)
    assert ask(person.address, "/api/v1/balance")["state"] != "paused"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--screenshots", type=pathlib.Path, help="an existing folder for pictures of all pages")
    options = parser.parse_args()
    settings = ["dmq.lanes=1", "auto.leader.rebalance.enable=false", "dmq.broker.silence.timeout.ms=0"]
    cluster = ScriptCluster(options.program, options.directory, settings + ONE_REPLICA, 2)
    address = cluster.brokers[0].bootstrap
    now = prepare(address)
    commit(address, GROUP, TOPIC, 0, 7, now - HOUR)
    client = confluent_kafka.admin.AdminClient({"bootstrap.servers": address})
    tiny = confluent_kafka.admin.NewTopic("tiny", 1, replica_assignment=[[1]], config={"max.message.bytes": "20"})
    create_topics(client, tiny)
    produce(cluster, "tiny", 1)
    consumer = confluent_kafka.Consumer({
        "bootstrap.servers": address, "group.id": "shipping", "group.protocol": "consumer", "client.id": "packer"})
    consumer.subscribe(["tiny"])
    wait_for("an assignment", lambda: consumer.poll(0.05) is None and consumer.assignment())
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        for name, (path, text) in PAGES.items():
            visit(person, path, text)
            check_looks(person, name, options.screenshots)
        visit(person, "groups", "Stable")
        consumer.close()
        check_move(person, options.screenshots)
        check_balance(person)
        check_search(person, now)
        check_tail(person, cluster)
        check_retention(person)
        rejections = ask(address, "/api/v1/rejections")["rejections"]
        own = [one for one in rejections if one["details"].get("client") == "dmq-rest" and "NOT_LEADER" in str(one)]
        assert own == [], f"the console fills the list of rejections: {own}"
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main()
