internal import Base
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordFormat
internal import Settings
internal import TextFormats

/// One redrive call. It shares its rules and its progress with `dmq queue redrive`.
final class QueueRedrive {
    private let call: Call
    private let group: String
    private let isPreview: Bool
    private let deadline: UInt64
    private let sender: LetterReturn
    private var sentCount = 0
    private var skipped: [String] = []

    /// The call holds a thread, so it leaves further letters to the next call.
    private static let longestMilliseconds: Int64 = 3000
    private static let skippedLimit = 1000
    private static let pageByteCount: Int32 = 1 << 20

    init(_ call: Call) throws(RequestRefusal) {
        self.call = call
        group = call.text("group")
        isPreview = call.text("preview") == "true"
        sender = try LetterReturn(call)
        deadline = call.server.timeSource.monotonicNanoseconds().adding(
            milliseconds: Self.longestMilliseconds)
    }

    private var mustEnd: Bool {
        sentCount + skipped.count >= call.integer("limit") || skipped.count >= Self.skippedLimit
            || call.server.timeSource.monotonicNanoseconds() >= deadline
    }

    func run() throws(RequestRefusal) -> HTTPAnswer {
        let setting = GroupSetting.deadLetterTopic.name
        let topic =
            try SettingEndpoints.settings(ofGroup: group, call).first { $0.name == setting }?.value ?? ""
        if topic.isEmpty { throw .badRequest("The group has no dead-letter topic.", hint: "Set \(setting).") }
        let progress = try QueueProgress(of: Redrive.progressGroup(of: group), call).entries
        var hasMore = false
        for described in try TopicEndpoints.describe(topic, call).partitions where !hasMore {
            let letters = TopicPartition(topic: topic, partition: described.partitionIndex)
            let sent = progress.first { $0.partition == letters }
            if sent?.isMissing == true {
                throw RequestRefusal(.coordinatorNotAvailable, nil, subject: "group \(group)")
            }
            let start = max(
                sent?.startOffset ?? .zero, try OffsetQuestion.ask(letters, OffsetQuestion.earliest, call))
            let end = try OffsetQuestion.ask(letters, OffsetQuestion.latest, call)
            if start < end { hasMore = try send(start..<end, of: letters) < end }
        }
        return HTTPAnswer.json { json in
            json.field("sent", sentCount)
            json.array("skipped") { json in for reason in skipped { json.value(reason) } }
            json.field("hasMore", hasMore)
        }
    }

    /// - Returns: the offset at which the next call goes on.
    private func send(_ offsets: Range<Offset>, of letters: TopicPartition) throws(RequestRefusal) -> Offset {
        var next = offsets.lowerBound
        while next < offsets.upperBound, !mustEnd {
            let page = try sender.read(letters, next..<offsets.upperBound, byteCount: Self.pageByteCount)
            // A missing permission shows before anything is sent.
            if next == offsets.lowerBound { try saveProgress(next, of: letters) }
            var rest = page.records[...]
            do throws(RequestRefusal) {
                while let record = rest.first, !mustEnd {
                    if let letter = DeadLetter(record), letter.group == group {
                        if case .skipped(let obstacle, _) = try sender.send(letter) {
                            skipped.append(obstacle.text(letter))
                        } else {
                            sentCount += 1
                        }
                    }
                    rest.removeFirst()
                }
            } catch {
                try? saveProgress(rest.first?.offset ?? next, of: letters)
                throw error
            }
            next = rest.first?.offset ?? page.nextOffset
            try saveProgress(next, of: letters)
        }
        return next
    }

    private func saveProgress(_ offset: Offset, of letters: TopicPartition) throws(RequestRefusal) {
        if isPreview { return }
        let id = Redrive.progressGroup(of: group)
        let request = AlterShareGroupOffsetsRequest(
            groupID: id,
            topics: [
                .init(
                    topicName: letters.topic,
                    partitions: [.init(partitionIndex: letters.partition, startOffset: offset)])
            ])
        let response = try call.askCoordinator(of: id, request, version: 0) { $0.errorCode }
        for code in [response.errorCode] + response.responses.flatMap(\.partitions).map(\.errorCode) {
            try RequestRefusal.check(code, subject: "group \(id)")
        }
    }
}
