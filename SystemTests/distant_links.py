"""A long and thin link between two sites on loopback."""

import asyncio
import contextlib
import socket
import threading
import time
from typing import Self

# Small, so that a backlog stays in the sender's socket, as it does on a real link.
RECEIVE_BUFFER_BYTES = 32 << 10
PIECE_BYTES = 8 << 10


class Direction:
    """All connections take turns on it. It is fast until it gets a rate and a delay."""

    def __init__(self) -> None:
        self.bytes_per_second = float("inf")
        self.delay_seconds = 0.0
        self.byte_count = 0
        self._free_at = 0.0

    def stall(self, seconds: float) -> None:
        """Holds back what is sent from now on."""
        self._free_at = time.monotonic() + seconds

    async def carry(self, source: socket.socket, target: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        travelling: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def take() -> None:
            with contextlib.suppress(OSError):
                while piece := await loop.sock_recv(source, PIECE_BYTES):
                    self.byte_count += len(piece)
                    start = max(self._free_at, time.monotonic())
                    self._free_at = start + len(piece) / self.bytes_per_second
                    travelling.put_nowait((self._free_at + self.delay_seconds, piece))
                    await asyncio.sleep(start - time.monotonic())
            travelling.put_nowait((time.monotonic() + self.delay_seconds, b""))

        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(take())
            while True:
                arrival, piece = await travelling.get()
                await asyncio.sleep(arrival - time.monotonic())
                if not piece:
                    raise ConnectionError
                await loop.sock_sendall(target, piece)


class DistantLink:
    """`outward` leads from the near site to the far one, and `homeward` back."""

    def __init__(self) -> None:
        self.outward, self.homeward = Direction(), Direction()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        async def end() -> None:
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

        asyncio.run_coroutine_threadsafe(end(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def narrow(self, bytes_per_second: float, round_trip_seconds: float) -> None:
        """Also restarts the counts of bytes."""
        for direction in (self.outward, self.homeward):
            direction.bytes_per_second = bytes_per_second
            direction.delay_seconds = round_trip_seconds / 2
            direction.byte_count = 0

    def add(self, port: int, is_far: bool = False) -> int:
        """Returns the port at which the other site reaches the server that listens at `port`."""
        listener = _new_socket()
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        requests, responses = (self.outward, self.homeward) if is_far else (self.homeward, self.outward)

        async def forward(client: socket.socket) -> None:
            with client, _new_socket() as server:
                try:
                    # The handshake of TCP.
                    await asyncio.sleep(2 * requests.delay_seconds)
                    await self._loop.sock_connect(server, ("127.0.0.1", port))
                    async with asyncio.TaskGroup() as tasks:
                        tasks.create_task(requests.carry(client, server))
                        tasks.create_task(responses.carry(server, client))
                except* OSError:
                    pass

        async def accept() -> None:
            with listener:
                async with asyncio.TaskGroup() as tasks:
                    while True:
                        client, _ = await self._loop.sock_accept(listener)
                        tasks.create_task(forward(client))

        asyncio.run_coroutine_threadsafe(accept(), self._loop)
        return int(listener.getsockname()[1])


def _new_socket() -> socket.socket:
    made = socket.socket()
    made.setblocking(False)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return made
