"""A node notices a lane that does not end its turn, and other replicas take over meanwhile."""

import contextlib
import ctypes
import os
import re
import signal
import struct
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer
from kio.schema.metadata.v1.response import MetadataResponse
from kio.serial import entity_reader

from clusters import Cluster
from commands import dmq
from harness import Broker, suspend
from health_reports import gone
from runbook_entries import Address, following
from scripts.frames import connect, request_on, text_field
from scripts.waiting import PATIENCE_SECONDS, wait_for
from volumes import frozen, second_disk

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_THREADS = 0x40000000
METADATA = 3
# With few lanes, the pings of the other brokers often arrive on the stalled one, which is enough.
LANES = 16
PARTITIONS = 3 * LANES
QUICK = {"dmq.disk.timeout.ms": 2500}


def is_named(task, name):
    with contextlib.suppress(OSError):
        return (task / "comm").read_text().strip() == name
    return False


def thread_named(process, name):
    tasks = Path(f"/proc/{process.pid}/task")
    return wait_for(name, lambda: [one for one in tasks.iterdir() if is_named(one, name)])[0]


@contextlib.contextmanager
def stopped_lane(process, lane):
    """Stops one thread, as a debugger does."""
    thread = int(thread_named(process, f"lane-{lane}").name)
    ptrace = ctypes.CDLL(None).ptrace
    if ptrace(PTRACE_SEIZE, thread, None, None) != 0:
        pytest.skip("ptrace is not permitted")
    assert ptrace(PTRACE_INTERRUPT, thread, None, None) == 0
    os.waitpid(thread, WAIT_FOR_THREADS)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH, thread, None, None)


def leaders_told(connection):
    """Empty if the connection is on a stalled lane."""
    connection.settimeout(5)
    try:
        answer = request_on(connection, METADATA, 1, struct.pack(">i", 1) + text_field("events"))
    except TimeoutError:
        return set()
    return {one.leader_id for one in entity_reader(MetadataResponse)(answer, 0)[0].topics[0].partitions}


def write_to_all(address, count, size=1):
    producer = Producer({"bootstrap.servers": address})
    errors = []
    for number in range(count):
        producer.produce("events", bytes(size), partition=number, on_delivery=lambda e, _: errors.append(e))
    assert producer.flush(PATIENCE_SECONDS) == 0 and not any(errors)


@pytest.mark.seconds(20)
@pytest.mark.parametrize("lane", [LANES - 1, pytest.param(0, marks=pytest.mark.release)])
def test_other_brokers_lead_while_a_lane_is_stalled(system, lane):
    cluster = Cluster(system, {**QUICK, "dmq.lanes": LANES, "dmq.broker.probation.ms": 1000})
    address = cluster.addresses[1]

    def count_led():
        return sum(partition["leader"] == 3 for partition in cluster.partitions("events"))

    cluster.dmq("topic", "create", "events", "--partitions", PARTITIONS, "--replication-factor", 3)
    write_to_all(address, PARTITIONS)
    # The first lane accepts connections, so they are opened before.
    connections = [connect(cluster.addresses[3]) for _ in range(4)]
    # A pause during the creation of so many partitions demotes a broker until its probation ends.
    wait_for(
        "broker 3 to lead", lambda: count_led() > 0 and all(3 in leaders_told(one) for one in connections)
    )
    with contextlib.ExitStack() as stall:
        stall.enter_context(stopped_lane(cluster.running[3], lane))
        wait_for("the verdict", lambda: re.search(rf"lane is stalled.* lane={lane}\b", cluster.log(3)))
        wait_for("other leaders", lambda: count_led() == 0)
        write_to_all(address, PARTITIONS)
        told = [found for found in map(leaders_told, connections) if found]
        assert told and not any(3 in found for found in told)
        if lane == 0:
            wait_for("the fencing", lambda: "broker fenced" in cluster.log(1) + cluster.log(2))
        else:
            # More than the lanes have together, so that the stalled one would have the fewest at some point.
            connections += [connect(cluster.addresses[3]) for _ in range(4 * LANES)]
            assert all(map(leaders_told, connections[4:]))
        with following("lane-stalled", Address(system, address)) as step:
            assert step.found["nodes"] == [3] and f"lane {lane} " in step.found["cause"]
            # The other nodes know of the stall too, but it is not theirs.
            for node in (1, 2):
                wait_for("its metrics", lambda node=node: "dmq_build_info" in cluster.metrics_page(node))
            stall.close()
    wait_for("the end", lambda: "lane runs again" in cluster.log(3))
    wait_for("the leaders to return", lambda: count_led() > 0)
    write_to_all(address, PARTITIONS)
    gone(cluster, "lane-stalled")
    for connection in connections:
        connection.close()
    cluster.stop(*cluster.nodes, kills=True)


