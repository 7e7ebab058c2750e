import KafkaProtocol
import NodeLinks
import RecordFormat
import SystemIO

@testable import Broker
@testable import BrokerCore
@testable import BrokerRelay
@testable import Replication

/// A bug in the messages of replication streams.
enum PlantedPushBug: CaseIterable {
    /// A follower reports all records as synced that the leader has sent.
    case claimsSent
    /// A follower gets other records than the leader has, with valid checksums.
    case changesRecords
    /// Records come with a high watermark that covers them.
    case commitsEarly

    /// A part of the failure that the bug must cause.
    var symptom: String {
        switch self {
        case .claimsSent: "which may lead"
        case .changesRecords: "committed was"
        case .commitsEarly: "below a high watermark"
        }
    }
}

/// Rewrites the commands and entries of replication streams on their way. In a cluster with a relay, the bug
/// affects only records that go through the bucket. Fetches are never changed.
final class StreamTampering {
    private struct Slot: Hashable {
        let hosts: [Int32]
        let port: UInt16
        let streamID: Int32
        let number: Int

        init(_ number: Int, _ streamID: Int32, _ connection: SimulatedConnection) {
            (hosts, port) = (connection.hosts, connection.addresses[0].port)
            (self.streamID, self.number) = (streamID, number)
        }
    }

    /// The entries with records that the bug has affected, or that a bug would affect.
    private(set) var entryCount = 0
    private let bug: PlantedPushBug?
    private unowned let simulation: ClusterSimulation
    private var sentEndOffsets: [Slot: Offset] = [:]

    /// - Parameter bug: with nil, messages are decoded and encoded without a change.
    init(_ bug: PlantedPushBug?, _ simulation: ClusterSimulation) {
        self.bug = bug
        self.simulation = simulation
        simulation.network.tamper = { [self] connection, bytes in
            connection.changeFrames(bytes, from: 0, self.simulation) { try changeCommands($0, connection) }
        }
        simulation.network.tamperWithAnswers = { [self] connection, bytes in
            connection.changeFrames(bytes, from: 1, self.simulation) { try changeEntries($0, connection) }
        }
    }

    private func changeCommands(_ frame: [UInt8], _ connection: SimulatedConnection) throws -> [UInt8]? {
        let parsed = try RequestFrame(parsing: frame.span.bytes)
        guard parsed.apiKey == .replicaStream else { return nil }
        var request = try parsed.decode(ReplicaStreamRequest.self, from: frame.span.bytes)
        let original = request.commands
        var reader = ByteReader(original.span.bytes)
        var commands = ByteWriter()
        while !reader.isAtEnd {
            var command = try StreamCommand(from: &reader)
            if bug == .claimsSent, case .progress(let slot, var offsets) = command,
                let end = sentEndOffsets[Slot(slot, request.streamID, connection)], end > offsets.logEnd
            {
                (offsets.logEnd, offsets.syncedEnd) = (end, end)
                command = .progress(slot: slot, offsets)
            }
            command.write(to: &commands)
        }
        request.commands = commands.bytes
        var writer = MessageWriter()
        try writer.writeRequest(
            request, version: parsed.header.apiVersion, correlationID: parsed.header.correlationID,
            clientID: parsed.header.clientID)
        return writer.bytes
    }

    private func changeEntries(_ frame: [UInt8], _ connection: SimulatedConnection) throws -> [UInt8]? {
        var reader = ByteReader(frame.span.bytes)
        guard try reader.read(Int32.self) == NodeLink.pushID else { return nil }
        let streamID = try reader.read(Int32.self)
        var writer = ByteWriter()
        writer.write(UInt32(frame.count))
        writer.write(Array(frame.prefix(PushHeader.byteCount)))
        while !reader.isAtEnd {
            var entry = try StreamEntry(from: &reader)
            var batches: [UInt8] = []
            switch entry {
            case .records(let slot, var header, let byteCount):
                batches = Array(frame[reader.position - byteCount..<reader.position])
                if simulation.relay == nil { plant(in: &batches, &header, Slot(slot, streamID, connection)) }
                entry = .records(slot: slot, header, byteCount: byteCount)
            case .reference(let slot, var header, var reference):
                plant(in: &reference, &header, Slot(slot, streamID, connection))
                entry = .reference(slot: slot, header, reference)
            case .ended(let slot, _): sentEndOffsets[Slot(slot, streamID, connection)] = nil
            case .highWatermark, .pong: break
            }
            entry.write(to: &writer)
            writer.write(batches)
        }
        return writer.bytes
    }

    private func plant(in reference: inout RecordReference, _ header: inout RecordsHeader, _ slot: Slot) {
        guard let store = simulation.relay?.store,
            let keys = simulation.machine(slot.hosts[1]).node?.lanes.first.service(BucketRelay.self).node?
                .keys
        else { return }
        let key = keys.key(of: reference.object, from: slot.hosts[1])
        guard let object = store.objects[key] else { return }
        var batches = Array(object[reference.batches])
        plant(in: &batches, &header, slot)
        store.objects[key]?.replaceSubrange(reference.batches, with: batches)
        let checksum = CRC32C.checksum(batches.span.bytes)
        reference = RecordReference(
            object: reference.object, span: reference.span, batches: reference.batches, checksum: checksum)
    }

    private func plant(in batches: inout [UInt8], _ header: inout RecordsHeader, _ slot: Slot) {
        guard let last = StoredFile.batches(in: batches).last else { return }
        entryCount += 1
        switch bug {
        case .claimsSent: sentEndOffsets[slot] = last.header.nextOffset
        case .changesRecords: Self.roundTimestamp(ofBatchAt: last.positions, in: &batches)
        case .commitsEarly: header.highWatermark = last.header.nextOffset
        case nil: break
        }
    }

    /// A second call changes nothing more, which matters because followers share an object.
    private static func roundTimestamp(ofBatchAt positions: Range<Int>, in bytes: inout [UInt8]) {
        let (checksumField, lastOfBaseTimestamp) = (
            positions.dropFirst(17).prefix(4), positions.lowerBound + 34
        )
        bytes[lastOfBaseTimestamp] = 0
        let covered = Array(bytes[checksumField.upperBound..<positions.upperBound])
        var checksum = ByteWriter()
        checksum.write(CRC32C.checksum(covered.span.bytes))
        bytes.replaceSubrange(checksumField, with: checksum.bytes)
    }
}
