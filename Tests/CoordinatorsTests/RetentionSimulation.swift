import Base
import KafkaProtocol
import RecordFormat

@testable import Coordinators

/// A group on quiet topics, whose members commit rarely and pause for moments or for long. Meanwhile the
/// coordinator is replaced and its log is compacted. The checks use only what the clients did and were told.
final class RetentionSimulation {
    enum Kind: CaseIterable { case classic, consumer, streams }

    /// The only reader of one topic.
    private final class Reader {
        let topic: String
        var memberID = ""
        /// Zero while it is no member.
        var epoch: Int32 = 0
        var joining: Reply?
        var thread: StreamsThread?
        var endOfPause: Int64 = 0
        /// Nil once the offset has expired.
        var committed: Int64?
        /// When it last committed, or was confirmed as a member.
        var lastUse: Int64 = 0

        init(_ topic: String) { self.topic = topic }
    }

    private static let retention: Int64 = 600_000
    private static let session: Int32 = 45_000

    private let kind: Kind
    private let node: GroupNode
    private let readers = [Reader("in"), Reader("keyed")]
    private var random: SeededGenerator
    /// What must not happen, and did.
    private(set) var faults: [String] = []
    /// The pauses that began when the reader's commit was older than the retention.
    private(set) var latePauseCount = 0
    private var commitTimes: [String: Int64] = [:]

    init(_ kind: Kind, seed: UInt64) throws {
        self.kind = kind
        random = SeededGenerator(seed: seed)
        node = try GroupNode.forStreams()
        node.settings.offsetsRetention = Self.retention
        node.settings.offsetsRetentionCheck = 4_000
        try node.crash()
    }

    private var now: Int64 { node.time.monotonicMilliseconds }

    func run(stepCount: Int) throws {
        for step in 0..<stepCount {
            for reader in readers where now >= reader.endOfPause {
                guard takePart(reader, name: "\(reader.topic)-\(step)") else { continue }
                reader.lastUse = now
                if reader.committed == nil || random.chance(1, in: 600) { commit(Int64(step), by: reader) }
            }
            if random.chance(1, in: 80) { pause() }
            try passTime()
        }
        // Changes of the coordinator must not keep the offsets for ever either.
        for reader in readers { stop(reader, isOrderly: random.chance(1, in: 2)) }
        let end = now + Self.retention + 6 * Int64(Self.session)
        while now < end { try passTime() }
        if node.machine.groupCount > 0 { faults.append("the group has outlived its retention") }
    }

    private func passTime() throws {
        if random.chance(1, in: 40) {
            if random.chance(1, in: 2) { node.log.compact() }
            try node.crash()
        }
        node.advance(milliseconds: .random(in: 2_000...10_000, using: &random))
        for reader in readers {
            guard let committed = reader.committed, try node.offset(reader.topic, 0) != committed else {
                continue
            }
            reader.committed = nil
            if now - reader.lastUse < Self.retention {
                faults.append("\(reader.topic) has lost its offset after \(now - reader.lastUse) ms")
            }
        }
    }

    // MARK: Clients

    private func pause() {
        let isLong = random.chance(1, in: 8)
        let length = Int64.random(in: 0...(isLong ? 2 * Self.retention : 60_000), using: &random)
        for reader in random.chance(2, in: 3) ? readers : [readers[0]] where reader.epoch > 0 {
            if now - commitTimes[reader.topic, default: now] > Self.retention { latePauseCount += 1 }
            stop(reader, isOrderly: random.chance(3, in: 4))
            reader.endOfPause = now + length
        }
    }

    private func stop(_ reader: Reader, isOrderly: Bool) {
        if isOrderly {
            switch kind {
            case .classic: node.ask(.leave([(reader.memberID, nil)]))
            case .consumer: node.ask(.beat(reader.memberID, -1))
            case .streams: reader.thread?.leave()
            }
        }
        (reader.memberID, reader.epoch, reader.joining, reader.thread) = ("", 0, nil, nil)
    }

    private func commit(_ offset: Int64, by reader: Reader) {
        let offsets = [(reader.topic, Int32(0), offset)]
        let reply = node.ask(.commit(offsets, member: reader.memberID, generation: reader.epoch))
        guard reply.commit?.topics.first?.partitions.first?.errorCode == ErrorCode.none else { return }
        (reader.committed, commitTimes[reader.topic]) = (offset, now)
    }

    /// Sends the reader's next request.
    /// - Returns: whether the coordinator has confirmed it as a member.
    private func takePart(_ reader: Reader, name: String) -> Bool {
        switch kind {
        case .classic: return takePartInClassicGroup(reader)
        case .consumer:
            if reader.epoch == 0 { reader.memberID = name }
            let request: GroupRequest =
                reader.epoch == 0
                ? .enter(name, topics: [reader.topic]) : .beat(reader.memberID, reader.epoch)
            let response = node.ask(request).beat
            reader.epoch = response?.errorCode == ErrorCode.none ? response?.memberEpoch ?? 0 : 0
        case .streams:
            let thread = reader.thread ?? StreamsThread(name, node)
            thread.beat()
            (reader.thread, reader.memberID, reader.epoch) = (thread, thread.join.memberID, thread.epoch)
        }
        return reader.epoch > 0
    }

    private func takePartInClassicGroup(_ reader: Reader) -> Bool {
        if let joining = reader.joining {
            guard let response = joining.join else { return false }
            reader.joining = nil
            if response.errorCode == .unknownMemberID { reader.memberID = "" }
            guard response.errorCode == .none else { return false }
            (reader.memberID, reader.epoch) = (response.memberID, response.generationID)
            return node.ask(.sync(reader.memberID, reader.epoch)).sync?.errorCode == ErrorCode.none
        }
        if reader.epoch > 0, node.ask(.heartbeat(reader.memberID, reader.epoch)).heartbeat == ErrorCode.none {
            return true
        }
        reader.epoch = 0
        reader.joining = node.ask(
            .join(reader.memberID, version: 3, session: Self.session, topics: [reader.topic]))
        return false
    }
}
