"""What commands read, write and print while brokers are down."""

import json
import os
import threading

import pytest

from clusters import FIXED_LEADERS, NODES, Cluster, Quorum
from commands import dmq
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, wait_for


def test_an_address_without_a_broker_is_reported_at_once_and_after_the_time_out(system):
    address = f"127.0.0.1:{free_port()}"
    first, _ = dmq(system, f"topic list --timeout 1s -b {address}", status=1).splitlines()
    assert first.startswith(f"dmq: no broker can be reached: {address}: ")
    assert first.endswith("trying again for 1s")


@pytest.mark.seconds(20)
def test_commands_print_what_is_available_and_then_name_the_partitions_that_are_not(system):
    cluster = Quorum(system)
    cluster.founders = range(1, 2)
    cluster.settings |= FIXED_LEADERS
    cluster.move_to({1: "127.0.0.1", 2: "127.0.0.1"})
    cluster.addresses[2] = f"127.0.0.1:{free_port()}"
    cluster.start(1, 2)
    cluster.catch_up()
    cluster.must("topic", "create", "t", "-p", 4, "-r", 1)
    for number in range(4):
        cluster.must("produce", "t", "-p", number, text=f"{number}\n")
    lost = [one["id"] for one in cluster.partitions("t") if one["leader"] == 2]
    assert 1 <= len(lost) <= 3
    names = ", ".join(f"t-{number}" for number in lost)
    cluster.stop(2, kills=True)

    def fail(line, seconds=30):
        finished = cluster.attempt(*line.split(), text="x\n", seconds=seconds)
        assert finished.returncode == 1, finished
        return finished.stdout.splitlines(), finished.stderr

    for options in ("-e", "--last 1 -e"):
        lines, errors = fail(f"consume t {options}")
        assert sorted(map(int, lines)) == [number for number in range(4) if number not in lost]
        assert f"not available: {names}: " in errors and "broker 2" in errors
    lines, errors = fail("topic describe t --offsets")
    assert len([line for line in lines if line]) == 6 and f"not available: {names}: " in errors
    _, errors = fail(f"produce t -p {lost[0]}", seconds=4)
    assert f"records to t-{lost[0]} were not acknowledged within 4000 ms" in errors and "broker 2" in errors
    cluster.wait_offline(2)
    lines, errors = fail("broker drain 2 --dry-run")
    assert not lines and f"without a leader nothing can be copied of {names}" in errors


class Producer(threading.Thread):
    """Feeds `dmq produce` with the numbers from 0 for each of three partitions, through a named pipe."""

    # The records that may lack an acknowledgement. With the small batches they fill five requests.
    WINDOW = 600

    def __init__(self, cluster):
        super().__init__(daemon=True)
        system = cluster.system
        self.pipe, self.count, self.ending = system.new_path("records"), 0, threading.Event()
        os.mkfifo(self.pipe)
        command = 'exec "$0" produce t --from-json --print --batch 256 --timeout 2m -b "$1" <"$2"'
        self.process, self.log = system.start(
            "produce", "sh", "-c", command, system.dmq, cluster.bootstrap, self.pipe
        )
        self.start()

    def acknowledged(self):
        return self.log.read_bytes().count(b"\n")

    def run(self):
        with self.pipe.open("w") as pipe:
            while not self.ending.wait(0.02):
                while 3 * self.count < self.acknowledged() + self.WINDOW and not self.ending.is_set():
                    for number in range(self.count, self.count + 100):
                        for partition in range(3):
                            print(json.dumps({"partition": partition, "value": str(number)}), file=pipe)
                    self.count += 100
                    pipe.flush()

    def await_progress(self):
        """Waits for more than the window, so that each partition must have accepted records."""
        goal = self.acknowledged() + 4 * self.WINDOW
        wait_for("acknowledgements", lambda: self.acknowledged() >= goal)

    def finish(self):
        self.ending.set()
        self.join()
        assert self.process.wait(PATIENCE_SECONDS) == 0


@pytest.mark.seconds(15)
def test_produce_loses_repeats_and_reorders_nothing_while_brokers_are_killed_and_leaders_move(system):
    cluster = Cluster(system)
    cluster.catch_up()
    cluster.dmq("topic", "create", "t", "-p", 3, "-r", 3, "--config", "min.insync.replicas=2")

    def are_leaders_preferred():
        cluster.dmq("topic", "elect-leaders", "t", status=None)
        found = cluster.partitions("t")
        return found and all(one["leader"] == one["replicas"][0] and len(one["isr"]) == 3 for one in found)

    wait_for("the preferred leaders", are_leaders_preferred)
    assert sorted(one["replicas"][0] for one in cluster.partitions("t")) == list(NODES)
    producer = Producer(cluster)
    controller = json.loads(cluster.dmq("cluster", "quorum", "--json"))["leader"]
    for node in (controller, controller % 3 + 1):
        producer.await_progress()
        cluster.stop(node, kills=True)
        producer.await_progress()
        cluster.start(node)
        cluster.catch_up()
        wait_for("the preferred leaders", are_leaders_preferred)
    producer.await_progress()
    producer.finish()
    for partition in range(3):
        read = dmq(system, f"consume t -p {partition} -e -b {cluster.bootstrap}")
        assert read.split() == [str(number) for number in range(producer.count)]
