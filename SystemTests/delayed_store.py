"""A proxy in front of an S3 server, which delays and counts requests, and makes the bucket misbehave."""

import contextlib
import enum
import fcntl
import os
import re
import socket
import socketserver
import threading
import time
from typing import Any, Self

from object_stores import error

PIPE_BYTES = 1 << 20


class Fault(enum.Enum):
    HANGING = "answers no request"
    HANGING_DOWNLOADS = "answers no download"
    REFUSING = "refuses every request"
    LOSING = "confirms uploads without storing them"
    DAMAGING = "changes one bit of each download"
    CONFUSING = "answers each download with the bytes of an earlier one"


class DelayedStore(socketserver.ThreadingTCPServer):
    """Bodies pass with splice, so that the proxy takes little CPU time from the brokers beside it."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, server_url: str, delay_seconds: float = 0, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), socketserver.BaseRequestHandler)
        self.url = f"http://{host}:{self.server_address[1]}"
        self.delay_seconds = delay_seconds
        self.fault: Fault | None = None
        # The sender's address and the size of each PUT.
        self.uploads: list[tuple[str, int]] = []
        self.download_count = 0
        self._server = ("127.0.0.1", int(server_url.rpartition(":")[2]))
        self._earlier = b""

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.fault = None
        self.shutdown()
        self.server_close()

    def finish_request(self, client: Any, _: object) -> None:
        with contextlib.suppress(OSError), socket.create_connection(self._server) as server:
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                self._exchange(client, server)

    def _exchange(self, client: socket.socket, server: socket.socket) -> None:
        head, length = _read_head(client)
        method, path, _ = head.split(b" ", 2)
        is_download = method == b"GET" and b"?" not in path
        self.download_count += is_download
        if method == b"PUT":
            self.uploads.append((client.getpeername()[0], length))
        time.sleep(self.delay_seconds)
        while self.fault is Fault.HANGING or (self.fault is Fault.HANGING_DOWNLOADS and is_download):
            time.sleep(0.05)

        fault = self.fault
        if fault is Fault.REFUSING or (fault is Fault.LOSING and method == b"PUT"):
            client.recv(length, socket.MSG_WAITALL)
            status, body = (200, b"") if fault is Fault.LOSING else (503, error(503, "SlowDown").body)
            client.sendall(b'HTTP/1.1 %d \r\nETag: "1"\r\nContent-Length: %d\r\n\r\n' % (status, len(body)))
            client.sendall(body)
            return
        self._answer(client, server, head, length, fault if is_download else None)

    def _answer(
        self, client: socket.socket, server: socket.socket, head: bytes, length: int, fault: Fault | None
    ) -> None:
        server.sendall(head)
        _splice(client, server, length)
        head, length = _read_head(server)
        client.sendall(head)
        if length and fault in (Fault.DAMAGING, Fault.CONFUSING):
            client.sendall(self._falsify(server.recv(length, socket.MSG_WAITALL), fault))
        else:
            _splice(server, client, length)

    def _falsify(self, body: bytes, fault: Fault) -> bytes:
        if fault is Fault.CONFUSING:
            # The length is right and the batches are valid, so neither gives the object away.
            self._earlier = self._earlier or body
            return (self._earlier * (len(body) // len(self._earlier) + 1))[: len(body)]
        middle = len(body) // 2
        return body[:middle] + bytes([body[middle] ^ 1]) + body[middle + 1 :]


class LightStore(DelayedStore):
    """Keeps the latest objects for replication itself, and checks nothing. It stands for a bucket on other
    machines: an S3 server takes as much CPU time as the brokers."""

    # More than a benchmark has on their way. Their memory is used again.
    OBJECT_COUNT = 64

    def __init__(self, server_url: str, delay_seconds: float, host: str) -> None:
        super().__init__(server_url, delay_seconds, host)
        self._objects: dict[bytes, tuple[bytearray, int]] = {}
        self._lock = threading.Lock()

    def _answer(
        self, client: socket.socket, server: socket.socket, head: bytes, length: int, fault: Fault | None
    ) -> None:
        method, path, _ = head.split(b" ", 2)
        wanted = re.search(rb"(?im)^range: *bytes=(\d+)-(\d+)", head)
        if method == b"PUT" and length > 1024:
            with self._lock:
                is_full = len(self._objects) == self.OBJECT_COUNT
                body = self._objects.pop(next(iter(self._objects)))[0] if is_full else bytearray()
                body = body if len(body) >= length else bytearray(length * 5 // 4)
                self._objects[path] = (body, length)
            client.recv_into(body, length, socket.MSG_WAITALL)
            client.sendall(b'HTTP/1.1 200 \r\nETag: "1"\r\nContent-Length: 0\r\n\r\n')
        elif wanted and (found := self._objects.get(path)):
            first, last = int(wanted[1]), int(wanted[2])
            lines = b"HTTP/1.1 206 \r\nContent-Range: bytes %d-%d/%d\r\nContent-Length: %d\r\n\r\n"
            client.sendall(lines % (first, last, found[1], last + 1 - first))
            client.sendall(memoryview(found[0])[first : last + 1])
        else:
            super()._answer(client, server, head, length, fault)


def _read_head(source: socket.socket) -> tuple[bytes, int]:
    """Returns the head of a message and the length of its body, which stays in the socket."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        if not (waiting := source.recv(4096, socket.MSG_PEEK)):
            raise ConnectionError
        lines, end, _ = (head + waiting).partition(b"\r\n\r\n")
        head += source.recv(len(lines + end) - len(head))
    assert not re.search(rb"(?im)^(transfer-encoding|expect):", head), f"the proxy cannot pass on {head!r}"
    length = re.search(rb"(?im)^content-length: *(\d+)", head)
    return head, int(length[1]) if length else 0


def _splice(source: socket.socket, target: socket.socket, length: int) -> None:
    outlet, inlet = os.pipe()
    try:
        with contextlib.suppress(PermissionError):
            fcntl.fcntl(inlet, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        while length:
            if not (taken := os.splice(source.fileno(), inlet, length)):
                raise ConnectionError
            length -= taken
            while taken:
                taken -= os.splice(outlet, target.fileno(), taken)
    finally:
        os.close(outlet)
        os.close(inlet)
