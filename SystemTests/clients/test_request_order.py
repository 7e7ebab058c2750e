"""Requests that a client sends on one connection without waiting for responses."""

import socket
from struct import pack, unpack

from mirror_sites import Site
from scripts.frames import text_field

FETCH, LIST_OFFSETS = 1, 2


def test_an_end_offset_is_not_behind_the_records_of_an_earlier_fetch(system):
    """Kafka Streams stops a task while the end offset of an input is just below its position."""
    site = Site(system)
    site.create()
    site.write("a")
    partition = pack(">i", 1) + text_field("t") + pack(">ii", 1, 0)
    fetch = pack(">iiiib", -1, 60_000, 1, 10_000, 0) + partition + pack(">qi", 1, 10_000)
    latest = pack(">i", -1) + partition + pack(">q", -1)
    host, port = site.address.split(":")
    with socket.create_connection((host, int(port))) as peer, peer.makefile("rb") as stream:
        for key, version, body in [(FETCH, 4, fetch), (LIST_OFFSETS, 1, latest), (LIST_OFFSETS, 1, latest)]:
            frame = pack(">hhi", key, version, 7) + text_field("test") + body
            peer.sendall(pack(">i", len(frame)) + frame)
        site.write("b")
        responses = [stream.read(unpack(">i", stream.read(4))[0]) for _ in range(3)]
    assert [int.from_bytes(response[-8:], "big") for response in responses[1:]] == [2, 2]
