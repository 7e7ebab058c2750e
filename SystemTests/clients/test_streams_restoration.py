"""How many changelog records java/streams/Counts.java restores under each group protocol."""

import re
import signal
import time

import pytest
from confluent_kafka import Producer

from harness import ROOT
from kafka_installation import KafkaInstallation
from mirror_sites import Site
from scripts.waiting import PATIENCE_SECONDS, wait_for

pytestmark = [pytest.mark.release, pytest.mark.kafka, pytest.mark.seconds(200)]

TASKS = 12
RECORDS = TASKS * 1000
SESSION_MS = 30_000
# The first assignment of either protocol waits 3 s, and this start comes after it.
LATE_START_SECONDS = 5
GROUP_SETTINGS = {
    "num.standby.replicas": 1,
    "acceptable.recovery.lag": 100,
    "session.timeout.ms": SESSION_MS,
    "heartbeat.interval.ms": 1000,
}
BROKER_SETTINGS = {
    **{f"group.streams.{key}": value for key, value in GROUP_SETTINGS.items()},
    "group.streams.min.session.timeout.ms": SESSION_MS,
    "group.streams.min.heartbeat.interval.ms": 1000,
    # Warm-ups of Kafka Streams 4.2 and 4.3 last this long.
    "group.streams.task.offset.interval.ms": 15_000,
    "group.initial.rebalance.delay.ms": 3000,
}
STATUS = re.compile(r"^state=(\w+) active=(\d+) standby=(\d+) restored=(\d+) copied=(\d+)$", re.M)


class Application:
    def __init__(self, kafka, protocol, store):
        self.kafka, self.protocol, self.store = kafka, protocol, store
        self.site = Site(kafka.system, BROKER_SETTINGS)
        self.site.dmq(f"topic create events --partitions {TASKS}")
        self.instances, self.logs = {}, []

    def start(self, *names):
        for name in names:
            settings = {
                "application.id": "counts",
                "bootstrap.servers": self.site.address,
                "group.protocol": self.protocol,
                "default.dsl.store": self.store,
                "state.dir": self.kafka.system.folder / f"state-{self.protocol}-{name}",
                "commit.interval.ms": 500,
                **(GROUP_SETTINGS if self.protocol == "classic" else {}),
            }
            command = self.kafka.command("Counts", *(f"{key}={value}" for key, value in settings.items()))
            self.instances[name] = self.kafka.system.start(f"{self.protocol}-{name}", *command)
            self.logs.append(self.instances[name][1])

    def stop(self, *names, kills=False):
        processes = [self.instances.pop(name)[0] for name in names]
        for process in processes:
            process.send_signal(signal.SIGKILL if kills else signal.SIGTERM)
        for process in processes:
            process.wait(PATIENCE_SECONDS)

    @staticmethod
    def status(log):
        state, *numbers = [("CREATED", 0, 0, 0, 0), *STATUS.findall(log.read_text())][-1]
        return state, *map(int, numbers)

    def records_read(self):
        """The changelog records that all instances so far have read for active tasks, and for others."""
        return [sum(self.status(log)[column] for log in self.logs) for column in (3, 4)]

    def is_settled(self):
        states, actives, standbys, *_ = zip(
            *(self.status(log) for _, log in self.instances.values()), strict=True
        )
        if set(states) != {"RUNNING"} or sum(actives) != TASKS:
            return False
        # The classic protocol tries again to balance its tasks only after ten minutes.
        if self.protocol == "classic":
            return sum(standbys) >= TASKS
        return sum(standbys) == TASKS and max(actives) - min(actives) <= 1

    def settle(self):
        """Waits until each task runs with a standby, and no changelog has been read for some seconds."""

        def is_quiet():
            if not self.is_settled():
                return False
            before = self.records_read()
            time.sleep(4)
            return self.is_settled() and self.records_read() == before

        wait_for("a settled application", is_quiet, pause=0.5)

    def fill(self):
        """Writes the input, and waits until the standbys have all of it."""
        producer = Producer({"bootstrap.servers": self.site.address})
        for number in range(RECORDS):
            producer.produce("events", "event", str(number), partition=number % TASKS)
        assert producer.flush(PATIENCE_SECONDS) == 0
        wait_for("complete standbys", lambda: self.records_read()[1] >= RECORDS, pause=0.5)

    def restored_after(self, name, event):
        before = self.records_read()
        event()
        self.settle()
        restored, copied = (
            after - earlier for earlier, after in zip(before, self.records_read(), strict=True)
        )
        print(f"{self.protocol}, {self.store}, {name}: {restored} records restored, {copied} copied")
        return restored

    def restart_all(self):
        self.stop("a", "b", "c")
        self.start("a")
        wait_for("the first instance", lambda: self.status(self.logs[-1])[0] != "CREATED")
        time.sleep(LATE_START_SECONDS)
        self.start("b", "c")


def restored_records(kafka, protocol, store):
    application = Application(kafka, protocol, store)
    application.start("a", "b", "c")
    application.settle()
    application.fill()
    events = {
        # Stores in memory are restored completely under any protocol.
        **({"restart": application.restart_all} if store == "rocksDB" else {}),
        "failover": lambda: application.stop("c", kills=True),
        "new instance": lambda: application.start("d"),
    }
    counts = {name: application.restored_after(name, event) for name, event in events.items()}
    application.stop(*application.instances, kills=True)
    return counts


@pytest.mark.parametrize("store", ["rocksDB", "in_memory"])
def test_a_streams_group_restores_no_more_than_a_classic_one(request, system, store):
    if not request.config.option.kafka:
        pytest.skip("name a release of Kafka with --kafka")
    kafka = KafkaInstallation(system, request.config.option.kafka.absolute())
    kafka.compile(ROOT / "SystemTests/java/streams/Counts.java")
    classic, streams = (restored_records(kafka, protocol, store) for protocol in ("classic", "streams"))
    assert all(streams[event] <= classic[event] for event in classic), (streams, classic)
