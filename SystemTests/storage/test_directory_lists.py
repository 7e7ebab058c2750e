"""Entries of log.dirs that are empty, or are named like partitions."""

import re

import pytest
from confluent_kafka import Producer

from harness import Broker
from scripts.waiting import PATIENCE_SECONDS


@pytest.fixture
def working(system, monkeypatch):
    """The working directory of the brokers."""
    folder = system.new_path("working")
    folder.mkdir()
    monkeypatch.chdir(folder)
    return folder


def start(system, *settings):
    options = [word for setting in ("dmq.lanes=1", *settings) for word in ("--set", setting)]
    process, log = system.start("broker", system.dmq, "server", "--listen", "127.0.0.1:0", *options)
    broker = Broker(process, log)
    broker.log = log
    return broker


def dmq(system, broker, *words):
    finished = system.run(system.dmq, *words, "-b", broker.address)
    assert finished.status == 0
    return finished.output


def fill(system, broker, topic):
    dmq(system, broker, "topic", "create", topic, "--partitions", 4)
    producer = Producer({"bootstrap.servers": broker.address})
    for partition in range(4):
        producer.produce(topic, "<record>", partition=partition)
    assert producer.flush(PATIENCE_SECONDS) == 0


def count(system, broker, topic):
    return dmq(system, broker, "consume", topic, "--exit").count("<record>")


@pytest.mark.parametrize("setting", ["log.dirs={},", "log.dir=, {}"])
def test_an_empty_entry_is_no_directory(system, working, setting):
    fill(system, start(system, setting.format(system.new_path("data"))), "events")
    assert not list(working.iterdir())


@pytest.mark.parametrize("form", ["log.dirs={0},", "metadata.log.dir={0} log.dirs={1},"])
def test_an_empty_entry_does_not_repeat_the_working_directory(system, working, form):
    settings = form.format(working, system.new_path("data")).split()
    for _ in range(2):
        assert start(system, *settings).stop() == 0


def test_an_empty_entry_stops_the_start_while_the_working_directory_has_data(system, working):
    data = system.new_path("data")
    broker = start(system, f"log.dirs={data},.")
    fill(system, broker, "old")
    broker.stop()
    assert list(working.glob("old-*"))
    refused = system.run(system.dmq, "server", "--listen", "127.0.0.1:0", "--set", f"log.dirs={data},")
    assert refused.status != 0
    named = re.search(r'replace the empty entry by ([^"\s]+)', refused.output)[1]
    broker = start(system, f"log.dirs={data},{named}")
    assert count(system, broker, "old") == 4


@pytest.mark.parametrize("form", ["metadata.log.dir={0} log.dirs={0}/data-0", "log.dirs={0},{0}/data-0"])
def test_a_log_directory_inside_another_is_no_partition(system, form):
    outer = system.new_path("outer")
    (outer / "data-0").mkdir(parents=True)
    settings = [setting.format(outer) for setting in form.split()]
    broker = start(system, *settings)
    fill(system, broker, "data")
    broker.kill()
    assert count(system, start(system, *settings), "data") == 4
    assert (outer / "data-0" / "data-0").is_dir()
    assert not list(outer.glob("*-stray"))
