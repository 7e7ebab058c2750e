@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordForm
internal import RecordFormat
internal import TextFormats

/// Sends single dead letters back to the partitions of their group.
struct LetterReturn {
    enum Outcome {
        /// The offset is nil in a preview.
        case sent(Record, Offset?)
        case skipped(Redrive.Obstacle, RequestRefusal? = nil)
    }

    private let call: Call
    /// The partitions that the group reads.
    private let partitions: Set<TopicPartition>

    init(_ call: Call) throws(RequestRefusal) {
        let group = call.text("group")
        self.call = call
        partitions = Set(try QueueProgress(of: group, call).entries.map(\.partition))
        if partitions.isEmpty {
            throw RequestRefusal(.groupIDNotFound, "there is no such share group", subject: "group \(group)")
        }
    }

    /// Sends the letter in the body, which the caller may have edited.
    func resend() throws(RequestRefusal) -> HTTPAnswer {
        let incoming = try PostedRecords.read(call)
        guard incoming.count == 1, let place = DeadLetter(incoming[0].content)?.partition,
            let letter = DeadLetter(
                try PostedRecords(incoming, topic: place.topic, keepsIDs: true, call).records[0]),
            letter.group == call.text("group")
        else {
            throw .badRequest(
                "The body is not one dead letter of this group.",
                hint:
                    "Send the letter with its \(QueueHeader.deadLetterPrefix)* headers."
            )
        }
        switch try send(letter) {
        case .skipped(let obstacle, let refusal):
            throw refusal
                ?? .badRequest(
                    "Offset \(letter.offset) of \(place) cannot be sent again: \(obstacle.rawValue).",
                    hint: "Write a new record to the queue's topic.")
        case .sent(let record, let offset):
            return HTTPAnswer.json { json in
                json.field("topic", place.topic)
                json.field("partition", place.partition)
                json.field("offset", offset?.rawValue)
                json.object("record") { json in
                    RecordJSON.writePlanned(
                        record, place.partition, CallDecoder(topic: place.topic, call), &json)
                }
            }
        }
    }

    func send(_ letter: DeadLetter) throws(RequestRefusal) -> Outcome {
        guard partitions.contains(letter.partition) else { return .skipped(.foreign) }
        guard var record = try content(of: letter) else { return .skipped(.gone) }
        record.timestamp = Timestamp(call.timestamp)
        if call.text("preview") == "true" { return .sent(record, nil) }
        var refusal: RequestRefusal?
        for codec in Redrive.codecs {
            do throws(RequestRefusal) {
                let step = try RecordEndpoints.append([record], to: letter.partition, codec: codec, call)
                return .sent(record, try step.waitHere())
            } catch {
                guard Redrive.lastingErrors.contains(where: error.has) else { throw error }
                refusal = error
            }
        }
        return .skipped(.refused, refusal)
    }

    private func content(of letter: DeadLetter) throws(RequestRefusal) -> Record? {
        if let content = letter.content { return content }
        if letter.offset.rawValue == .max { return nil }
        do throws(RequestRefusal) {
            let page = try read(letter.partition, letter.offset..<letter.offset + 1, byteCount: 1)
            return page.records.first { letter.isAbout($0, producer: page.lastProducer) }
        } catch {
            if error.has(.offsetOutOfRange) { return nil }
            throw error
        }
    }

    func read(_ partition: TopicPartition, _ offsets: Range<Offset>, byteCount: Int32)
        throws(RequestRefusal) -> FetchedBatches
    {
        let (found, frame) = try RecordEndpoints.fetch(
            partition, from: offsets.lowerBound, byteCount: byteCount, waitMilliseconds: 1000,
            isolationLevel: 0, call
        ).waitHere()
        let subject = RecordEndpoints.subject(partition)
        let page = try FetchedBatches(
            frame, found, from: offsets.lowerBound, before: offsets.upperBound, limit: .max, subject: subject)
        // Records in tiered storage come only after their download.
        if page.nextOffset == offsets.lowerBound, page.nextOffset < found.highWatermark {
            throw RequestRefusal(.replicaNotAvailable, "the records are being loaded", subject: subject)
        }
        return page
    }
}
