internal import RecordForm
internal import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// The records in the body of a request, ready for their topic.
struct PostedRecords {
    private(set) var records: [Record] = []
    /// The partition that each record names.
    let partitions: [Int32?]
    private var warning: String?

    static let keepIDs = Parameter.query(
        "keepSchemaIds", .choice(["true", "false"]), standard: "false",
        "true: exported records keep their schema IDs, whatever those mean here")
    static let warningField = SchemaField(
        "warning", .text, isOptional: true,
        "about the first schema ID that was not translated, and records that lack the topic's schema or are "
            + "older than its retention")

    /// The request holds a thread while it fetches schemas and encodes.
    private static let lookUpLimit = 1_000
    private static let schemaByteLimit = 64 << 20
    /// Defaults can make a record much longer than its JSON.
    private static let growthByteLimit = 64 << 20

    init(_ call: Call) throws(RequestRefusal) {
        let (incoming, topic) = (try Self.read(call), call.text("topic"))
        try self.init(incoming, topic: topic, keepsIDs: call.text(Self.keepIDs.name) == "true", call)
        let warnings = WriteWarnings(topic: topic, call: call)
        try warnings.checkDeliveryTimes(of: records)
        let texts = try warnings.texts(
            about: records, exported: incoming.indices.filter { incoming[$0].isExported })
        if !texts.isEmpty { warning = ([warning].compactMap(\.self) + texts).joined(separator: " ") }
    }

    init(_ incoming: [IncomingRecord], topic: String, keepsIDs: Bool, _ call: Call) throws(RequestRefusal) {
        let (registry, now) = (CallRegistry(call), Timestamp(call.timestamp))
        let importer = RecordImporter(topic: topic, keepsIDs: keepsIDs, registry.catalog)
        let clock = call.server.timeSource
        let deadline = clock.monotonicNanoseconds().adding(milliseconds: call.answerMilliseconds)
        var freeByteCount = call.body.count + Self.growthByteLimit
        partitions = incoming.map(\.partition)
        for record in incoming { importer.announce(record) }
        for (index, var record) in incoming.enumerated() {
            do throws(RecordFault) {
                try registry.answering { () throws(RecordFault) in
                    guard registry.lookUpCount <= Self.lookUpLimit,
                        registry.byteCount <= Self.schemaByteLimit,
                        freeByteCount >= 0, clock.monotonicNanoseconds() < deadline
                    else {
                        throw RecordFault("the schemas are too much work for one request; send fewer records")
                    }
                    try importer.complete(&record)
                }
            } catch {
                throw RequestRefusal(error, record: index)
            }
            if warning == nil { warning = importer.warnings.first.map { "Record \(index): \($0)." } }
            var content = record.content
            content.timestamp = record.timestamp ?? now
            freeByteCount -= (content.key?.count ?? 0) + (content.value?.count ?? 0)
            records.append(content)
        }
    }

    func writeWarning(_ json: inout JSONText) { if let warning { json.field("warning", warning) } }

    /// At least one record: from one JSON text, or from one on each line.
    static func read(_ call: Call) throws(RequestRefusal) -> [IncomingRecord] {
        var records: [IncomingRecord] = []
        func add(_ reader: consuming RecordReader) throws(RecordFault) {
            for index in 0..<reader.count {
                let record = try reader.record(at: index, needsValue: false, now: call.timestamp)
                if let time = record.timestamp?.rawValue, time < 0, !record.isExported {
                    throw RecordFault("timestamp cannot be \(time)")
                }
                if let named = record.partition, !record.isExported,
                    let path = call.integerIfGiven("partition"), named != path
                {
                    throw RecordFault("it is for partition \(named), and the path names \(path)")
                }
                records.append(record)
            }
        }
        let body = TextEncoding.utf8(call.body)
        var whole: RecordReader?
        var lines: [ArraySlice<UInt8>] = []
        do throws(RecordFault) {
            whole = try RecordReader(body)
        } catch {
            lines = body.split { $0 == 0x0A || $0 == 0x0D }.filter { !RecordReader.isBlank($0) }
            guard lines.count > 1, (try? RecordReader(Array(lines[0]))) != nil else {
                throw .badRequest("The body is refused: \(error).", hint: BodyReader.reference)
            }
        }
        do throws(RecordFault) {
            if let whole { try add(whole) }
            for line in lines { try add(RecordReader(Array(line))) }
        } catch {
            throw RequestRefusal(error, record: records.count)
        }
        if records.isEmpty { throw .badRequest("The body has no records.", hint: BodyReader.reference) }
        return records
    }
}

extension RequestRefusal {
    /// - Parameter record: its index in the body.
    init(_ fault: RecordFault, record: Int) {
        let message = "Record \(record): \(fault)" + (fault.description.hasSuffix(".") ? "" : ".")
        let keeping = fault.missingGUID == nil ? "" : " With keepSchemaIds=true the IDs stay as they are."
        var place: [(name: String, value: OrderedJSON)] = []
        switch fault.kind {
        case .syntax(let error) where fault.part != nil:
            self.init(400, "schema_mismatch", message, hint: "Correct the JSON.")
            place = [
                ("pointer", .text("")), ("line", .number("\(error.line)")),
                ("column", .number("\(error.column)")),
            ]
        case .mismatch(let pointer):
            self.init(400, "schema_mismatch", message, hint: "Correct the field, or choose another schema.")
            place = [("pointer", .text(pointer))]
        case .unknownSchema:
            self.init(404, "unknown_schema", message, hint: "Register the schema first." + keeping)
        case .denied: self.init(403, "forbidden", message, hint: "Ask for that permission." + keeping)
        case .unavailable, .unanswered: self = .unavailable(message, hint: "Try again later." + keeping)
        case .malformed, .syntax: self = .badRequest(message, hint: BodyReader.reference)
        }
        details = [("record", .number("\(record)"))]
        if let part = fault.part { details.append(("part", .text(part.rawValue))) }
        details += place
    }
}
