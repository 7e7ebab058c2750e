"""Loads for the listing of clients."""

import socket
import sys

from clusters import Cluster
from harness import SCRIPTS
from scripts.frames import connect, request_on

API_VERSIONS = 18
MARKUP = "=1+1<img src=x onerror=alert(1)>"


def start_mixed_clients(cluster: Cluster) -> None:
    """See scripts/mixed_clients.py. They end with the test."""
    cluster.dmq("topic", "create", "orders", "--partitions", 3)
    cluster.dmq("quota", "set", "--client", "capped", "producer_byte_rate=5000")
    cluster.catch_up()
    script = SCRIPTS / "mixed_clients.py"
    cluster.system.start("clients", sys.executable, "-B", script, cluster.bootstrap, "orders")


def greet(address: str, client_id: str) -> socket.socket:
    """Opens a connection that has sent one request."""
    peer: socket.socket = connect(address)
    request_on(peer, API_VERSIONS, 0, b"", client_id)
    return peer
