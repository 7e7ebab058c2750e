internal import Base
internal import RecordFormat

/// Decides from the brokers' reports which of them are demoted, and when they are well again. The active
/// controller keeps one in memory. Its successor begins with the demotions in the metadata, and counts the
/// time without faults anew.
///
/// A broker is believed about its own disks. A report that it cannot reach a peer only shows that a link is
/// broken, and either end may be the cause. The judge demotes as few brokers as explain all broken links.
public struct DemotionJudge: Sendable {
    /// An active broker, as the controller sees it.
    public struct Broker: Sendable {
        let id: Int32
        let isQuiet: Bool
        let standing: BrokerStanding

        /// - Parameter isQuiet: the controller has not heard from it for a while either.
        public init(id: Int32, isQuiet: Bool, standing: BrokerStanding) {
            self.id = id
            self.isQuiet = isQuiet
            self.standing = standing
        }
    }

    /// The new demotions of a broker.
    public struct Verdict: Hashable, Sendable {
        public let brokerID: Int32
        public let entries: [BrokerStanding.Entry]
    }

    private struct Link {
        let reporter: Int32
        let peer: Int32

        func otherEnd(of id: Int32) -> Int32? { reporter == id ? peer : peer == id ? reporter : nil }
    }

    /// A broker that explains broken links.
    private struct Suspect {
        let broker: Broker
        /// Two nodes have trouble with it: two peers, or one and the controller.
        let isAgreed: Bool
    }

    /// A broker, or one of its log directories.
    private struct Place: Hashable {
        let brokerID: Int32
        let directory: DirectoryID?
    }

    private var reports: [Int32: FaultReport] = [:]
    private var suspectSince: [Int32: Duration] = [:]
    private var wellSince: [Place: Duration] = [:]

    public init() {}

    /// Whether any broker reports a fault.
    public var hasReports: Bool { reports.values.contains { !$0.isEmpty } }

    /// Takes the report of a heartbeat.
    /// - Returns: whether it differs from the broker's last one.
    @discardableResult
    public mutating func note(_ report: FaultReport, of brokerID: Int32) -> Bool {
        reports.updateValue(report, forKey: brokerID) != report
    }

    /// The brokers that report that they cannot reach `brokerID`, sorted.
    public func accusers(of brokerID: Int32) -> [Int32] {
        reports.filter { $0.value.unreachablePeers.contains(brokerID) }.keys.sorted()
    }

    /// Returns the demotions that have to change, in the order in which to carry them out: brokers that may
    /// be dead come first, so that none of them is left as the last in-sync replica.
    ///
    /// - Parameters:
    ///   - brokers: all that are active.
    ///   - patience: the time in which all witnesses of a change have reported. A single report counts after
    ///     it, and so does the end of a fault.
    ///   - probation: for how long a broker must be well after its first fault.
    public mutating func review(
        _ brokers: [Broker], now: Duration, patience: Duration, probation: Duration
    ) -> [Verdict] {
        let active = Set(brokers.map(\.id))
        reports = reports.filter { active.contains($0.key) }
        let suspects = suspects(among: brokers, active)
        suspectSince = Dictionary(
            uniqueKeysWithValues: suspects.map { ($0.broker.id, suspectSince[$0.broker.id] ?? now) })
        // If most brokers are to blame although they talk to the controller, the network as a whole is bad.
        let isGeneral = suspects.count > brokers.count / 2
        let unreachable = suspects.filter { suspect in
            if isGeneral && !suspect.broker.isQuiet { return false }
            return suspect.isAgreed || now - (suspectSince[suspect.broker.id] ?? now) >= patience
        }
        let before = wellSince
        wellSince = [:]
        var verdicts: [Verdict] = []
        for broker in brokers.filter(mayBeDead) + brokers.filter({ !mayBeDead($0) }) {
            var entries = faults(
                of: broker, isUnreachable: unreachable.contains { $0.broker.id == broker.id })
            let faulty = Set(entries.map(\.directory))
            for entry in broker.standing.entries where !faulty.contains(entry.directory) {
                guard isWell(broker, after: entry) else {
                    entries.append(entry)
                    continue
                }
                let place = Place(brokerID: broker.id, directory: entry.directory)
                let since = before[place] ?? now
                wellSince[place] = since
                let length = max(broker.standing.probation(first: probation), patience)
                if now - since >= length { continue }
                entries.append(
                    Self.advance(entry, wellFor: now - since, patience: patience, probation: length))
            }
            if Set(entries) != Set(broker.standing.entries) {
                verdicts.append(Verdict(brokerID: broker.id, entries: entries))
            }
        }
        return verdicts
    }

