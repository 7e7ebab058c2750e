"""The web console while three brokers fail in turn: console_outage.py --program DMQ --directory D."""

import argparse

from confluent_kafka.admin import AdminClient, NewTopic

from brokers import ONE_REPLICA, ScriptCluster
from browser import Browser
from console import Person, ask
from console_pages import check_looks, visit
from console_steps import go, texts
from topic_creation import create_topics
from waiting import wait_for


def check_worst_finding(person, words):
    def agrees():
        problems = ask(person.address, "/api/v1/overview")["problems"]
        shown = texts(person, ".state .message, .state .hint > bdi")
        return problems and shown == [problems[0]["message"], problems[0]["hint"]] and words in shown[0]

    person.sees(words)
    wait_for("the worst finding on top", agrees)
    check_looks(person, "overview", None)
    assert person.browser.run("document.querySelector('.chart').offsetTop") < 600


def check_one_down(person):
    check_worst_finding(person, "Broker 3")
    go(person, "brokers", "3 offline")
    voters = "[aria-label=Controllers] [data-label=State]"
    wait_for("the dead voter", lambda: texts(person, voters)[2:] == ["unreachable"])
    assert set(texts(person, "[data-label=Replicas] .error, [data-label=Replicas] .warning")) == {"3 offline"}
    check_looks(person, "brokers", None)
    go(person, "topics", "≥ 1")
    assert texts(person, "[data-label=Status]") == ["1 under-replicated", "1 offline"]
    go(person, "topics/single/partitions", "without 1 offline partition")
    go(person, "topics/single", "Partition 1 could not be read")
    go(person, "", "Without broker 3")
    person.sees("the charts lack brokers")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    options = parser.parse_args()
    cluster = ScriptCluster(options.program, options.directory, ["dmq.lanes=1", *ONE_REPLICA], 3)
    address = cluster.brokers[0].bootstrap
    admin = AdminClient({"bootstrap.servers": address, "log_level": 0})
    topics = [
        NewTopic("copied", 1, replica_assignment=[[2, 1, 3]]),
        NewTopic("single", 2, replica_assignment=[[1], [3]]),
    ]
    create_topics(admin, *topics)
    with Browser() as browser:
        person = Person(browser, address)
        browser.look(1440, "light")
        visit(person, "", "The cluster is healthy.")
        browser.wait("document.querySelector('.curve') !== null")
        # The broker that serves the page holds almost none of these bytes.
        ask(address, "/api/v1/storage/topics/single/partitions/0", {"value": "small"})
        ask(address, "/api/v1/storage/topics/single/partitions/1", {"value": "x" * 500 * 1024})
        person.sees("All replicas 500 KiB")
        browser.wait("document.querySelectorAll('.plot').length === 4")
        cluster.brokers[2].kill()
        check_one_down(person)
        cluster.brokers[1].kill()
        check_worst_finding(person, "majority")
        person.sees("1 of 3")
        go(person, "topics", "1 unreachable")
        go(person, "", "1 of 3")
        person.sees("without brokers 2, 3")
        assert texts(person, ".figures dd")[2].startswith("unknown")
        cluster.brokers[0].kill()
        person.sees("The broker does not respond.")
        assert texts(person, ".figures, .tag") == [], "the last state is still shown"
        assert browser.faults == [], browser.faults


if __name__ == "__main__":
    main()