@pytest.mark.seconds(10)
@pytest.mark.parametrize("lane", [0, 1])
def test_a_stalled_node_says_so_in_its_metrics_and_routes(system, lane):
    cluster = Cluster(system, {**QUICK, "dmq.lanes": 2}, voters=1, starts=False)
    # The lanes take the listeners in turn, and the test asks at the one whose lane runs.
    addresses = [cluster.addresses[1], cluster.addresses[2]]
    cluster.settings |= {
        "listeners": "PLAINTEXT://{},OTHER://{}".format(*addresses),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT",
    }
    cluster.start(1)
    cluster.addresses[1] = addresses[1 - lane]
    with stopped_lane(cluster.running[1], lane):
        wait_for("the verdict", lambda: "lane is stalled" in cluster.log(1))
        page = cluster.metrics_page(1)
        assert 'dmq_health_findings{code="lane-stalled",severity="broken"} 1' in page
        assert "dmq_lane_" not in page
        for path in ["/health/ready", "/api/v1/overview"]:
            status, body = cluster.http(1, path)
            assert status == 503 and f"lane {lane} " in body["message"]
    wait_for("the end of the finding", lambda: "lane-stalled" not in cluster.metrics_page(1))
    assert "dmq_lane_" in cluster.metrics_page(1)
    cluster.stop(1)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.seconds(10)
def test_the_log_names_the_call_and_the_directory_of_a_blocked_write(system):
    with second_disk(system) as disk:
        # The path leads through /proc. The broker runs where the disk is mounted, and gets a link to it.
        holder, folder, link = disk.parts[2], Path("/", *disk.parts[4:]), system.new_path("link")
        link.symlink_to(folder)
        server = [system.dmq, "server", "--data-dir", link / "data", "--listen", "127.0.0.1:0"]
        settings = ["--set", "dmq.lanes=1", "--set", "dmq.disk.timeout.ms=2500"]
        broker = Broker(*system.start("broker", "nsenter", "--mount", "--target", holder, *server, *settings))
        log = broker.log
        dmq(system, f"topic create events --partitions 1 -b {broker.address}")
        producer = Producer({"bootstrap.servers": broker.address, "acks": 1})
        # Smaller appends would stay in memory. The second one fits into the blocks allocated for the first,
        # so the lane writes it itself.
        producer.produce("events", bytes(20_000))
        assert producer.flush(PATIENCE_SECONDS) == 0
        with frozen(system, disk):
            producer.produce("events", bytes(20_000))
            line = wait_for("the verdict", lambda: re.search("lane is stalled.*", log.read_text()))[0]
        assert re.search(r" lane=0 call=pwrite\w+ ", line), line
        assert f" directory={link}/data path={folder}/data/events-0/" in line
        assert producer.flush(PATIENCE_SECONDS) == 0
        wait_for("the end", lambda: "lane runs again" in log.read_text())
        assert broker.stop() == 0


@pytest.mark.seconds(10)
def test_the_watch_sleeps_on_an_idle_node_and_ignores_a_pause(system):
    log = system.new_path("broker.log")
    process = system.start_broker({**QUICK, "dmq.lanes": 4}, log=log)
    broker = Broker(process, log)
    status = thread_named(process, "dmq-lane-watch") / "status"

    def count_wake_ups():
        return int(re.findall(r"^voluntary_ctxt_switches:\s+(\d+)", status.read_text(), re.M)[0])

    def sleeps():
        before = count_wake_ups()
        time.sleep(3)
        return count_wake_ups() == before

    wait_for("a sleep that is longer than the alarm's delay", sleeps)
    before = count_wake_ups()
    suspend(process)
    time.sleep(4)
    process.send_signal(signal.SIGCONT)
    wait_for("the alarm", lambda: count_wake_ups() > before + 1)
    time.sleep(1.5)
    assert broker.stop() == 0 and "lane is stalled" not in log.read_text()
