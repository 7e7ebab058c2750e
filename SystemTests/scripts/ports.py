"""Keeps tests that run at the same time from choosing the same port."""

import contextlib
import errno
import random
import socket
import time
from collections.abc import Iterator

_reserved: list[socket.socket] = []


def reserve(port: int) -> bool:
    """Reserves a port until this process ends. Returns False if it is reserved or in use.

    The kernel gives a bound port to no outgoing connection, and refuses a second reservation. A server with
    SO_REUSEADDR can still listen there, because the option is set here too, after the exclusive bind.
    """
    holder = socket.socket()
    try:
        holder.bind(("127.0.0.1", port))
    except OSError:
        holder.close()
        return False
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    _reserved.append(holder)
    return True


@contextlib.contextmanager
def taking_turns(port: int) -> Iterator[None]:
    """Waits until no other test is in such a block for the port. Stored data of releases shares its ports."""
    # An abstract socket is a lock that has the scope of ports, and ends with its process.
    with socket.socket(socket.AF_UNIX) as lock:
        while True:
            try:
                lock.bind(f"\0dmq-test-port-{port}")
                break
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
                time.sleep(0.1)
        yield


def free_port() -> int:
    """A port that stays free while a killed broker starts again: the kernel gives none of these to others."""
    with open("/proc/sys/net/ipv4/ip_local_port_range") as bounds:
        first = int(bounds.read().split()[0])
    while True:
        port = random.SystemRandom().randrange(10_000, first)
        if reserve(port):
            return port
