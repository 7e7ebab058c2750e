"""Clusters of broker processes. Tests that need other settings or commands subclass `Cluster`."""

import json
import re
import signal
import ssl
import subprocess
import urllib.error
import urllib.request
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import confluent_kafka

from harness import SECURED_NODES, System, make_certificates, stores
from relays import Relay
from rest_client import basic
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, wait_for

Settings = Mapping[str, object]
# A process has the ID of its node as its name, unless two processes have the same ID.
Name = int | str

NODES = (1, 2, 3)
# Several clusters run at the same time, so they are small unless a test needs more.
SMALL_NODES = {
    "offsets.topic.num.partitions": "4",
    "transaction.state.log.num.partitions": "4",
    "group.initial.rebalance.delay.ms": "0",
}
# Benchmarks keep this number of lanes. Tests have their own.
ONE_LANE = {"dmq.lanes": 1}
_DEFAULTS = {**SMALL_NODES, **ONE_LANE}
WITHOUT_BALANCER = {"dmq.balancer.enable": "false"}
# The balancer moves no leader, and a broker that pauses is not demoted for its silence.
FIXED_LEADERS = {**WITHOUT_BALANCER, "dmq.broker.silence.timeout.ms": 0}
# A single node needs no list of voters.
ALONE = {"controller.quorum.voters": ""}


