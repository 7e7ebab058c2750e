"""The harness for scripts, which also run outside pytest. This module puts the fixtures on their path."""

import atexit
import os
import random
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in (".", "fixtures")]

from clusters import ALONE, FIXED_LEADERS, Cluster, http
from harness import REPORTED_LINES, System, has_started, paused, suspend
from scripts.ports import free_port
from scripts.waiting import SHORT_PAUSE, wait_for

# Each partition is on one broker, also those of coordinators, so that the brokers must ask each other.
ONE_REPLICA = [
    f"{kind}.replication.factor=1" for kind in ("default", "offsets.topic", "transaction.state.log")
]
# For scripts that say which broker leads.
KEEP_LEADERS = [f"{name}={value}" for name, value in FIXED_LEADERS.items()]
_REPORTED_LOGS = 5


def by_name(settings: Sequence[str]) -> dict[str, object]:
    """Scripts write a setting as NAME=VALUE, as their option --set does."""
    return {name: value for name, _, value in (setting.partition("=") for setting in settings)}


class ScriptSystem(System):
    """Its processes end with the script. They stay in the script's group, which a test kills as a whole."""

    process_group = None

    def __init__(self, dmq: Path, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        super().__init__(dmq, folder)
        atexit.register(self.close)
        # A test shows the logs itself, but tools delete the folder.
        if "PYTEST_CURRENT_TEST" not in os.environ:
            atexit.register(self._report_failure)

    def _report_failure(self) -> None:
        if hasattr(sys, "last_value"):
            for log in sorted(self.folder.glob("*-broker.log"), key=os.path.getmtime)[-_REPORTED_LOGS:]:
                lines = log.read_text(errors="replace").splitlines()[-REPORTED_LINES:]
                print(f"-- {log}", *lines, sep="\n", file=sys.stderr)


class Node:
    """One node of a cluster. Changes of `settings` and `program` apply to all later starts."""

    def __init__(self, cluster: "ScriptCluster", number: int) -> None:
        self.cluster, self.number = cluster, number
        self.settings: dict[str, object] = {}
        self.program: list[object] = [cluster.system.dmq]
        # The address of a forwarder of links.py.
        self.link: str | None = None

    @property
    def bootstrap(self) -> str:
        return self.link or self.cluster.addresses[self.number]

    @property
    def port(self) -> int:
        """The node's own port, without a link."""
        return int(self.cluster.addresses[self.number].rpartition(":")[2])

    @property
    def data(self) -> Path:
        return self.cluster.data(self.number)

    @property
    def process(self) -> subprocess.Popen[bytes]:
        return self.cluster.running[self.number]

    def start(self) -> None:
        """Returns when the node listens. It may still recover its logs, or lack a quorum."""

        def listens() -> bool:
            assert self.process.poll() is None, f"node {self.number} has ended: {self.process.returncode}"
            with socket.socket() as peer:
                return peer.connect_ex(("127.0.0.1", self.port)) == 0

        self.cluster.launch(self.number)
        wait_for(f"the port of node {self.number}", listens, pause=SHORT_PAUSE)

    def stop(self) -> int:
        return self.cluster.stop(self.number)[0]

    def kill(self) -> None:
        self.cluster.stop(self.number, kills=True)

    def suspend(self) -> None:
        suspend(self.process)

    def paused(self) -> AbstractContextManager[None]:
        """A context in which the node stands still. Its connections stay open."""
        return paused(self.process)


class ScriptCluster(Cluster):
    """Voters with the shipped settings. Node N has its data in the folder N of `directory`, beside the logs.

    With `links` of links.py, nodes and clients reach each other through forwarders. With `tls`, the listeners
    use TLS, and REST requests that context.
    """

    def __init__(
        self,
        program: str | Path,
        directory: str | Path,
        settings: Sequence[str] = (),
        count: int = 1,
        *,
        links: Any = None,
        tls: ssl.SSLContext | None = None,
        starts: bool = True,
    ) -> None:
        system = ScriptSystem(Path(program), Path(directory))
        defaults, listener = ALONE if count == 1 else {}, "SSL" if tls else "PLAINTEXT"
        super().__init__(system, by_name(settings), count, defaults=defaults, listener=listener, starts=False)
        self.folder, self.links, self._tls = system.folder, links, tls
        self.brokers: list[Node] = []
        for _ in self.founders:
            self.add_node()
        if starts:
            self.start_all()

    @property
    def bootstrap(self) -> str:
        """Has the addresses of stopped nodes too."""
        return ",".join(node.bootstrap for node in self.brokers)

    def add_node(self) -> Node:
        node = Node(self, len(self.brokers) + 1)
        self.addresses.setdefault(node.number, f"127.0.0.1:{free_port()}")
        if self.links:
            node.link = f"127.0.0.1:{self.links.add(node.number, node.port)}"
            node.settings["advertised.listeners"] = f"{self.listener}://{node.link}"
        self.brokers.append(node)
        return node

    def voter_address(self, node: int) -> str:
        return self.brokers[node - 1].bootstrap

    def settings_of(self, node: int) -> dict[str, object]:
        return super().settings_of(node) | self.brokers[node - 1].settings

    def program_of(self, node: int) -> list[object]:
        return self.brokers[node - 1].program

    def is_ready(self, node: int) -> bool:
        """Needs no login, unlike a REST request."""
        return has_started(self.running[node], self._logs[node][-1])

    def http(self, node: int, path: str, body: object = None) -> tuple[int, Any]:
        return http(self.addresses[node], path, body, tls=self._tls)

    def online_count(self, node: int) -> int:
        """How many brokers are online as far as this node knows; 0 while it starts."""
        brokers = self.http(node, "/api/v1/metadata/brokers")[1].get("brokers", [])
        return sum(broker["status"] == "ONLINE" for broker in brokers)

    def start_all(self) -> None:
        """Returns when each node knows that all are online. An earlier topic would get too few replicas."""
        self.start(*self.founders)
        if (count := len(self.founders)) > 1:
            wait_for("all brokers", lambda: all(self.online_count(node) == count for node in self.founders))

    def stop_all(self) -> int:
        """Returns the largest exit status."""
        return max(map(abs, self.stop(*self.nodes)))

    def kill_all(self) -> None:
        self.stop(*self.nodes, kills=True)

    def all_logs(self) -> str:
        return "".join(map(self.log, self._logs))

    def kill_one(self, generator: random.Random) -> Node:
        """Returns the killed node, to be started again."""
        node = generator.choice(self.brokers)
        node.kill()
        return node

    def pause_one(self, generator: random.Random, seconds: float) -> None:
        with generator.choice(self.brokers).paused():
            time.sleep(seconds)

    def cut_one(self, generator: random.Random, seconds: float) -> str:
        """Separates a node from the others, and half of the time from the clients too. Returns how."""
        chosen = generator.choice(self.founders)
        others: list[int | None] = [number for number in self.founders if number != chosen]
        if generator.random() < 0.5:
            others.append(None)
        way = generator.choice(["to", "from", "between"])
        outgoing = [(chosen, other) for other in others if way != "to"]
        incoming = [(other, chosen) for other in others if way != "from"]
        closes = generator.random() < 0.5
        self.links.cut({*outgoing, *incoming}, closes)
        time.sleep(seconds)
        self.links.heal()
        return "closed" if closes else "silent"


def single_node(program: str | Path, directory: str | Path, settings: Sequence[str] = ()) -> Node:
    """A broker without other nodes, which is not started yet."""
    return ScriptCluster(program, directory, settings, starts=False).brokers[0]
