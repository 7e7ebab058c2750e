import Base
internal import ClusterTools
internal import CommandSupport
import DMQClient
internal import RecordForm
import RecordFormat
import SystemIO
internal import TextFormats

/// One run of `dmq produce`.
final class ProduceRun {
    private let options: ProduceOptions
    private let producer: Producer
    private let output = Output()
    private let report: DeliveryReport
    private var progress: ProduceProgress
    private let chunk = IOBuffer(byteCount: 1 << 20)
    private var splitter: RecordSplitter
    private var place = InputPlace()
    private let imported = ImportReport()
    private let lineImport: LineImport
    private let survey: ImportSurvey
    private let target: ImportTarget
    private let warnings: ProduceWarnings
    private let delayedJobs: DelayedJobs
    /// Whether the survey has seen all inputs. Those that can be read only once it sees piece by piece.
    private var isSurveyed = false

    init(_ options: ProduceOptions, _ client: Client) throws {
        self.options = options
        producer = try Producer(client, options.configuration)
        lineImport = LineImport(options, client)
        survey = ImportSurvey(lineImport)
        target = ImportTarget(options, client, producer)
        warnings = ProduceWarnings(topic: options.topic, client)
        delayedJobs = DelayedJobs(topic: options.topic, client)
        report = DeliveryReport(options)
        progress = ProduceProgress(isWanted: options.showsProgress && !options.prints)
        splitter = RecordSplitter(
            delimiter: options.delimiter, dropsCarriageReturns: !options.isRaw && options.delimiter == [0x0A])
        if !options.readsLines { place.unit = "record" }
    }

    func run() async throws {
        // A topic is created only when there is something to read.
        for path in options.files { try Self.checkReadable(path) }
        try await lineImport.checkChoices()
        if !options.readsJSON {
            try await target.prepare()
            try await warnings.checkRetention(of: options.timestamp, at: nil)
        }
        var badLine: BadLine?
        do {
            if options.readsJSON { try await surveyFiles() }
            for _ in 0..<options.repetitions { try await readInputs() }
        } catch  where options.parsesLines {
            badLine = error as? BadLine ?? BadLine(place: place, reason: "\(error)")
            // A topic that cannot be written to is not the fault of a line.
            if target.hasFailed { throw error }
        }
        try await producer.flush()
        progress.end()
        try report.write(to: output)
        try output.flush()
        try imported.check(badLine, stop: place)
        if let error = report.firstError { throw error }
        progress.sayTotal(topic: options.topic)
    }

    private func readInputs() async throws {
        if options.files.isEmpty { try await readInput(.standard) }
        for path in options.files {
            place = InputPlace(name: path, number: place.number + 1, unit: place.unit)
            let input = try SequentialInput(path: path)
            if options.isWholeFile { try await readWhole(input) } else { try await readInput(input) }
        }
    }

    private static func checkReadable(_ path: String) throws {
        switch try PosixFileSystem().attributes(of: path)?.kind {
        case .regular: _ = try SequentialInput(path: path)
        case .directory: throw CommandFailure("\(path) is a directory; name its files")
        // To open a pipe could take its writer's data away.
        case .other: break
        case nil: throw CommandFailure("there is no file \(path)")
        }
    }

    private func surveyFiles() async throws {
        isSurveyed = true
        for path in options.files.isEmpty ? ["/dev/stdin"] : options.files {
            // Opened again, a file behind the standard input has a position of its own.
            guard (try? PosixFileSystem().attributes(of: path))?.kind == .regular,
                let input = try? SequentialInput(path: path)
            else {
                isSurveyed = false
                continue
            }
            let start = options.files.isEmpty ? InputPlace() : InputPlace(name: path)
            try await survey.look(at: input, from: start, lineByteCount: maximumRecordByteCount)
        }
    }

    private func readInput(_ input: SequentialInput) async throws {
        if input.isTerminal { progress.sayWaiting() }
        var text = InputText(isRaw: options.isRaw, isText: options.readsJSON || options.valueSchema != nil)
        while true {
            let count = try input.read(into: chunk, 0..<chunk.byteCount)
            if count == 0 { break }
            let chunk = self.chunk
            text.decodeBytes(chunk.bytes(0..<count)) { splitter.append($0) }
            try await enqueueComplete()
            if splitter.unfinishedByteCount > maximumRecordByteCount { try await refuseLongRecord() }
            // Interactive input is sent line by line, without waiting for a full batch.
            if input.isTerminal { try await producer.flush() }
        }
        text.finish { splitter.append($0) }
        if options.readsJSON { try await enqueueJSON(isAtEnd: true) }
        try await enqueueComplete()
        if splitter.hasOnlyCarriageReturns, !options.hasJSONLines {
            Terminal.complain(
                "the input has carriage returns and no line feeds: it is one record; -d '\\r' separates there"
            )
        }
        if let rest = splitter.rest() { try await enqueue(rest) }
    }

