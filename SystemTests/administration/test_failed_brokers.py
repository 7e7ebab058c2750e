"""What commands read, write and print while brokers are down."""

import json
import os

import pytest

from clusters import FIXED_LEADERS, NODES, WITHOUT_BALANCER, Cluster, Quorum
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


class Producer:
    """Feeds `dmq produce` with the numbers from 0 for each of three partitions, through a named pipe."""

    def __init__(self, cluster):
        self.cluster, self.count = cluster, 0
        system = cluster.system
        path = system.new_path("records")
        os.mkfifo(path)
        # Small batches keep five requests in flight.
        command = 'exec "$0" produce t --from-json --batch 256 --timeout 2m -b "$1" <"$2"'
        self.process, _ = system.start("produce", "sh", "-c", command, system.dmq, cluster.bootstrap, path)
        self.pipe = path.open("w")

    def send(self):
        """Sends more than the pipe holds, so that the producer is at work when this returns."""
        for number in range(self.count, self.count + 2000):
            for partition in range(3):
                print(json.dumps({"partition": partition, "value": str(number)}), file=self.pipe)
        self.pipe.flush()
        self.count += 2000

    def await_commits(self):
        def is_committed(partition):
            path = f"/api/v1/storage/topics/t/partitions/{partition}?offset=0&limit=1"
            return self.cluster.http(self.cluster.nodes[0], path)[1].get("highWatermark", 0) >= self.count

        wait_for(f"{self.count} records in each partition", lambda: all(map(is_committed, range(3))))

    def finish(self):
        self.pipe.close()
        assert self.process.wait(PATIENCE_SECONDS) == 0


@pytest.mark.seconds(15)
def test_produce_loses_repeats_and_reorders_nothing_while_brokers_are_killed_and_leaders_move(system):
    cluster = Cluster(system, WITHOUT_BALANCER)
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
    producer.send()
    producer.await_commits()
    for node in (controller, controller % 3 + 1):
        producer.send()
        cluster.stop(node, kills=True)
        producer.send()
        producer.await_commits()
        cluster.start(node)
        cluster.catch_up()
        producer.send()
        wait_for("the preferred leaders", are_leaders_preferred)
    producer.send()
    producer.finish()
    for partition in range(3):
        read = dmq(system, f"consume t -p {partition} -e -b {cluster.bootstrap}")
        assert read.split() == [str(number) for number in range(producer.count)]
