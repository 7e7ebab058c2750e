"""Proxies that pass requests to a broker one at a time, and meddle with them."""

import contextlib
import socket
import struct
import threading
from collections.abc import Callable
from enum import Enum
from typing import Self

PRODUCE, FETCH = 0, 1
# Turns a request into its response. Both are frames with their sizes.
Ask = Callable[[bytes], bytes]


def api_key(request: bytes) -> int:
    return int(struct.unpack_from(">h", request, 4)[0])


def client_id(request: bytes) -> bytes:
    return request[14 : 14 + struct.unpack_from(">h", request, 12)[0]]


def _receive(connection: socket.socket) -> bytes:
    head = connection.recv(4, socket.MSG_WAITALL)
    if len(head) < 4:
        raise ConnectionError
    return head + connection.recv(struct.unpack(">i", head)[0], socket.MSG_WAITALL)


class RequestProxy:
    def __init__(self, port: int, answer: Callable[[bytes, Ask], bytes]) -> None:
        """`answer` gets each request, and the way to the broker at `port`."""
        self._target, self._answer = port, answer
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]

    def __enter__(self) -> Self:
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with (
            contextlib.suppress(OSError),
            client,
            socket.create_connection(("127.0.0.1", self._target)) as server,
        ):

            def ask(request: bytes) -> bytes:
                server.sendall(request)
                return _receive(server)

            while True:
                client.sendall(self._answer(_receive(client), ask))


class Cheat(Enum):
    DROP = "lost"
    REPEAT = "repeated"
    # Forwards the request after the next one.
    DELAY = "reordered"


class Cheater:
    """Mishandles one Produce request, and tells the producer that all is well.

    It serves one producer without idempotence that writes to one partition with one request in flight.
    """

    def __init__(self, cheat: Cheat, victim: int) -> None:
        """`victim` counts the Produce requests from 1, and is not the first."""
        self._cheat, self._victim = cheat, victim
        self._count, self._acknowledgement = 0, b""
        # The request that it has mishandled.
        self.request = b""

    def answer(self, request: bytes, ask: Ask) -> bytes:
        if api_key(request) != PRODUCE:
            return ask(request)
        self._count += 1
        if self._count == self._victim:
            self.request = request
        if self._count != self._victim or self._cheat is Cheat.REPEAT:
            self._acknowledgement = ask(request)
        if (self._cheat, self._count - self._victim) in ((Cheat.REPEAT, 0), (Cheat.DELAY, 1)):
            ask(self.request)
        # An earlier response with this request's correlation ID will do.
        return self._acknowledgement[:4] + request[8:12] + self._acknowledgement[8:]
