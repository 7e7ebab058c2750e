"""Nodes in network namespaces of their own, with a router between them that can drop packets silently.

`enter` moves the script into a new namespace, which is the router and the home of the clients. Nothing
outside it is changed, and all of it ends with its processes.
"""

import contextlib
import ctypes
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

# The exit status if this machine does not permit namespaces, or lacks a part of them.
NOT_PERMITTED = 77
CLIENTS = "10.9.0.1"
_MARK = "DMQ_OUTER_NAMESPACE"


def _own_namespace() -> str:
    return os.readlink("/proc/self/ns/net")


def _ip(words: str, prefix: Sequence[str] = ()) -> None:
    subprocess.run([*prefix, "ip", *words.split()], check=True, capture_output=True)


def enter() -> None:
    """Runs the script again in a new network namespace, and returns there."""
    if os.environ.get(_MARK, _own_namespace()) != _own_namespace():
        _ip("link set lo up")
        _ip(f"address add {CLIENTS}/32 dev lo")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        return
    unshare = ["unshare", "--net", *([] if os.geteuid() == 0 else ["--map-root-user"])]
    probe = "ip link add one type veth peer name two && ip rule add ipproto tcp dport 1 blackhole"
    probe += " && echo 1 > /proc/sys/net/ipv4/ip_forward && command -v nsenter"
    tried = subprocess.run(["env", *unshare, "sh", "-c", probe], capture_output=True, text=True)
    if tried.returncode != 0:
        print(f"network namespaces with veth and routing rules are not available: {tried.stderr.strip()}")
        sys.exit(NOT_PERMITTED)
    environment = {**os.environ, _MARK: _own_namespace()}
    os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], environment)


@contextlib.contextmanager
def inside(namespace: str) -> Iterator[None]:
    """Moves this thread to a machine. The threads and processes that it starts meanwhile stay there."""

    def move(descriptor: int) -> None:
        if ctypes.CDLL(None, use_errno=True).setns(descriptor, 0) != 0:
            raise OSError(ctypes.get_errno(), "cannot change the network namespace")

    with open("/proc/thread-self/ns/net") as home, open(namespace) as target:
        move(target.fileno())
        try:
            yield
        finally:
            move(home.fileno())


class Machine:
    """A namespace with one address, behind the router."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.address = f"10.9.{number}.2"
        # It holds the namespace until this script ends.
        self._holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo made && exec cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._holder.stdout and self._holder.stdout.readline(), "no namespace was made"
        self.namespace = f"/proc/{self._holder.pid}/ns/net"
        # The beginning of a command that runs there.
        self.prefix = ["nsenter", f"--net={self.namespace}"]
        _ip(f"link add node{number} type veth peer name eth0 netns {self._holder.pid}")
        _ip(f"address add 10.9.{number}.1/24 dev node{number}")
        _ip(f"link set node{number} up")
        for words in ["link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up"]:
            _ip(words, self.prefix)
        _ip(f"route add default via 10.9.{number}.1", self.prefix)

    def connect(self, other: "Machine") -> None:
        """Adds a link that carries all packets between the two machines, and no others."""
        peer = f"peer name direct{self.number} netns {other._holder.pid}"
        _ip(f"link add direct{other.number} type veth {peer}", self.prefix)
        for near, far in [(self, other), (other, self)]:
            _ip(f"link set direct{far.number} up", near.prefix)
            _ip(f"route add {far.address} dev direct{far.number} src {near.address}", near.prefix)

    def bytes_from_machines(self) -> int:
        """What the links of `connect` have received, with the packets' headers."""
        lines = Path(f"/proc/{self._holder.pid}/net/dev").read_text().splitlines()
        return sum(int(line.split(":")[1].split()[0]) for line in lines if line.strip().startswith("direct"))


class Router:
    def __init__(self) -> None:
        self._rules: list[str] = []

    def drop(self, source: Machine, target: Machine, port: int | None = None) -> None:
        """Drops packets from one machine to another, or only those for one port."""
        rule = f"from {source.address} to {target.address}"
        rule += f" ipproto tcp dport {port} blackhole" if port else " blackhole"
        _ip(f"rule add {rule}")
        self._rules.append(rule)

    def heal(self) -> None:
        while self._rules:
            _ip(f"rule del {self._rules.pop()}")
