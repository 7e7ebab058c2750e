"""A port that a container engine publishes: published_port.py PORT ADDRESS TARGET."""

import asyncio
import contextlib
import sys


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()


async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError), contextlib.closing(writer):
        other_reader, other_writer = await asyncio.open_connection(sys.argv[2], int(sys.argv[3]))
        await asyncio.gather(copy(reader, other_writer), copy(other_reader, writer))


async def main() -> None:
    server = await asyncio.start_server(connect, "127.0.0.1", int(sys.argv[1]))
    print("listening")
    await server.serve_forever()


asyncio.run(main())
