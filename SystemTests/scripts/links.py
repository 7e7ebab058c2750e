"""Connections between the brokers of a cluster and their clients, which can be cut."""

import asyncio
import multiprocessing
import os
import re
import signal

BLOCK_BYTES = 1 << 16


# The client ID in the header of a broker's first request.
NODE = re.compile(rb"^.{8,18}dmq-node-(\d+)", re.DOTALL)


class Forwarded:
    """A connection from broker `source`, or from a client, to broker `target`."""

    def __init__(self, target, writer):
        self.source, self.target = None, target
        self.writers = [writer]

    def abort(self):
        for writer in self.writers:
            writer.transport.abort()


class Forwarder:
    """Forwards connections to brokers. Brokers have numbers, and all clients together are None."""

    def __init__(self):
        self.silent, self.closed = set(), set()
        self.connections = set()

    async def add(self, number, port):
        server = await asyncio.start_server(
            lambda reader, writer: self.forward(number, port, reader, writer), "127.0.0.1", 0)
        return server.sockets[0].getsockname()[1]

    async def forward(self, number, port, reader, writer):
        connection = Forwarded(number, writer)
        self.connections.add(connection)
        try:
            onward, target = await asyncio.open_connection("127.0.0.1", port)
            connection.writers.append(target)
            first = await reader.read(BLOCK_BYTES)
            if node := NODE.match(first):
                connection.source = int(node[1])
            if (connection.source, number) not in self.closed:
                await asyncio.gather(
                    self.pump(first, reader, target, (connection.source, number)),
                    self.pump(b"", onward, writer, (number, connection.source)))
        except OSError:
            pass
        finally:
            self.connections.remove(connection)
            connection.abort()

    async def pump(self, block, reader, writer, direction):
        while block := block or await reader.read(BLOCK_BYTES):
            while direction in self.silent:
                await asyncio.sleep(0.01)
            writer.write(block)
            await writer.drain()
            block = b""
        # One side has ended the connection: so does the other.
        raise ConnectionError

    async def cut(self, directions, closes):
        (self.closed if closes else self.silent).update(directions)
        for connection in self.connections:
            if (connection.source, connection.target) in self.closed:
                connection.abort()

    async def heal(self):
        self.silent.clear()
        self.closed.clear()

    @classmethod
    def serve(cls, calls):
        """Carries out calls from another process."""
        signal.signal(signal.SIGINT, signal.SIG_IGN)

        async def run():
            forwarder = cls()
            while True:
                try:
                    name, arguments = await asyncio.to_thread(calls.recv)
                except EOFError:
                    os._exit(0)  # The script has ended, and with it all brokers and clients.
                calls.send(await getattr(forwarder, name)(*arguments))
        asyncio.run(run())


class Links:
    """Stands between brokers, which advertise addresses of this class instead of their own, and all who connect.

    A direction that is cut either carries nothing for a while, as a network without a route, or its connections are
    closed and new ones refused. In a process of its own, which threads of a script do not delay."""

    def __init__(self):
        context = multiprocessing.get_context("spawn")
        self.calls, theirs = context.Pipe()
        context.Process(target=Forwarder.serve, args=[theirs], daemon=True).start()
        theirs.close()

    def call(self, name, *arguments):
        self.calls.send((name, arguments))
        assert self.calls.poll(60), f"the forwarder does not {name}"
        return self.calls.recv()

    def add(self, number, port):
        """Returns the port at which broker `number`, which listens at `port`, can be reached through this class."""
        return self.call("add", number, port)

    def cut(self, directions, closes):
        """Cuts pairs (from, to) until `heal`."""
        self.call("cut", directions, closes)

    def heal(self):
        self.call("heal")
