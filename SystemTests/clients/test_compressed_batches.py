"""Compressed batches: what a broker refuses, and what their validation may cost."""

import gzip
import random
import re
import struct
import time
from datetime import timedelta
from pathlib import Path

import crc32c
import lz4.frame
import pytest
import snappy
import zstandard

from scripts.frames import connect, text_field
from scripts.waiting import eventually, wait_for
from single_requests import ask

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
COMPRESS = {
    GZIP: gzip.compress,
    SNAPPY: snappy.compress,
    LZ4: lambda plain: lz4.frame.compress(plain, block_linked=False),
    ZSTD: zstandard.compress,
}
CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD = 2, 10, 87
NOW = int(time.time() * 1000)


def varint(number):
    rest, encoded = number << 1 ^ number >> 63, b""
    while rest > 0x7F:
        rest, encoded = rest >> 7, encoded + bytes([rest & 0x7F | 0x80])
    return encoded + bytes([rest])


def record(delta, value):
    """Its timestamp grows with its offset."""
    body = b"\0" + varint(delta) * 2 + varint(1) + b"k" + varint(len(value)) + value + b"\0"
    return varint(len(body)) + body


def batch(codec, stored, count=1):
    checked = struct.pack(">hiqqqhii", codec, count - 1, NOW, NOW + count - 1, -1, -1, -1, count) + stored
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c.crc32c(checked)) + checked


def mebibytes_of_records(count):
    packer = zstandard.ZstdCompressor(level=1).compressobj()
    parts = [packer.compress(record(delta, bytes(1 << 20))) for delta in range(count)]
    return batch(ZSTD, b"".join(parts) + packer.flush(), count)


def produce(broker, topic, records):
    topics = [{"name": topic, "partition_data": [{"index": 0, "records": records}]}]
    answer = ask(broker.address, "produce", 9, acks=-1, timeout=timedelta(minutes=1), topic_data=topics)
    return answer.responses[0].partition_responses[0].error_code


def offset_at(broker, topic, timestamp):
    """The replica ID -2 also sees the records that are not synced yet."""
    topics = [{"name": topic, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}]
    found = ask(broker.address, "list_offsets", 1, replica_id=-2, topics=topics).topics[0].partitions[0]
    return found.error_code, found.offset


def dmq(system, broker, *arguments):
    finished = system.run(system.dmq, *arguments, "-b", broker.address)
    assert finished.status == 0, finished
    return finished.output


def create(system, broker, topic, *settings):
    options = [word for setting in settings for word in ("--config", setting)]
    dmq(system, broker, "topic", "create", topic, "--partitions", 1, *options)
    wait_for("a leader", lambda: offset_at(broker, topic, -1) == (0, 0))


def test_compressed_batches_with_wrong_records_are_refused(system):
    broker = system.broker()
    create(system, broker, "events")
    # The lane validates the small batches, and a worker the large ones.
    for value in (b"small", bytes(2 << 20)):
        for codec, compress in COMPRESS.items():
            for deltas, error in (((0, 1), INVALID_RECORD), ((0, 0, 0), INVALID_RECORD), ((0, 1, 2), 0)):
                stored = compress(b"".join(record(delta, value) for delta in deltas))
                assert produce(broker, "events", batch(codec, stored, 3)) == error, (codec, deltas)
    assert offset_at(broker, "events", -1) == (0, 24)


def test_linked_lz4_blocks_are_refused_with_every_setting(system):
    broker = system.broker()
    linked = batch(LZ4, lz4.frame.compress(record(0, bytes(200_000)), block_linked=True))
    settings = ("retention.ms=-1", "dmq.record.validation=none", "compression.type=zstd")
    for number, setting in enumerate(settings):
        create(system, broker, f"topic-{number}", setting)
        assert produce(broker, f"topic-{number}", linked) == INVALID_RECORD, setting


def test_a_damaged_batch_gets_no_new_checksum_from_its_recompression(system):
    broker = system.broker()
    create(system, broker, "archive", "compression.type=gzip")
    for value in (b"value", b"value" + bytes(500_000)):
        damaged = batch(NONE, record(0, value)).replace(b"value", b"other")
        assert produce(broker, "archive", damaged) == CORRUPT_MESSAGE


def test_the_limit_on_decompressed_bytes_holds_on_arrival_and_not_for_stored_batches(system):
    broker, large = system.broker(), mebibytes_of_records(257)
    create(system, broker, "checked")
    create(system, broker, "unchecked", "dmq.record.validation=uncompressed")
    assert produce(broker, "unchecked", large) == 0
    assert offset_at(broker, "unchecked", NOW + 256) == (0, 256)
    assert len(dmq(system, broker, "consume", "unchecked", "--exit", "--format", "%o ").split()) == 257
    assert produce(broker, "checked", large) == MESSAGE_TOO_LARGE


@pytest.mark.lanes(1)
def test_validation_and_recompression_never_hold_a_whole_batch(system):
    broker, large = system.broker(), mebibytes_of_records(200)
    create(system, broker, "state", "cleanup.policy=compact")
    create(system, broker, "archive", "compression.type=lz4")

    def peak_mebibytes():
        status = Path(f"/proc/{broker.process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10

    before = peak_mebibytes()
    assert [produce(broker, topic, large) for topic in ("state", "archive")] == [0, 0]
    assert peak_mebibytes() - before < 64


@pytest.mark.lanes(1)
@pytest.mark.seconds(3)
def test_a_long_recompression_holds_up_only_its_own_partition(system):
    broker = system.broker()
    create(system, broker, "archive", "compression.type=zstd", "compression.zstd.level=19")
    create(system, broker, "orders")
    # Text of two letters is the slowest input for this level: it takes about a second.
    slow = random.Random(1).randbytes(3 << 19).translate(b"ab" * 128)
    small = batch(ZSTD, zstandard.compress(record(0, b"small")))
    large = batch(GZIP, gzip.compress(record(0, slow), 1))
    sent = [("archive", large), ("archive", small), ("orders", small)]
    with connect(broker.address) as peer, peer.makefile("rb") as stream:
        for number, (topic, records) in enumerate(sent):
            frame = struct.pack(">hhi", 0, 7, number) + text_field("test")
            frame += struct.pack(">hhii", -1, -1, 60_000, 1) + text_field(topic)
            frame += struct.pack(">iii", 1, 0, len(records)) + records
            peer.sendall(struct.pack(">i", len(frame)) + frame)
        eventually(lambda: offset_at(broker, "orders", -1) == (0, 1))
        assert offset_at(broker, "archive", -1) == (0, 0)
        responses = [stream.read(int.from_bytes(stream.read(4))) for _ in sent]
    # The correlation ID, and the error and the base offset.
    answers = [(int.from_bytes(one[:4]), *struct.unpack(">hq", one[-30:-20])) for one in responses]
    assert answers == [(0, 0, 0), (1, 0, 1), (2, 0, 0)]
