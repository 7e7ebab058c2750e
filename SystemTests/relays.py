"""Servers between clients and a broker, which answer some requests otherwise than the broker."""

import contextlib
import socket
import socketserver
import struct
import threading
from collections.abc import Callable
from typing import Any, Self

from scripts.ports import free_port

PRODUCE, FETCH, METADATA, LIST_GROUPS, API_VERSIONS, SCRUB = 0, 1, 3, 16, 18, 250
# The newest versions of Kafka 2.1 by API key, for all requests of a mirror.
KAFKA_2_1 = {1: 10, 2: 4, 3: 7, 9: 5, 16: 2, 17: 1, 18: 2, 29: 1, 32: 2, 36: 0}


class Relay(socketserver.ThreadingTCPServer):
    """Passes requests on to `broker_port`, whose listener must advertise the relay's address."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.broker_port = free_port()
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.listener = ("PLAINTEXT", self.broker_port, self.server_address[1])
        # The API keys and versions of the requests that the broker got.
        self.seen: set[tuple[int, int]] = set()
        # Requests with these API keys get no response.
        self.ignored: set[int] = set()

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def respond(self, request: bytes, pass_on: Callable[[bytes], bytes]) -> bytes:
        return pass_on(request)

    def finish_request(self, client: Any, _: object) -> None:
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self.broker_port)) as broker,
        ):
            requests, responses = client.makefile("rb"), broker.makefile("rb")

            def pass_on(request: bytes) -> bytes:
                self.seen.add(struct.unpack(">hh", request[:4]))
                broker.sendall(len(request).to_bytes(4) + request)
                return responses.read(int.from_bytes(responses.read(4)))

            while request := requests.read(int.from_bytes(requests.read(4))):
                if int.from_bytes(request[:2]) in self.ignored:
                    # Responses keep the order of the requests, so no later one may follow.
                    requests.read()
                    return
                response = self.respond(request, pass_on)
                client.sendall(len(response).to_bytes(4) + response)


class OldBroker(Relay):
    """Answers ApiVersions and throttled fetches as Kafka 2.1 does."""

    def __init__(self) -> None:
        super().__init__()
        self.is_over_quota = False
        self.fetch_errors: list[int] = []
        # Pairs of old and new bytes in the broker's responses.
        self.replacements: list[tuple[bytes, bytes]] = []

    def respond(self, request: bytes, pass_on: Callable[[bytes], bytes]) -> bytes:
        key, version = struct.unpack(">hh", request[:4])
        header = request[4:8]
        if key == FETCH and self.is_over_quota:
            return header + struct.pack(">ihii", 100, 0, 0, 0)
        if key == FETCH and self.fetch_errors:
            return header + struct.pack(">ihii", 0, self.fetch_errors.pop(), 0, 0)
        if key == API_VERSIONS and version > KAFKA_2_1[key]:
            return header + struct.pack(">hi", 35, 0)
        if key == API_VERSIONS:
            table = b"".join(struct.pack(">hhh", api, 0, last) for api, last in KAFKA_2_1.items())
            return header + struct.pack(">hi", 0, len(KAFKA_2_1)) + table + bytes(4 if version else 0)
        response = pass_on(request)
        for old, new in self.replacements:
            response = response.replace(old, new)
        return response
