internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO
internal import TextFormats

/// Search in the records of all partitions of a topic.
enum SearchEndpoints {
    private static let text =
        "text that it contains, also with escapes, in decoded JSON or as a binary number"

    static let all = [
        Endpoint(
            "GET", "/api/v1/storage/topics/{topic}/records", "searchRecords",
            "Searches the records of a topic. One request reads a bounded number of bytes; the next one "
                + "continues with from.",
            parameters: [
                .path("topic", .text, "the topic"),
                .query("partition", .integer(0...Int64(Int32.max)), "searches only this partition"),
                .query(
                    "from", .text, "offsets to begin at, as in 0:120,1:97; else at the log start offset"),
                .query(
                    "before", .text, "offsets to end at, as in 0:220,1:197; else at the end of the log"),
                .query(
                    "timestamp", .integer(0...Int64.max, .time),
                    "begins at the first record of this time or later, in partitions that from omits"),
                .query(
                    "last", .integer(1...10_000),
                    "begins at most so many records before the end, all partitions together"),
                .query(
                    "until", .integer(0...Int64.max, .time), "latest timestamp, in milliseconds since 1970"),
                .query("key", .text, "of the key: \(text)"),
                .query("value", .text, "of the value: \(text)"),
                .query("header", .text, "name of a header, or NAME=TEXT for text that its value contains"),
                .query(
                    "order", .choice(["oldest", "newest"]),
                    "merges the partitions by timestamp; after newest continue with before, not from"),
                .query("limit", .integer(1...1000), standard: "100", "how many records at most"),
                .query(
                    "previewBytes", .integer(0...(1 << 20), .bytes), standard: "4096",
                    "longer keys, values and header values are cut to so many bytes"),
                CallDecoder.parameter,
            ], answer: .json(.named("FoundRecords")), refusals: [404], run: search)
    ]

    static let schemas: [(String, Schema)] = [
        (
            "FoundRecords",
            .object([
                SchemaField("topic", .text),
                SchemaField("records", .list(.named("FoundRecord"))),
                SchemaField("readCount", .count, "records that were compared with the search"),
                SchemaField("isAtEnd", .boolean, "whether those in partitions were read to their ends"),
                SchemaField("partitions", .list(.named("SearchedPartition"))),
                SchemaField(
                    "missingPartitions", .list(.count),
                    "were not searched, because they have no leader or it does not respond"),
                SchemaField(
                    "decodingProblem", .text, isOptional: true,
                    "why a schema could not be fetched; its records were searched as bytes only"),
            ])
        ),
        (
            "SearchedPartition",
            .object([
                SchemaField("partition", .count),
                SchemaField("startOffset", .count, "of the first record there is"),
                SchemaField("nextOffset", .count, "where to continue"),
                SchemaField("endOffset", .count, "behind the last record that can be read"),
            ])
        ),
        ("FoundRecord", .object([SchemaField("partition", .count)] + RecordJSON.previewFields)),
    ]

    // MARK: Places

    private struct Place {
        let partition: TopicPartition
        let start: Offset
        var next: Offset
        /// Where the search ends, and where the log does.
        let bound: Offset
        let end: Offset
        /// Nothing more can be read of it now.
        var isDone: Bool
    }

