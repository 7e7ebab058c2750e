package import Base
internal import Security
internal import SystemIO

/// Writes denied requests and changes by administrators as lines of the component `audit`. On one lane.
///
/// Clients repeat what they are denied. Equal denials have one line in a minute, and the next one has the
/// number of those in between. Changes are all written, except those of `noteRepeatedChange`.
package final class AuditLog {
    /// An audited access: a principal, its host, and the operation on a resource.
    struct Access: Hashable {
        let principal: Principal
        let host: HostAddress
        let operation: AccessOperation
        let type: ResourceType
        let name: String
    }

    private struct AccessOfConnection: Hashable {
        let access: Access
        let port: UInt16
    }

    /// Counts equal accesses within a minute.
    private struct Repetitions<Key: Hashable> {
        private var counts: [Key: Int] = [:]
        private var windowBegan: UInt64 = 0

        /// - Returns: the fields to add to the line about the access; nil if it is only counted.
        mutating func note(_ access: Key, now: UInt64) -> [LogField]? {
            if now >= windowBegan &+ AuditLog.windowNanoseconds {
                windowBegan = now
                // The next line about one of these has its number of repetitions.
                counts = counts.filter { $0.value > 0 }.mapValues { -$0 }
            }
            let known = counts[access]
            if let known, known >= 0 {
                counts[access] = known + 1
                return nil
            }
            if known != nil || counts.count < AuditLog.maximumAccessCount { counts[access] = 0 }
            return known.map { [LogField("repetitions", -$0)] } ?? []
        }
    }

    private let logger: Logger
    /// Writes the same lines to the audit topic; nil without one.
    private var copy: Logger?
    /// Bounds the lines about different denials, which a client can cause as well.
    private let bounded: BoundedLog
    private var denials = Repetitions<Access>()
    private var changes = Repetitions<AccessOfConnection>()

    static let windowNanoseconds: UInt64 = 60_000_000_000
    /// Further ones are written as if they were new; `bounded` limits that for denials.
    static let maximumAccessCount = 1000

    init(_ logger: Logger) {
        self.logger = logger.named("audit")
        bounded = BoundedLog(self.logger)
    }

    /// Has all lines written to `sink` too, which must not wait. Before the lane runs.
    package func copyLines(to sink: any LogSink) { copy = Logger(component: "audit", sink: sink) }

    var isCopied: Bool { copy != nil }

    /// The last denials, oldest first.
    package var recentDenials: [BoundedLog.Line] { bounded.recentLines }

    /// - Parameter now: nanoseconds of the monotonic clock.
    func noteDenial(_ access: Access, request: String, now: UInt64) {
        guard let count = denials.note(access, now: now) else { return }
        let fields = fields(access, request) + count
        bounded.write(.info, "access denied", now: now, fields)
        copy?.log(.info, "access denied", fields)
    }

    /// For a change that ordinary clients also make, and repeat all the time. Repetitions are counted for
    /// each connection, so every run of a tool has its line.
    /// - Parameter port: of the client.
    func noteRepeatedChange(
        _ access: Access, port: UInt16, request: String, now: UInt64, _ details: [LogField]
    ) {
        guard let count = changes.note(AccessOfConnection(access: access, port: port), now: now) else {
            return
        }
        noteChange(access, request: request, details + count)
    }

    /// - Parameter details: what has changed, beside the resource.
    func noteChange(_ access: Access, request: String, _ details: [LogField]) {
        logger.log(.info, "changed", fields(access, request) + details)
        copy?.log(.info, "changed", fields(access, request) + details)
    }

    private func fields(_ access: Access, _ request: String) -> [LogField] {
        [
            LogField("principal", access.principal), LogField("host", access.host),
            LogField("operation", access.operation.name),
            LogField("resource", "\(access.type.name):\(access.name)"), LogField("request", request),
        ]
    }
}
