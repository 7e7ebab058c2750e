import Base
import DMQClient
internal import TextFormats

/// What a run has measured, with all that the figures depend on.
package struct LoadResult: Sendable {
    /// What the consumers have found in all records of the run, those of the warm-up included.
    struct Check: Sendable {
        /// Acknowledged records that a subscription has not got. Each is nil if it was not checked.
        var lostCount: Int?
        var repeatedCount: Int?
        var reorderedCount: Int?

        var entries: [(name: String, count: Int?)] {
            [("lost", lostCount), ("repeated", repeatedCount), ("reordered", reorderedCount)]
        }

        var isClean: Bool { entries.allSatisfy { $0.count ?? 0 == 0 } }
    }

    /// The version of result files.
    static let format = 1

    var name: String
    /// In milliseconds since 1970.
    var startTime: Int64
    var settings: [Setting]
    package var measurement: Measurement
    var check: Check?
    var limit: FoundLimit?
    var clockErrorNanoseconds: UInt64?
    var isInterrupted = false
    var notes: [String] = []

    var isClean: Bool { fault == nil }

    /// The first thing that went wrong.
    package var fault: String? {
        measurement.failureCount > 0 ? measurement.firstError ?? "records have failed" : nil
    }

    /// What a reader must know to judge the figures.
    func observations(_ setup: LoadSetup, _ total: Counts) -> [String] {
        var notes = measurement.bottlenecks.map { "the generator itself was a limit: \($0)" }
        if measurement.unsentShare > FoundLimit.toleratedShortfall {
            let percent = DecimalText.format(measurement.unsentShare * 100, significantDigits: 2)
            notes.append(
                "the rate was not reached: \(percent) % of the records that were due were never sent")
        }
        if let ratio = measurement.compressionRatio, ratio > 4 {
            let factor = DecimalText.format(ratio, significantDigits: 3)
            notes.append(
                "the values compress \(factor)-fold, so the brokers get far fewer bytes than MB/s says")
        }
        if setup.workload.writes, setup.settings.producer.acknowledgement == .none {
            notes.append("with acks=0 a record counts as written when it is sent")
        }
        if total[.foreign] > 0 {
            notes.append("others write to the topic too; their \(total[.foreign]) records are not counted")
        }
        if measurement.rebalanceCount > 0, setup.workload.writes {
            let doubt = setup.machineCount > 1 ? ", so records may be counted on two machines" : ""
            notes.append("groups have rebalanced during the run\(doubt)")
        }
        if total[.redelivered] > 0 {
            notes.append("\(total[.redelivered]) records were delivered again, and count once")
        }
        return notes
    }
}

extension LoadResult.Check {
    /// - Parameter readCount: how often each record is to be read; nil if losses cannot be told.
    init(_ total: Counts, readCount: Int?, _ workload: Workload) {
        lostCount = readCount.map { max(0, total[.written] * $0 - total[.read]) }
        guard workload.stampSize == .full else { return }
        repeatedCount = total[.repeated]
        if workload.reading != .queue { reorderedCount = total[.reordered] }
    }
}

// MARK: JSON

extension LoadResult {
    /// One object and a line end.
    /// - Parameter isWhole: with the time series, as in a result file.
    func json(isWhole: Bool) -> String {
        var json = JSONText()
        json.object { json in
            json.field("benchmark", name)
            json.field("format", Self.format)
            json.field("startTime", startTime)
            json.object("settings") { json in for (name, value) in settings { json.field(name, value) } }
            measurement.write(to: &json, isWhole: isWhole)
            if let check {
                json.object("check") { json in for (name, count) in check.entries { json.field(name, count) }
                }
            }
            if let limit { json.object("limit") { limit.write(to: &$0) } }
            if let error = clockErrorNanoseconds { json.field("clockErrorNanoseconds", error) }
            json.field("interrupted", isInterrupted)
            json.array("notes") { json in for note in notes { json.value(note) } }
        }
        return json.text + "\n"
    }

    /// Reads a result file. Its settings are in the order of their names.
    init(parsing bytes: [UInt8]) throws(LoadError) {
        let json: JSONValue
        do { json = try JSONValue.parse(bytes) } catch { throw .input("\(error)") }
        guard let name = json["benchmark"]?.text, let format = json["format"]?.count,
            case .object(let settings)? = json["settings"]
        else { throw .input("it is not a result of dmq-bench") }
        guard format <= Self.format else {
            throw .input("a later dmq-bench has written it, in format \(format)")
        }
        self.init(
            name: name, startTime: Int64(json["startTime"]?.count ?? 0),
            settings: settings.map { ($0.key, $0.value.text ?? "") }.sorted { $0.0 < $1.0 },
            measurement: try Measurement(json))
        check = json["check"].map {
            Check(
                lostCount: $0["lost"]?.count, repeatedCount: $0["repeated"]?.count,
                reorderedCount: $0["reordered"]?.count)
        }
        limit = json["limit"].map(FoundLimit.init)
        clockErrorNanoseconds = json["clockErrorNanoseconds"]?.nanoseconds
        (isInterrupted, notes) = (json["interrupted"] == .bool(true), json["notes"]?.texts ?? [])
    }
}