    /// Where a search in each partition begins.
    /// - Returns: in `missing` the partitions whose offsets no leader has told.
    private static func places(_ call: Call) throws(RequestRefusal) -> (found: [Place], missing: [Int32]) {
        let topic = try TopicEndpoints.describe(call.text("topic"), call)
        let wanted = call.integerIfGiven("partition")
        let partitions = topic.partitions.map(\.partitionIndex)
            .filter { wanted == nil || Int64($0) == wanted }.sorted()
            .map { TopicPartition(topic: topic.name ?? "", partition: $0) }
        if partitions.isEmpty {
            throw RequestRefusal(
                .unknownTopicOrPartition, nil,
                subject: "partition \(wanted ?? 0) of topic \(call.text("topic"))")
        }
        let given = try offsets(call.textIfGiven("from") ?? "", "from")
        let bounds = try offsets(call.textIfGiven("before") ?? "", "before")
        func ask(_ timestamp: Int64) throws(RequestRefusal) -> [TopicPartition: Offset] {
            Dictionary(
                try OffsetQuestion.ask(partitions, timestamp, call, everywhere: true).map {
                    ($0.partition, $0.offset)
                },
                uniquingKeysWith: { first, _ in first })
        }
        let (starts, ends) = (try ask(OffsetQuestion.earliest), try ask(OffsetQuestion.latest))
        let timed = try call.integerIfGiven("timestamp").map(ask)
        let share = call.integerIfGiven("last").map { max(Int($0) / partitions.count, 1) }
        let places: [Place] = partitions.compactMap { partition in
            guard let start = starts[partition], let end = ends[partition] else { return nil }
            var next = given[partition.partition] ?? start
            if given[partition.partition] == nil, let timed {
                guard let found = timed[partition] else { return nil }
                // All records are older.
                next = found.rawValue < 0 ? end : found
            }
            if let share { next = max(next, Offset(end.rawValue - Int64(share))) }
            next = min(max(next, start), end)
            let bound = min(bounds[partition.partition] ?? end, end)
            return Place(
                partition: partition, start: start, next: next, bound: bound, end: end,
                isDone: next >= bound)
        }
        let searched = Set(places.map(\.partition.partition))
        return (places, partitions.map(\.partition).filter { !searched.contains($0) })
    }

    /// Reads `0:120,1:97`.
    /// - Parameter name: of the parameter.
    static func offsets(_ text: String, _ name: String) throws(RequestRefusal) -> [Int32: Offset] {
        var found: [Int32: Offset] = [:]
        for pair in text.split(separator: ",") {
            let parts = pair.split(separator: ":")
            guard parts.count == 2, let partition = Int32(parts[0]), let offset = Int64(parts[1]), offset >= 0
            else {
                throw .badRequest(
                    "\(name) cannot be \(quotedText(text)).",
                    hint: "Write PARTITION:OFFSET, and commas between several, as in 0:120,1:97.")
            }
            found[partition] = Offset(offset)
        }
        return found
    }

    // MARK: Reading

    /// What one request reads at most: people wait for the answer, and other requests for the disk.
    private static let totalByteCount = 64 << 20
    private static let totalNanoseconds: UInt64 = 1_000_000_000
    private static let fetchByteCount: Int32 = 1 << 20

    /// A search within one request.
    private struct Search {
        let call: Call
        let matcher: RecordMatcher
        let limit: Int
        var places: [Place]
        var began: UInt64
        var found: [(partition: Int32, preview: RecordJSON.Preview)] = []
        var readCount = 0
        var byteCount = 0

        var hasTime: Bool {
            let allowed: UInt64 = totalNanoseconds + (matcher.decoder?.futileNanoseconds ?? 0)
            return byteCount < totalByteCount && !matcher.isExhausted
                && call.server.timeSource.monotonicNanoseconds() - began < allowed
        }

        mutating func readInTurns() throws(RequestRefusal) {
            while found.count < limit, places.contains(where: { !$0.isDone }) {
                // Partitions take turns, so that the first one does not fill the answer.
                let share = max((limit - found.count) / places.count { !$0.isDone }, 1)
                for index in places.indices where !places[index].isDone && found.count < limit {
                    let place = places[index]
                    let (answer, frame) = try RecordEndpoints.fetch(
                        place.partition, from: place.next, byteCount: fetchByteCount, call
                    ).waitHere()
                    let goal = found.count + share
                    let batches = BatchWalk(frame, answer, subject: RecordEndpoints.subject(place.partition))
                    let next = try batches.records(from: place.next, before: place.bound) { record, _ in
                        if found.count == goal || matcher.isExhausted { return false }
                        readCount += 1
                        if matcher.filter.mayMatch(record), let match = matcher.match(Record(record)) {
                            found.append((place.partition.partition, match))
                        }
                        return true
                    }
                    byteCount += frame.bytes.byteCount
                    places[index].next = min(next, place.bound)
                    places[index].isDone = next >= place.bound || next == place.next
                    if !hasTime { return }
                }
            }
        }

