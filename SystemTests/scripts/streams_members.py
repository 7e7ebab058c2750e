"""A member of a streams group (KIP-1071). Only Kafka's Java library has one."""

import copy
import socket
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from struct import pack, unpack
from typing import Self

from scripts.flexible_encoding import Reader, varint
from scripts.frames import connect, request, request_on, text_field
from scripts.waiting import wait_for

OFFSET_COMMIT, FIND_COORDINATOR, API_VERSIONS, HEARTBEAT, DESCRIBE = 8, 10, 18, 88, 89
COORDINATOR_ERRORS = (14, 15, 16)
UNSUPPORTED_VERSION = 35
NULL = NO_TAGS = b"\0"
NULL_STRUCTURE = b"\xff"


def text(value: str) -> bytes:
    return varint(len(value.encode()) + 1) + value.encode()


def array(items: Iterable[bytes]) -> bytes:
    items = list(items)
    return varint(len(items) + 1) + b"".join(items)


def internal(name: str, partitions: int = 0, settings: Mapping[str, str] | None = None) -> bytes:
    """A topic that the broker creates, with the default number of replicas."""
    pairs = array(text(key) + text(value) + NO_TAGS for key, value in (settings or {}).items())
    return text(name) + pack(">ih", partitions, 0) + pairs + NO_TAGS


def subtopology(
    name: str,
    sources: Iterable[str] = (),
    *,
    patterns: Iterable[str] = (),
    changelogs: Iterable[bytes] = (),
    sinks: Iterable[str] = (),
    repartitioned: Iterable[bytes] = (),
    joined: Sequence[int] = (),
) -> bytes:
    """`joined` has the positions of the sources that need equal numbers of partitions."""
    group = array(pack(">h", index) for index in joined) + 2 * array([]) + NO_TAGS
    lists = [map(text, sources), map(text, patterns), changelogs, map(text, sinks), repartitioned]
    return text(name) + b"".join(map(array, lists)) + array([group] if joined else []) + NO_TAGS


def counting(*sources: str) -> list[bytes]:
    """A topology that repartitions its inputs, and keeps state."""
    changelog = internal("app-changelog", settings={"cleanup.policy": "compact"})
    return [
        subtopology("0", sources, sinks=["app-repartition"]),
        subtopology("1", changelogs=[changelog], repartitioned=[internal("app-repartition")]),
    ]


@dataclass
class Answer:
    code: int
    message: str
    # The texts by their codes.
    status: dict[int, str]


def _read_text(reader: Reader) -> str:
    return reader.take(reader.length()).decode()


class StreamsMember:
    """Is a process of its own, and takes and closes tasks at once."""

    def __init__(
        self,
        bootstrap: str,
        topology: Sequence[bytes],
        name: str = "one",
        group: str = "app",
        version: int = 0,
    ) -> None:
        self.bootstrap, self.topology, self.name, self.group = bootstrap, topology, name, group
        self.coordinator = bootstrap
        self.version, self.epoch = version, 0
        # The offset and the end offset that the member reports, by task name.
        self.offsets: dict[str, tuple[int, int]] = {}
        # What the last response has said about reports.
        self.offset_interval: int | None = None
        self.acceptable_lag: int | None = None
        # Active, standby and warm-up tasks: their names, and their lists as they were received.
        self.tasks: list[list[str]] = [[], [], []]
        self._lists = 3 * [array([])]
        self._next_connection: socket.socket | None = None

    def delayed(self) -> Self:
        """Returns a copy whose next heartbeat has the present state, on a connection that is opened now."""
        past = copy.deepcopy(self)
        past._next_connection = connect(self.coordinator)
        request_on(past._next_connection, API_VERSIONS, 0, b"")
        return past

    def beat(self) -> Answer:
        return wait_for("the coordinator", self._try_heartbeat)

    def run(self) -> list[str]:
        """Sends a heartbeat that must succeed, and returns the active tasks."""
        answer = self.beat()
        assert answer.code == 0, answer
        return self.tasks[0]

    def leave(self) -> None:
        self.epoch = -1
        self.run()

    def commit(self, topic: str, offset: int) -> int:
        """Returns the error code for partition 0."""
        partition = pack(">iqi", 0, offset, -1) + text("") + NO_TAGS
        member = text(self.group) + pack(">i", self.epoch) + text(self.name) + NULL
        reader = self._ask(OFFSET_COMMIT, 9, member + array([text(topic) + array([partition]) + NO_TAGS]))
        return int.from_bytes(reader.data[-5:-3])

    def description(self) -> bytes:
        """Returns the undecoded response of version 1, which is asked for the topology's description."""
        return self._ask(DESCRIBE, 1, array([text(self.group)]) + pack("??", False, True)).data

    def _offsets(self, column: int) -> bytes:
        def entry(task: str, offset: int) -> bytes:
            part, partition = task.split("_")
            return text(part) + pack(">iq", int(partition), offset) + NO_TAGS

        return (
            array(entry(task, pair[column]) for task, pair in self.offsets.items()) if self.version else NULL
        )

    def _ask(self, key: int, version: int, body: bytes) -> Reader:
        """Returns a reader behind the throttle time."""
        with self._next_connection or connect(self.coordinator) as peer:
            self._next_connection = None
            return Reader(request_on(peer, key, version, NO_TAGS + body + NO_TAGS), 5)

    def _find_coordinator(self) -> None:
        found = request(self.bootstrap, FIND_COORDINATOR, 0, text_field(self.group))
        if found[:2] == bytes(2):
            self.coordinator = f"{found[8:-4].decode()}:{int.from_bytes(found[-4:])}"

    def _try_heartbeat(self) -> Answer | None:
        body = text(self.group) + text(self.name) + pack(">ii", self.epoch, 0) + 2 * NULL
        if self.epoch == 0:
            body += pack(">i?i", 300_000, True, 0) + array(self.topology) + NO_TAGS
        else:
            body += pack(">i", -1) + NULL_STRUCTURE
        body += b"".join(self._lists) + text(f"process-{self.name}") + NULL_STRUCTURE + NULL
        reader = self._ask(HEARTBEAT, self.version, body + self._offsets(0) + self._offsets(1) + b"\0")
        answer = Answer(int.from_bytes(reader.take(2)), _read_text(reader), {})
        if answer.code in COORDINATOR_ERRORS:
            self._find_coordinator()
            return None
        if answer.code == 0:
            _read_text(reader)
            if self.version:
                self.epoch, _, self.offset_interval, self.acceptable_lag = unpack(">iiiq", reader.take(20))
            else:
                self.epoch, _, _, self.offset_interval = unpack(">iiii", reader.take(16))
            for _ in range(reader.length()):
                code = reader.take(1)[0]
                answer.status[code] = _read_text(reader)
                reader.skip_tags()
            for role in range(3):
                self._read_tasks(role, reader)
        return answer

    def _read_tasks(self, role: int, reader: Reader) -> None:
        start, names = reader.position, []
        for _ in range(reader.length()):
            part = _read_text(reader)
            names += [f"{part}_{int.from_bytes(reader.take(4))}" for _ in range(reader.length())]
            reader.skip_tags()
        if (received := reader.data[start : reader.position]) != NULL:
            self.tasks[role], self._lists[role] = sorted(names), received