    /// As one record.
    private func readWhole(_ input: SequentialInput) async throws {
        let bytes: [UInt8]
        do throws(IOError) {
            bytes = try input.readToEnd(maximumByteCount: maximumRecordByteCount)
        } catch {
            guard error.errno == .fileTooLarge else { throw error }
            try await refuseLongRecord()
        }
        try await enqueue(options.valueSchema == nil ? bytes : TextEncoding.utf8(bytes))
    }

    /// No request could carry a longer record.
    private var maximumRecordByteCount: Int { options.configuration.requestByteCount }

    /// Ends the run without reading on, since the input may be endless. Earlier records are written.
    private func refuseLongRecord() async throws -> Never {
        let limit = ByteCountText.format(Int64(maximumRecordByteCount))
        if options.parsesLines { throw CommandFailure("it is longer than \(limit)") }
        try await producer.flush()
        try report.write(to: output)
        try output.flush()
        throw CommandFailure(
            "a record of the input is longer than \(limit); "
                + (options.isWholeFile ? "split the file" : "--delimiter names what ends a record"))
    }

    private func enqueueComplete() async throws {
        if options.readsJSON { try await enqueueJSON(isAtEnd: false) }
        while let record = splitter.next() { try await enqueue(record) }
        progress.show()
        if let error = imported.firstError ?? report.firstError { throw error }
    }

    private func enqueue(_ incoming: inout IncomingRecord) async throws {
        try await lineImport.complete(&incoming, at: place)
        var record = incoming.content
        record.headers += options.headers
        try await delayedJobs.check(record.headers, timestamp: options.timestamp ?? incoming.timestamp)
        await warnings.checkSchemas(of: record, at: place)
        try await checkRetention(of: options.timestamp ?? incoming.timestamp, at: place)
        let (place, imported, report) = (place, imported, options.prints ? report : nil)
        do {
            try await producer.enqueue(
                topic: options.topic,
                partition: options.partition ?? (options.repartitions ? nil : incoming.partition),
                key: record.key, value: record.value, headers: record.headers,
                timestamp: options.timestamp ?? incoming.timestamp
            ) { result in
                imported.noteResult(result, at: place)
                report?.note(result)
            }
        } catch {
            guard case .unknownPartition(_, .some, _) = error, options.partition == nil else { throw error }
            throw CommandFailure("\(error.fact); add partitions with dmq topic alter, or use --repartition")
        }
        progress.count((record.key?.count ?? 0) + (record.value?.count ?? 0))
        try report?.write(to: output)
    }

    private func checkRetention(of time: Timestamp?, at place: InputPlace) async throws {
        let isImport = options.timestamp == nil && survey.needs.isExport
        try await warnings.checkRetention(of: time, at: place, importingTo: isImport ? target : nil)
    }

    private func enqueueEncoded(_ bytes: [UInt8]) async throws {
        for line in options.hasJSONLines ? LineImport.lines(ofJSON: bytes) : [bytes] {
            let (key, value) = keyAndValue(line)
            if value == nil || options.valueSchema == nil || !RecordReader.isBlank(line[...]) {
                var record = try lineImport.record(key: key, value: value)
                try await enqueue(&record)
            }
            place.line += 1
        }
    }

    private func enqueueJSON(isAtEnd: Bool) async throws {
        let lines = splitter.jsonLines(isAtEnd: isAtEnd)
        if !isSurveyed { try await survey.look(at: lines, from: place) }
        if isAtEnd || lines.contains(where: { !RecordReader.isBlank($0[...]) }) {
            try await target.fit(survey.needs)
            if options.timestamp == nil, let (time, place) = survey.oldest {
                try await checkRetention(of: time, at: place)
            }
        }
        for line in lines {
            if line.count > maximumRecordByteCount { try await refuseLongRecord() }
            for var record in try LineImport.records(in: line) { try await enqueue(&record) }
            place.line += 1
        }
    }

