"""A transactional producer of version 2 (KIP-890): partitions and offsets are added to a transaction by being written,
and each transaction has an epoch of its own. Java's clients do so since Kafka 4.0; no library for Python does.
"""

import datetime
import io
import socket
import struct
import time

from kafka.record.default_records import DefaultRecordBatchBuilder
from kio.schema.end_txn.v5.request import EndTxnRequest
from kio.schema.end_txn.v5.response import EndTxnResponse
from kio.schema.errors import ErrorCode
from kio.schema.find_coordinator.v6.request import FindCoordinatorRequest
from kio.schema.find_coordinator.v6.response import FindCoordinatorResponse
from kio.schema.init_producer_id.v5.request import InitProducerIdRequest
from kio.schema.init_producer_id.v5.response import InitProducerIdResponse
from kio.schema.metadata.v12.request import MetadataRequest, MetadataRequestTopic
from kio.schema.metadata.v12.response import MetadataResponse
from kio.schema.produce.v12.request import PartitionProduceData, ProduceRequest, TopicProduceData
from kio.schema.produce.v12.response import ProduceResponse
from kio.schema.txn_offset_commit.v5.request import (
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic)
from kio.schema.txn_offset_commit.v5.response import TxnOffsetCommitResponse
from kio.serial import entity_reader, entity_writer

ANSWERS = {
    EndTxnRequest: EndTxnResponse, FindCoordinatorRequest: FindCoordinatorResponse,
    InitProducerIdRequest: InitProducerIdResponse, MetadataRequest: MetadataResponse, ProduceRequest: ProduceResponse,
    TxnOffsetCommitRequest: TxnOffsetCommitResponse}
GROUPS, TRANSACTIONS = 0, 1
# What another attempt may get past, at the same broker or at another one.
PASSING = {
    ErrorCode.coordinator_load_in_progress, ErrorCode.coordinator_not_available, ErrorCode.not_coordinator,
    ErrorCode.concurrent_transactions, ErrorCode.not_leader_or_follower, ErrorCode.leader_not_available,
    ErrorCode.unknown_topic_or_partition, ErrorCode.not_enough_replicas, ErrorCode.request_timed_out,
    ErrorCode.not_enough_replicas_after_append, ErrorCode.kafka_storage_error}
# Another has the transactional ID now, or the broker has given the transaction up.
FENCED = {ErrorCode.producer_fenced, ErrorCode.invalid_producer_epoch, ErrorCode.invalid_producer_id_mapping}


class Refused(Exception):
    def __init__(self, code):
        super().__init__(code.name)
        self.code = code
        self.is_fatal = code in FENCED


class Connection:
    """One to each broker; requests one after the other."""

    def __init__(self, address):
        self.socket = socket.create_connection(address, 5)
        self.socket.settimeout(15)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation = 0

    def read(self, count):
        parts = []
        while count:
            part = self.socket.recv(min(count, 1 << 20))
            if not part:
                raise ConnectionError("the broker ended the connection")
            parts.append(part)
            count -= len(part)
        return b"".join(parts)

    def ask(self, request):
        self.correlation += 1
        frame = io.BytesIO()
        kind, name = type(request), b"version-2"
        frame.write(struct.pack(
            f">hhih{len(name)}sb", kind.__api_key__, kind.__version__, self.correlation, len(name), name, 0))
        entity_writer(kind)(frame, request)
        self.socket.sendall(struct.pack(">i", frame.tell()) + frame.getvalue())
        answer = self.read(struct.unpack(">i", self.read(4))[0])
        correlation, tags = struct.unpack(">ib", answer[:5])
        assert (correlation, tags) == (self.correlation, 0), "the answer to another request"
        return entity_reader(ANSWERS[kind])(answer, 5)[0]


