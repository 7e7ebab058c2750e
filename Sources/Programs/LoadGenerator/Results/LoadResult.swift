import Base
import DMQClient
internal import TextFormats

/// What a run has measured, with all that the figures depend on.
package struct LoadResult: Sendable {
    /// What the consumers have found in all records of the run, those of the warm-up included.
    struct Check: Sendable {
        /// Acknowledged records that the log should have, and lacks. Each is nil if it was not checked.
        var lostCount: Int?
        var repeatedCount: Int?
        var reorderedCount: Int?
        /// The other records that subscriptions lack: those that the log has, and those that it has deleted.
        var unreadCount = 0
        var deletedCount = 0

        var entries: [(name: String, count: Int?)] {
            [("lost", lostCount), ("repeated", repeatedCount), ("reordered", reorderedCount)]
        }

        /// Only those that there are.
        var unchecked: [(name: String, count: Int?)] {
            [("unread", unreadCount), ("deleted", deletedCount)].filter { $0.1 != 0 }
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
        if !setup.workload.writes, let limit = setup.workload.recordLimit,
            let count = measurement.read?.recordCount, count < limit
        {
            notes.append("only \(grouped(count)) of \(grouped(limit)) records have come")
        }
        if setup.workload.writes, setup.settings.producer.acknowledgement == .none {
            notes.append("with acks=0 a record counts as written when it is sent")
        }
        if total[.throttledRequests] > 0 {
            let count = grouped(total[.throttledRequests])
            notes.append("a quota limits the figures: the brokers have throttled \(count) requests")
        }
        if check?.isClean == false, !setup.settings.isIdempotent {
            notes.append(
                "producers without idempotence repeat and reorder records when they retry, and without "
                    + "acks=all a change of leaders may lose some")
        }
        if check != nil, total[.failed] > 0 {
            notes.append("\(grouped(total[.failed])) records have failed, and can hide as many lost ones")
        }
        if total[.failedFetches] > 0 {
            notes.append("\(grouped(total[.failedFetches])) fetches were repeated after UNKNOWN_SERVER_ERROR")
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

// MARK: The verdict

extension LoadResult {
    /// Sets `check`, and adds what follows from it to the failures and the notes.
    /// - Parameter audit: what the logs say about the `missingCount` records that subscriptions lack; nil if
    ///   losses cannot be told.
    mutating func judge(
        _ total: Counts, _ workload: Workload,
        _ audit: (outcome: Result<Audit.Findings, LoadError>, missingCount: Int)?
    ) {
        var check = Check()
        if workload.stampSize == .full {
            check.repeatedCount = total[.repeated]
            if workload.reading != .queue { check.reorderedCount = total[.reordered] }
        }
        var stall: String?
        switch audit {
        case nil: break
        case (.success(let findings), _)?:
            (check.lostCount, check.unreadCount) = (findings.lostCount, findings.unreadCount)
            check.deletedCount = findings.deletedCount
            let unread = "\(grouped(check.unreadCount)) records are unread"
            if check.unreadCount > 0, findings.isThrottled {
                notes.append("\(unread) and unchecked, because a quota holds the consumers back")
            } else if check.unreadCount > 0 {
                stall = "\(unread), but not lost: the consumers have stopped getting records"
            }
            if check.deletedCount > 0 {
                notes.append(
                    "retention, compaction or a request has deleted \(grouped(check.deletedCount)) records "
                        + "before they were read")
            }
        case (.failure(let error), 0)?:
            check.lostCount = 0
            if !isInterrupted {
                notes.append("all records were read, but the logs were not looked at: \(error)")
            }
        case (.failure(let error), let count)?:
            if !isInterrupted {
                stall = "\(grouped(count)) records were not read, and the logs cannot be looked at: \(error)"
            }
        }
        self.check = check
        if !check.isClean { measurement.fail(check.text) }
        if let stall { measurement.fail(stall) }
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
                json.object("check") { json in
                    for (name, count) in check.entries + check.unchecked { json.field(name, count) }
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
        let json: OrderedJSON
        do { json = try OrderedJSON.parseDocument(bytes) } catch { throw .input("\(error)") }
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
                reorderedCount: $0["reordered"]?.count, unreadCount: $0["unread"]?.count ?? 0,
                deletedCount: $0["deleted"]?.count ?? 0)
        }
        limit = json["limit"].map(FoundLimit.init)
        clockErrorNanoseconds = json["clockErrorNanoseconds"]?.nanoseconds
        (isInterrupted, notes) = (json["interrupted"]?.boolean == true, json["notes"]?.texts ?? [])
    }
}
