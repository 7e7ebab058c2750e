"""2,000 fast, slow, throttled and stalled clients at one of three nodes, half of them with TLS."""

import re
import socket
import ssl
import struct
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from kafka.record import MemoryRecordsBuilder

from clusters import NODES, WITHOUT_BALANCER, Cluster
from harness import make_certificates, stores
from process_limits import raise_file_limit
from scripts.frames import text_field
from scripts.ports import free_port
from scripts.topic_creation import create_topics
from scripts.waiting import PATIENCE_SECONDS, wait_for

BUDGET = 512 << 20
SECONDS = 20
WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class BudgetCluster(Cluster):
    def __init__(self, system):
        folder = system.new_path("certificates")
        make_certificates(system, folder)
        self.tls = ssl.create_default_context(cafile=folder / "ca.pem")
        self.tls_ports = {node: free_port() for node in NODES}
        settings = {"dmq.memory.bytes": BUDGET, "dmq.lanes": 2}
        super().__init__(system, settings | stores(folder) | WITHOUT_BALANCER)

    def settings_of(self, node):
        own = super().settings_of(node)
        return own | {"listeners": f"{own['listeners']},SSL://127.0.0.1:{self.tls_ports[node]}"}

    def port(self, node):
        return int(self.addresses[node].split(":")[1])

    def connect(self, uses_tls):
        peer = socket.create_connection(("127.0.0.1", self.tls_ports[1] if uses_tls else self.port(1)))
        # The clients must not use up the kernel's memory for TCP, which would shrink the node's buffers.
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 64 << 10)
        if uses_tls:
            peer = self.tls.wrap_socket(peer, server_hostname="127.0.0.1")
        peer.setblocking(False)
        return peer

    def memory(self, node):
        """The bytes that the process has allocated, and those that are queued in its accepted sockets."""
        status = Path(f"/proc/{self.running[node].pid}/status").read_text()
        ports = f"sport = :{self.port(node)} or sport = :{self.tls_ports[node]}"
        sockets = subprocess.check_output(["ss", "-tnm", ports], text=True)
        queued = sum(int(count) for count in re.findall(r"[(,][rwf](\d+)", sockets))
        return int(re.search(r"RssAnon:\s+(\d+)", status)[1]) << 10, queued

    def metric(self, node, name):
        with urllib.request.urlopen(f"http://{self.addresses[node]}/metrics") as page:
            return sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", page.read().decode(), re.M)))


def frame(key, version, client, body):
    request = struct.pack(">hhi", key, version, 7) + text_field(client) + body
    return struct.pack(">i", len(request)) + request


def produce(client, size):
    builder = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=size)
    builder.append(int(time.time() * 1000), None, bytes(size))
    builder.close()
    batch = bytes(builder.buffer())
    topic = text_field("load") + struct.pack(">iii", 1, 0, len(batch)) + batch
    return frame(0, 3, client, struct.pack(">hhii", -1, -1, 30_000, 1) + topic)


def fetch():
    topic = text_field("load") + struct.pack(">iiqi", 1, 0, 0, 8 << 20)
    return frame(1, 4, "reader", struct.pack(">iiiibi", -1, 500, 1, 8 << 20, 0, 1) + topic)


class Client:
    """Repeats a request without waiting for responses. A step sends and reads a limited number of bytes."""

    def __init__(self, peer, request, sends, reads, total=1 << 62):
        self.peer, self.request = peer, memoryview(request)
        self.sends, self.reads, self.total = sends, reads, total
        self.sent = 0

    def step(self):
        if self.sent < self.total:
            start = self.sent % len(self.request)
            with suppress(*WOULD_BLOCK):
                self.sent += self.peer.send(self.request[start : start + self.sends])
        if self.reads:
            with suppress(*WOULD_BLOCK):
                assert self.peer.recv(self.reads), "the node has closed a connection"


def crowd():
    """The number of clients of each kind, with their arguments."""
    large, reading = produce("uploader", 1_000_000), fetch()
    return {
        "fast producers": (200, produce("fast", 16_000), 16 << 10, 4096),
        "slow producers": (400, large, 5000, 4096),
        "throttled producers": (500, produce("throttled", 16_000), 16 << 10, 4096),
        "stalled producers": (200, large, 5000, 0, 5000),
        "slow consumers": (400, reading, 1000, 4096, 1),
        "stalled consumers": (300, reading, 1000, 0, 1),
    }


def write(producer, topic, size):
    """Returns how many seconds the acknowledgement has taken."""
    errors, start = [], time.monotonic()
    producer.produce(topic, bytes(size), on_delivery=lambda error, _: errors.append(error))
    producer.flush(PATIENCE_SECONDS)
    assert errors == [None]
    return time.monotonic() - start


def write_until(end, producer, topic, size):
    waits = []
    while time.monotonic() < end:
        waits.append(write(producer, topic, size))
        time.sleep(0.02)
    return sorted(waits)


@pytest.mark.release
@pytest.mark.alone
@pytest.mark.seconds(45)
def test_nodes_stay_within_their_budget_and_serve_a_modest_client(system):
    raise_file_limit()
    cluster = BudgetCluster(system)
    admin = AdminClient(cluster.client_settings)
    wait_for("all brokers", lambda: len(admin.list_topics().brokers) == len(NODES))
    replicas = {"load": [1, 2, 3], "led": [1, 2, 3], "followed": [2, 1, 3]}
    topics = [NewTopic(name, 1, replica_assignment=[nodes]) for name, nodes in replicas.items()]
    create_topics(admin, *topics)
    cluster.dmq("quota", "set", "--client", "throttled", "producer_byte_rate=10000")
    producers = {name: Producer({**cluster.client_settings, "linger.ms": 0}) for name in replicas}
    for name in [*replicas, *10 * ["load"]]:
        write(producers[name], name, 900_000)

    def disruptions():
        return [
            cluster.metric(node, name)
            for node in NODES
            for name in ("dmq_raft_term", "dmq_isr_shrinks_total")
        ]

    before, samples = disruptions(), []
    with ExitStack() as sockets, ThreadPoolExecutor() as threads:
        clients = [
            Client(sockets.enter_context(cluster.connect(uses_tls=number % 2)), *arguments)
            for count, *arguments in crowd().values()
            for number in range(count)
        ]
        end = time.monotonic() + SECONDS
        modest = {
            name: threads.submit(write_until, end, producers[name], name, size)
            for name, size in (("led", 10_000), ("followed", 300_000))
        }
        while time.monotonic() < end:
            for _ in range(10):
                for client in clients:
                    client.step()
                time.sleep(0.1)
            samples += [cluster.memory(node) for node in NODES]
        print("most MiB in a process, and in its sockets:", [count >> 20 for count in max(samples, key=sum)])
        assert max(map(sum, samples)) <= BUDGET
        for name, writer in modest.items():
            waits = writer.result()
            print(f"{name}: {len(waits)} writes, p99 {waits[len(waits) * 99 // 100]:.3f} s")
            assert len(waits) > SECONDS
        assert cluster.metric(1, "dmq_memory_waiting_connections") > 0, "the load has not filled the memory"
    assert disruptions() == before