class Producer:
    def __init__(self, bootstrap, transactional_id, timeout_ms, patience):
        pairs = [one.rsplit(":", 1) for one in bootstrap.split(",")]
        self.bootstrap = [(host, int(port)) for host, port in pairs]
        self.id, self.timeout_ms, self.patience = transactional_id, timeout_ms, patience
        self.connections, self.coordinators, self.leaders = {}, {}, {}
        self.identity, self.sequences = (-1, -1), {}

    # Connections to brokers

    def ask(self, address, request):
        try:
            if address not in self.connections:
                self.connections[address] = Connection(address)
            return self.connections[address].ask(request)
        except OSError:
            self.connections.pop(address, None)
            raise

    def ask_any(self, request):
        for address in self.bootstrap[:-1]:
            try:
                return self.ask(address, request)
            except OSError:
                pass
        return self.ask(self.bootstrap[-1], request)

    def coordinator(self, kind, key):
        if (kind, key) not in self.coordinators:
            found = self.ask_any(FindCoordinatorRequest(key_type=kind, coordinator_keys=(key,))).coordinators[0]
            if found.error_code != ErrorCode.none:
                raise Refused(found.error_code)
            self.coordinators[kind, key] = (found.host, found.port)
        return self.coordinators[kind, key]

    def leader(self, topic, partition):
        if (topic, partition) not in self.leaders:
            answer = self.ask_any(MetadataRequest(
                topics=(MetadataRequestTopic(name=topic, topic_id=None),), allow_auto_topic_creation=False,
                include_topic_authorized_operations=False))
            brokers = {broker.node_id: (broker.host, broker.port) for broker in answer.brokers}
            for one in answer.topics[0].partitions:
                if one.leader_id in brokers:
                    self.leaders[topic, one.partition_index] = brokers[one.leader_id]
            if (topic, partition) not in self.leaders:
                raise Refused(ErrorCode.leader_not_available)
        return self.leaders[topic, partition]

    def persist(self, attempt):
        """Calls `attempt` until it succeeds or is refused for good. It does the same each time."""
        deadline = time.monotonic() + self.patience
        while True:
            try:
                return attempt()
            except (OSError, Refused) as error:
                if isinstance(error, Refused) and error.code not in PASSING or time.monotonic() > deadline:
                    raise
                # The coordinator or leader may have moved.
                self.coordinators, self.leaders = {}, {}
                time.sleep(0.02)

    # What it does

    def begin_anew(self):
        def attempt():
            answer = self.ask(self.coordinator(TRANSACTIONS, self.id), InitProducerIdRequest(
                transactional_id=self.id, producer_id=self.identity[0], producer_epoch=self.identity[1],
                transaction_timeout=datetime.timedelta(milliseconds=self.timeout_ms)))
            if answer.error_code != ErrorCode.none:
                raise Refused(answer.error_code)
            self.take(answer)
        self.persist(attempt)

    def take(self, answer):
        self.identity, self.sequences = (answer.producer_id, answer.producer_epoch), {}

    def send(self, topic, partition, values):
        """Writes a batch, again with the same sequence where the answer was lost."""
        sequence = self.sequences.get((topic, partition), 0)
        builder = DefaultRecordBatchBuilder(2, 0, 1, *self.identity, sequence, 1 << 20)
        for offset, value in enumerate(values):
            builder.append(offset, None, None, value, [])
        records = bytes(builder.build())

        def attempt():
            answer = self.ask(self.leader(topic, partition), ProduceRequest(
                transactional_id=self.id, acks=-1, timeout=datetime.timedelta(seconds=10),
                topic_data=(TopicProduceData(
                    name=topic, partition_data=(PartitionProduceData(index=partition, records=records),)),)))
            code = answer.responses[0].partition_responses[0].error_code
            # A duplicate was written by an earlier attempt whose response was lost.
            if code not in (ErrorCode.none, ErrorCode.duplicate_sequence_number):
                raise Refused(code)
        self.persist(attempt)
        self.sequences[topic, partition] = sequence + len(values)

    def send_offsets(self, group, topic, offsets):
        def attempt():
            answer = self.ask(self.coordinator(GROUPS, group), TxnOffsetCommitRequest(
                transactional_id=self.id, group_id=group, producer_id=self.identity[0],
                producer_epoch=self.identity[1], topics=(TxnOffsetCommitRequestTopic(
                    name=topic, partitions=tuple(
                        TxnOffsetCommitRequestPartition(
                            partition_index=partition, committed_offset=offset, committed_metadata="")
                        for partition, offset in offsets.items())),)))
            for one in answer.topics[0].partitions:
                if one.error_code != ErrorCode.none:
                    raise Refused(one.error_code)
        self.persist(attempt)

    def end(self, is_commit):
        """Ends the transaction; asked again in the same epoch where the answer was lost, which ends no other."""
        def attempt():
            answer = self.ask(self.coordinator(TRANSACTIONS, self.id), EndTxnRequest(
                transactional_id=self.id, producer_id=self.identity[0], producer_epoch=self.identity[1],
                committed=is_commit))
            if answer.error_code != ErrorCode.none:
                raise Refused(answer.error_code)
            self.take(answer)
        self.persist(attempt)
