"""A proxy that makes a dmq node look like a broker or a controller of a Kafka release.

It offers only that release's request versions, and copies the habits of Kafka that matter to other nodes.
"""

import contextlib
import socket
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from struct import pack, unpack_from

FETCH, API_VERSIONS, VOTE, ENVELOPE, DESCRIBE_CLUSTER, REGISTRATION, HEARTBEAT = 1, 18, 52, 58, 60, 62, 63
OFFSET_OUT_OF_RANGE, UNSUPPORTED_VERSION, MISMATCHED_ENDPOINT_TYPE = 1, 35, 114

# The highest feature levels of each release.
LEVELS_OF_4 = {"transaction.version": 2, "eligible.leader.replicas.version": 1, "group.version": 1}
FEATURES = {
    "3.9": {"metadata.version": 21},
    "4.0": {"metadata.version": 25, **LEVELS_OF_4},
    "4.4": {"metadata.version": 33, **LEVELS_OF_4, "share.version": 2, "streams.version": 1},
}


def served_versions(release: str, role: str) -> dict[int, range]:
    versions = {}
    for line in Path(__file__).with_name("kafka_versions.txt").read_text().splitlines():
        if not line.startswith("#"):
            key, _, *cells = line.split()
            numbers, _, roles = cells[list(FEATURES).index(release)].partition(":")
            if role[0] in roles:
                oldest, newest = numbers.split("-")
                versions[int(key)] = range(int(oldest), int(newest) + 1)
    return versions


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


@dataclass
class Reader:
    """Reads the flexible encoding."""

    data: bytes
    position: int = 0

    def take(self, count: int) -> bytes:
        self.position += count
        return self.data[self.position - count : self.position]

    def varint(self) -> int:
        byte = self.take(1)[0]
        return byte if byte < 128 else byte - 128 + (self.varint() << 7)

    def length(self) -> int:
        return max(self.varint() - 1, 0)

    def skip_tags(self) -> None:
        for _ in range(self.varint()):
            self.varint()
            self.take(self.varint())


def with_versions(response: bytes, versions: dict[int, range]) -> bytes:
    """Replaces the APIs in a response to ApiVersions 3 or later."""
    reader = Reader(response, 6)
    reader.take(7 * reader.length())
    entries = [pack(">hhhb", key, found[0], found[-1], 0) for key, found in versions.items()]
    return response[:6] + varint(len(entries) + 1) + b"".join(entries) + response[reader.position :]


def as_fetched_from_kafka(response: bytes) -> bytes:
    """Records end with a part of a batch, and OFFSET_OUT_OF_RANGE has no offsets. For version 13 or later."""
    reader = Reader(response, 15)
    edits = []
    for _ in range(reader.length()):
        reader.take(16)
        for _ in range(reader.length()):
            if unpack_from(">ih", reader.take(30))[1] == OFFSET_OUT_OF_RANGE:
                edits.append((reader.position - 24, reader.position, pack(">qqq", -1, -1, -1)))
            reader.take(17 * reader.length() + 4)
            start = reader.position
            records = reader.take(reader.length())
            records += records[:40]
            edits.append((start, reader.position, varint(len(records) + 1) + records))
            reader.skip_tags()
        reader.skip_tags()
    for start, end, replacement in reversed(edits):
        response = response[:start] + replacement + response[end:]
    return response


@dataclass
class KafkaListener:
    release: str
    role: str
    # The port of the dmq node behind it.
    target: int
    # The keys and versions of all requests.
    seen: set[tuple[int, int]] = field(default_factory=set)
    # What Kafka would have refused.
    violations: list[str] = field(default_factory=list)
    # Of each response.
    delay_seconds: float = 0

    def __post_init__(self) -> None:
        self.versions = served_versions(self.release, self.role)
        self._is_kafka = True
        self._server = socket.create_server(("127.0.0.1", 0))
        self._clients: list[socket.socket] = []
        self.address = f"127.0.0.1:{self._server.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def switch(self, *, is_kafka: bool) -> None:
        """Ends all connections, as a restart would. Without `is_kafka`, new ones see dmq as it is."""
        self._is_kafka = is_kafka
        for client in list(self._clients):
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._server.shutdown(socket.SHUT_RDWR)
        self._server.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._server.accept()
                self._clients.append(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        """One request at a time, as in Kafka."""
        target = ("127.0.0.1", self.target)
        with contextlib.suppress(OSError), client, socket.create_connection(target) as node:
            while True:
                request = self._receive(client)
                response = self._refusal(request) if self._is_kafka else None
                if response is None:
                    request = self._translated(request)
                    node.sendall(pack(">i", len(request)) + request)
                    response = self._adapted(self._receive(node), *unpack_from(">hh", request))
                time.sleep(self.delay_seconds)
                client.sendall(pack(">i", len(response)) + response)

    @staticmethod
    def _receive(peer: socket.socket) -> bytes:
        prefix = peer.recv(4, socket.MSG_WAITALL)
        if len(prefix) < 4:
            raise ConnectionResetError
        return peer.recv(int.from_bytes(prefix), socket.MSG_WAITALL)

    def _translated(self, request: bytes) -> bytes:
        """Gives a heartbeat the client ID of a Kafka broker, so that dmq reads its offset as Kafka does."""
        key, _, _, name_length = unpack_from(">hhih", request)
        if not self._is_kafka or key != HEARTBEAT:
            return request
        rest = request[10 + name_length :]
        name = b"%d" % unpack_from(">i", rest, 1)[0]
        return request[:8] + pack(">h", len(name)) + name + rest

    def _adapted(self, response: bytes, key: int, version: int) -> bytes:
        if self._is_kafka and key == API_VERSIONS and version >= 3:
            return with_versions(response, self.versions)
        if self._is_kafka and key == FETCH and version >= 13:
            return as_fetched_from_kafka(response)
        return response

    def _refusal(self, request: bytes) -> bytes | None:
        key, version, _, name_length = unpack_from(">hhih", request)
        header, body = request[4:8] + b"\0", Reader(request, 11 + max(name_length, 0))
        self.seen.add((key, version))
        self._require(version in self.versions.get(key, ()), f"version {version} of API {key}")
        if key == ENVELOPE:
            inner_key, inner_version = unpack_from(">hh", body.take(body.length()))
            self._require(body.length() > 0, "an Envelope without a principal")
            if inner_version not in self.versions.get(inner_key, ()):
                return header + pack(">bhb", 0, UNSUPPORTED_VERSION, 0)
        elif key == REGISTRATION:
            for name, level in FEATURES[self.release].items():
                levels = request.partition(name.encode())[2] or bytes(4)
                lowest, highest = unpack_from(">hh", levels)
                self._require(lowest <= level <= highest, f"a broker without {name} {level}")
        elif key == DESCRIBE_CLUSTER and self.role == "controller" and body.take(2)[1] == 1:
            return header + pack(">ihbbbibib", 0, MISMATCHED_ENDPOINT_TYPE, 0, 1, 1, -1, 1, 0, 0)
        return None

    def _require(self, condition: bool, violation: str) -> None:
        if not condition:
            self.violations.append(violation)
            raise ConnectionAbortedError