    /// A node that has restarted fetches metadata and so is not quiet, but sends no heartbeat for the
    /// registration of its previous process.
    private func mayBeDead(_ broker: Broker) -> Bool { broker.isQuiet || reports[broker.id] == nil }

    private func faults(of broker: Broker, isUnreachable: Bool) -> [BrokerStanding.Entry] {
        let troubles = (reports[broker.id]?.diskTroubles ?? [:]).sorted { $0.key.rawValue < $1.key.rawValue }
        let disks = troubles.map { BrokerStanding.Entry(.disk($0.key, $0.value)) }
        return isUnreachable ? [BrokerStanding.Entry(.unreachable)] + disks : disks
    }

    /// Without a heartbeat of the broker, a new controller knows nothing about it.
    private func isWell(_ broker: Broker, after entry: BrokerStanding.Entry) -> Bool {
        if reports[broker.id] == nil { return false }
        if entry.directory != nil { return true }
        return suspectSince[broker.id] == nil && !(broker.isQuiet && entry.phase == .faulty)
    }

    /// A broker rests for the first quarter of its probation, so that one that flaps stalls writes once.
    private static func advance(
        _ entry: BrokerStanding.Entry, wellFor time: Duration, patience: Duration, probation: Duration
    ) -> BrokerStanding.Entry {
        if time < patience || entry.phase == .onProbation { return entry }
        return BrokerStanding.Entry(entry.demotion, time < probation / 4 ? .resting : .onProbation)
    }

    // MARK: Broken links

    /// Picks the likeliest cause of the broken links, again and again, until none is left.
    private func suspects(among brokers: [Broker], _ active: Set<Int32>) -> [Suspect] {
        var links = reports.flatMap { reporter, report in
            report.unreachablePeers.filter { $0 != reporter && active.contains($0) }
                .map { Link(reporter: reporter, peer: $0) }
        }
        var suspects: [Suspect] = []
        // Each round removes at least one link.
        while !links.isEmpty {
            let ranked = brokers.compactMap { broker in blame(broker, links).map { (broker, $0) } }
            guard let (broker, _) = ranked.max(by: { $0.1.lexicographicallyPrecedes($1.1) }) else { break }
            let witnesses = Set(links.compactMap { $0.otherEnd(of: broker.id) })
            suspects.append(Suspect(broker: broker, isAgreed: broker.isQuiet || witnesses.count > 1))
            links.removeAll { $0.otherEnd(of: broker.id) != nil }
        }
        return suspects
    }

    /// The evidence against a broker, strongest first; nil if it is on no broken link.
    private func blame(_ broker: Broker, _ links: [Link]) -> [Int]? {
        let others = Set(links.compactMap { $0.otherEnd(of: broker.id) })
        if others.isEmpty { return nil }
        let isDemoted = broker.standing.entries.contains { $0.demotion == .unreachable }
        // Of the two ends of one link the accused is demoted: it can still follow the other, but not lead it.
        let accusations = links.count { $0.peer == broker.id }
        return [
            broker.isQuiet ? 1 : 0, mayBeDead(broker) ? 1 : 0, others.count, isDemoted ? 1 : 0, accusations,
            Int(broker.standing.faultCount), Int(broker.id),
        ]
    }
}