class Cluster:
    """Nodes with fixed ports and directories. The first `voters` of them form the quorum."""

    def __init__(
        self,
        system: System,
        settings: Settings | None = None,
        voters: int = 3,
        *,
        defaults: Settings = _DEFAULTS,
        listener: str = "PLAINTEXT",
        starts: bool = True,
    ) -> None:
        self.system = system
        self.folder = system.new_path("nodes")
        self.listener = listener
        self.addresses = {node: f"127.0.0.1:{free_port()}" for node in range(1, 6)}
        self.running: dict[Name, subprocess.Popen[bytes]] = {}
        self.founders = range(1, voters + 1)
        self.settings = {**defaults, **system.lane_settings, **(settings or {})}
        self._logs: dict[Name, list[Path]] = {}
        if starts:
            self.start(*self.founders)

    @property
    def nodes(self) -> list[int]:
        """The running nodes, in the order of their starts."""
        return [name for name in self.running if isinstance(name, int)]

    @property
    def bootstrap(self) -> str:
        return ",".join(self.addresses[node] for node in self.nodes)

    @property
    def client_settings(self) -> dict[str, str]:
        return {"bootstrap.servers": self.bootstrap}

    def data(self, name: Name) -> Path:
        return self.folder / str(name)

    def log(self, name: Name) -> str:
        """The output of all starts so far."""
        return "".join(file.read_text(errors="replace") for file in self._logs[name])

    def settings_of(self, node: int) -> dict[str, object]:
        own = {"node.id": node, "listeners": f"{self.listener}://{self.addresses[node]}"}
        if node in self.founders:
            own["controller.quorum.voters"] = ",".join(
                f"{one}@{self.addresses[one]}" for one in self.founders
            )
        else:
            own["controller.quorum.bootstrap.servers"] = self.addresses[1]
        return {**own, **self.settings}

    def launch(self, node: int, settings: Settings | None = None, name: str | None = None) -> None:
        """Starts a process without waiting for it. The settings hold for this start only."""
        own = {**self.settings_of(node), **(settings or {})}
        data = Path(str(own.pop("log.dirs", self.data(name or node))))
        log = self.system.new_path("broker.log")
        self._logs.setdefault(name or node, []).append(log)
        self.running[name or node] = self.system.start_broker(own, data, log)

    def start(self, *nodes: int, waits: bool = True) -> None:
        """Starts the nodes together, and waits until they are ready."""
        for node in nodes:
            self.launch(node)
        for node in nodes if waits else ():
            wait_for(f"node {node}", partial(self.is_ready, node))

    def start_behind(self, relay: Relay, node: int) -> None:
        """Starts a node that advertises the relay's address, and waits until it is ready."""
        self.addresses[node] = f"127.0.0.1:{relay.broker_port}"
        self.launch(node, {"advertised.listeners": f"{self.listener}://{relay.address}"})
        wait_for(f"node {node}", partial(self.is_ready, node))

    def stop(self, *names: Name, kills: bool = False) -> list[int]:
        """Ends the processes together, and returns their exit statuses."""
        stopped = [self.running.pop(name) for name in names]
        for process in stopped:
            process.send_signal(signal.SIGKILL if kills else signal.SIGTERM)
        return [process.wait(PATIENCE_SECONDS) for process in stopped]

    def crash(self) -> None:
        """Kills all nodes, and starts them again."""
        nodes = self.nodes
        self.stop(*nodes, kills=True)
        self.start(*nodes)

    def is_ready(self, node: int) -> bool:
        assert self.running[node].poll() is None, f"node {node} has ended"
        return self.http(node, "/health/ready")[0] == 200

    def http(self, node: int, path: str, body: object = None) -> tuple[int, Any]:
        return http(self.addresses[node], path, body)

    def metrics_page(self, node: int) -> str:
        with urllib.request.urlopen(f"http://{self.addresses[node]}/metrics", timeout=60) as page:
            return str(page.read().decode())

    def total(self, metric: str, *nodes: int) -> float:
        """The sum of a metric's samples on these nodes, or on all."""
        pages = "".join(map(self.metrics_page, nodes or self.nodes))
        return sum(float(value) for value in re.findall(rf"^{metric}(?:{{.*}})? (\S+)$", pages, re.M))

    def dmq(self, *words: object, status: int | None = 0) -> str:
        finished = self.system.run(self.system.dmq, *words, "-b", self.bootstrap, seconds=PATIENCE_SECONDS)
        assert status is None or finished.status == status, finished.output
        return finished.output

    def health(self) -> str:
        return self.dmq("cluster", "health", status=None)

    def balance(self, *words: object) -> Any:
        return json.loads(self.dmq("cluster", "balance", "--json", *words))

    def partitions(self, topic: str) -> Any:
        _, answer = self.http(self.nodes[0], f"/api/v1/metadata/topics/{topic}")
        return answer.get("partitions", [])

    def replica_count(self, node: int) -> int:
        topics = ("events", "__consumer_offsets", "__transaction_state")
        return sum(node in partition["replicas"] for topic in topics for partition in self.partitions(topic))

    def voters(self) -> list[int]:
        return sorted(voter["nodeId"] for voter in self.http(1, "/api/v1/raft/status")[1]["voters"])

    def catch_up(self) -> None:
        """Waits until every running node knows all changes so far. Health has only the controller's view."""
        path = "/api/v1/metadata/brokers?consistency=linearizable"
        wait_for("current metadata", lambda: all(self.http(node, path)[0] == 200 for node in self.nodes))

    def wait_offline(self, node: int) -> None:
        wait_for("the fencing", lambda: f"broker {node} is offline" in self.health())
        self.catch_up()

    def fill(self, count: int, size: int = 1000) -> None:
        producer = confluent_kafka.Producer(self.client_settings)
        for number in range(count):
            producer.produce("events", b"x" * size, key=str(number))
        assert producer.flush(PATIENCE_SECONDS) == 0

    def throttle(self, rate: int | None) -> None:
        """Slows down the replicas that are not in sync. None lifts the limit."""
        self.dmq("config", "set", "--topic", "events", "follower.replication.throttled.replicas=*")
        self.dmq("config", "set", "--broker", "all", f"follower.replication.throttled.rate={rate or 1 << 40}")