        /// Takes the records of all partitions in the order of time, also those that do not match. So the
        /// order holds across requests, unless timestamps decrease within a partition.
        mutating func readMerged(isBackward: Bool) throws(RequestRefusal) {
            let precedes: (Int64, Int64) -> Bool = { isBackward ? $0 > $1 : $0 < $1 }
            let readers = places.map {
                WindowReader(
                    $0.partition, from: $0.next, before: $0.bound, isBackward: isBackward, limit: limit,
                    readerCount: places.count)
            }
            // No record can be taken before each partition has a window, so the first ones are not counted.
            for reader in readers where !reader.isDone { _ = try reader.readWindow(call, matcher) }
            began = call.server.timeSource.monotonicNanoseconds()
            try merge(readers)
            found.sort {
                precedes($0.preview.record.timestamp.rawValue, $1.preview.record.timestamp.rawValue)
            }
            for (index, reader) in readers.enumerated() {
                places[index].next = reader.position
                places[index].isDone = reader.isDone
            }
        }

        private mutating func merge(_ readers: [WindowReader]) throws(RequestRefusal) {
            // The indexes of the readers by their ranks. One that needs a window comes first.
            var queue = DeadlineQueue<Int>()
            for (index, reader) in readers.enumerated() { queue.add(index, at: reader.rank ?? .min) }
            while let index = queue.takeDue(.max)?.element {
                let (reader, rival) = (readers[index], queue.first ?? .max)
                while !reader.isDone {
                    guard let rank = reader.rank else {
                        guard hasTime else { return }
                        byteCount += try reader.readWindow(call, matcher)
                        continue
                    }
                    if rank > rival {
                        queue.add(index, at: rank)
                        break
                    }
                    readCount += 1
                    guard let candidate = reader.takeRecord() else { continue }
                    try take(candidate, of: reader.partition)
                    if found.count == limit { return }
                    if case .match = candidate { continue }
                    guard hasTime else { return }
                }
            }
        }

        private mutating func take(_ candidate: RecordMatcher.Candidate, of partition: TopicPartition)
            throws(RequestRefusal)
        {
            let match: RecordJSON.Preview?
            switch candidate {
            case .match(let preview): match = preview
            case .undecoded(let record): match = matcher.match(kept: record)
            case .dropped(let offset):
                let (answer, frame) = try RecordEndpoints.fetch(partition, from: offset, byteCount: 1, call)
                    .waitHere()
                byteCount += frame.bytes.byteCount
                let read = try FetchedBatches(
                    frame, answer, from: offset, before: offset + 1, limit: 1,
                    subject: RecordEndpoints.subject(partition))
                match = read.records.first.flatMap { matcher.match($0) }
            }
            if let match { found.append((partition.partition, match)) }
        }
    }

    private static func search(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let (known, missing) = try Self.places(call)
        var search = Search(
            call: call, matcher: RecordMatcher(call), limit: Int(call.integer("limit")), places: known,
            began: call.server.timeSource.monotonicNanoseconds())
        if let order = call.textIfGiven("order") {
            try search.readMerged(isBackward: order == "newest")
        } else {
            try search.readInTurns()
        }
        return answer(search, missing: missing)
    }

    private static func answer(_ search: Search, missing: [Int32]) -> HTTPAnswer {
        let places = search.places
        return HTTPAnswer.json { json in
            json.field("topic", search.call.text("topic"))
            json.objects("records", search.found) { found, json in
                json.field("partition", found.partition)
                found.preview.write(&json)
            }
            json.field("readCount", search.readCount)
            json.field("isAtEnd", places.allSatisfy(\.isDone))
            if let problem = search.matcher.decoder?.problem { json.field("decodingProblem", problem) }
            json.array("missingPartitions") { json in for number in missing { json.value(number) } }
            json.array("partitions") { json in
                for place in places {
                    json.object { json in
                        json.field("partition", place.partition.partition)
                        json.field("startOffset", place.start.rawValue)
                        json.field("nextOffset", place.next.rawValue)
                        json.field("endOffset", place.end.rawValue)
                    }
                }
            }
        }
    }
}