    private func keyAndValue(_ bytes: [UInt8]) -> (key: [UInt8]?, value: [UInt8]?) {
        var key = options.key
        var value: [UInt8]? = bytes
        if let separator = options.keySeparator, let place = bytes.firstRange(of: separator) {
            key = Array(bytes[..<place.lowerBound])
            value = Array(bytes[place.upperBound...])
        }
        if options.emptyIsNull {
            if key?.isEmpty == true { key = nil }
            if value?.isEmpty == true { value = nil }
        }
        return (key, value)
    }

    private func enqueue(_ bytes: [UInt8]) async throws {
        if options.encodes { return try await enqueueEncoded(bytes) }
        let (key, value) = keyAndValue(bytes)
        if warnings.watchesSchemas {
            let record = Record(
                offset: .zero, timestamp: .none, key: key, value: value, headers: options.headers)
            await warnings.checkSchemas(of: record, at: nil)
        }
        if !options.headers.isEmpty {
            try await delayedJobs.check(options.headers, timestamp: options.timestamp)
        }
        progress.count(bytes.count)
        let report = self.report
        let note: DeliveryCompletion = { report.note($0) }
        try await producer.enqueue(
            topic: options.topic, partition: options.partition, key: key, value: value,
            headers: options.headers, timestamp: options.timestamp, completion: options.prints ? note : nil)
        if options.prints { try report.write(to: output) }
    }
}

/// Results of records, collected on the client's thread and printed by the command.
final class DeliveryReport: Sendable {
    private struct State {
        var delivered: [RecordMetadata] = []
        var firstError: ClientError?
    }

    private let state = Locked(State())
    private let writesJSON: Bool

    init(_ options: ProduceOptions) { writesJSON = options.writesJSON }

    var firstError: ClientError? { state.withLock { $0.firstError } }

    func note(_ result: Result<RecordMetadata, ClientError>) {
        state.withLock { state in
            switch result {
            case .success(let metadata): state.delivered.append(metadata)
            case .failure(let error): state.firstError = error.reported(after: state.firstError)
            }
        }
    }

    /// Prints the results since the last call.
    func write(to output: Output) throws {
        let delivered = state.withLock { state in
            defer { state.delivered = [] }
            return state.delivered
        }
        for metadata in delivered {
            if writesJSON {
                try output.json { json in
                    json.field("topic", metadata.partition.topic)
                    json.field("partition", metadata.partition.partition)
                    json.field("offset", metadata.offset?.rawValue)
                }
            } else {
                let offset = metadata.offset.map { "\($0)" } ?? "?"
                try output.line("\(metadata.partition.topic)/\(metadata.partition.partition)@\(offset)")
            }
        }
    }
}

/// Messages for a person at a terminal: that input is expected, how much has been written, and the total.
struct ProduceProgress {
    private static let intervalNanoseconds: UInt64 = 200_000_000

    private let isShown: Bool
    private let clock = SystemClock()
    private let start: UInt64
    private var lastShown: UInt64
    private var recordCount: Int64 = 0
    private var byteCount: Int64 = 0
    private var wasShown = false

    init(isWanted: Bool) {
        isShown = isWanted && StandardStream.error.isTerminal
        start = clock.monotonicNanoseconds()
        // Short inputs end before there is something to show.
        lastShown = start + Self.intervalNanoseconds
    }

    mutating func count(_ bytes: Int) {
        recordCount += 1
        byteCount += Int64(bytes)
    }

    func sayWaiting() { if isShown { say("each line you type becomes a record; Ctrl-D ends the input\n") } }

    func sayTotal(topic: String) {
        let noun = recordCount == 1 ? "record" : "records"
        if isShown {
            say(
                "\(DecimalText.grouped(recordCount)) \(noun) written to \(topic), "
                    + "\(ByteCountText.format(byteCount))\n"
            )
        }
    }

    /// Replaces the last line of the terminal, except where a person types.
    mutating func show() {
        let now = clock.monotonicNanoseconds()
        guard isShown, !SequentialInput.standard.isTerminal, now > lastShown,
            now - lastShown >= Self.intervalNanoseconds
        else { return }
        lastShown = now
        wasShown = true
        let seconds = Double(now - start) / 1e9
        let records = DecimalText.grouped(recordCount)
        let rate = ByteCountText.format(Int64(Double(byteCount) / seconds))
        say("\r\u{1B}[K\(records) records, \(ByteCountText.format(byteCount)), \(rate)/s")
    }

    func end() { if wasShown { say("\r\u{1B}[K") } }

    private func say(_ text: String) { _ = try? StandardStream.error.write(text) }
}