class EncryptedCluster(Cluster):
    """Nodes and clients use TLS, log in, and need permissions."""

    def __init__(self, system: System, settings: Settings, *, starts: bool = True) -> None:
        folder = system.new_path("certificates")
        make_certificates(system, folder)
        self.authority = str(folder / "ca.pem")
        own = {**SECURED_NODES, **stores(folder), "listener.security.protocol.map": "CLIENTS:SASL_SSL"}
        super().__init__(system, {**own, **settings}, listener="CLIENTS", starts=starts)

    @property
    def client_settings(self) -> dict[str, str]:
        login = {"sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": "secret"}
        tls = {"security.protocol": "SASL_SSL", "ssl.ca.location": self.authority}
        return super().client_settings | login | tls

    def metrics_page(self, node: int) -> str:
        return self._get(node, "/metrics")

    def is_ready(self, node: int) -> bool:
        try:
            self._get(node, "/health/ready")
        except OSError:
            return False
        return True

    def _get(self, node: int, path: str) -> str:
        request = urllib.request.Request(f"https://{self.addresses[node]}{path}", headers=basic("admin"))
        context = ssl.create_default_context(cafile=self.authority)
        with urllib.request.urlopen(request, context=context) as page:
            return str(page.read().decode())


class Quorum(Cluster):
    """Three voters that the test launches itself. They share a port, and node N begins on 127.0.0.N."""

    def __init__(self, system: System) -> None:
        super().__init__(system, defaults=ONE_LANE, starts=False)
        self.port = free_port()
        self.move_to({node: f"127.0.0.{node}" for node in NODES})

    def move_to(self, hosts: Mapping[int, str]) -> None:
        """Sets the hosts for later starts and commands."""
        self.hosts = hosts
        self.addresses = {node: f"{host}:{self.port}" for node, host in hosts.items()}

    def voters_at(self, port: int) -> str:
        return ",".join(f"{node}@{host}:{port}" for node, host in self.hosts.items())

    def options(self, node: int, settings: Settings | None = None) -> list[str]:
        """The node's settings, for commands that work on its directory."""
        own = {**self.settings_of(node), "log.dirs": self.data(node), **(settings or {})}
        return [word for key, value in own.items() for word in ("--set", f"{key}={value}")]

    def attempt(
        self, *words: object, text: str | None = None, seconds: int = 5
    ) -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail. It gets the addresses of stopped nodes too."""
        servers = ",".join(self.addresses.values())
        command = [str(self.system.dmq), *map(str, words), "-b", servers, "--timeout", f"{seconds}s"]
        return subprocess.run(command, input=text, capture_output=True, text=True, check=False)

    def must(self, *words: object, text: str | None = None) -> str:
        finished = self.attempt(*words, text=text, seconds=PATIENCE_SECONDS)
        assert finished.returncode == 0, finished.stderr
        return finished.stdout

    def quorum(self) -> Any:
        def ask() -> Any:
            finished = self.attempt("cluster", "quorum", "--json")
            return finished.returncode == 0 and json.loads(finished.stdout)

        return wait_for("the quorum has a leader", ask)

    def disks(self) -> dict[int, str]:
        """The directory IDs of the voters, by node."""
        return {
            node["id"]: node["directoryID"] for node in self.quorum()["nodes"] if node["role"] != "observer"
        }

    def wait_until_healthy(self) -> None:
        def is_healthy() -> bool:
            finished = self.attempt("cluster", "health")
            print(finished.stdout, finished.stderr)
            return "all is well: 3 brokers, 3 voters" in finished.stdout and all(self.disks().values())

        wait_for("the cluster is healthy", is_healthy)

    def create_events(self) -> None:
        self.wait_until_healthy()
        self.must("topic", "create", "events", "--partitions", 3, "--replicas", 3)
        self.write(100)

    def write(self, count: int) -> None:
        self.must("produce", "events", "--no-progress", text="record\n" * count)

    def count(self) -> int:
        return len(self.must("consume", "events", "-e").splitlines())


def http(address: str, path: str, body: object = None, user: str | None = None) -> tuple[int, Any]:
    """The status and the JSON of the response; status 0 without one."""
    headers = basic(user) if user else {}
    data = None if body is None else json.dumps(body).encode()
    try:
        with urllib.request.urlopen(
            urllib.request.Request(f"http://{address}{path}", data, headers), timeout=60
        ) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)
    except OSError:
        return 0, {}
