internal import Base
public import RecordFormat

extension Finding.Code {
    public static let clockDiffers = Self("clock-differs")
    public static let clockJumped = Self("clock-jumped")
    public static let clockUnknown = Self("clock-unknown")
    public static let timestampsRefused = Self("timestamps-refused")
    public static let defaultDiffers = Self("default-differs")
    public static let logStartsLate = Self("log-starts-late")
}

// What nodes find when they compare their clocks, defaults and log start offsets.
extension Finding {
    private static let clockRemedy = "compare the machines' clocks with a time server, and set the wrong ones"
    private static let endOfWait = "dmq config set --broker all dmq.clock.wait.ms=0"

    /// The nodes that differ from the median, and the jumps that no other clock contradicts.
    /// - Parameter offline: brokers whose readings cannot be renewed.
    public static func ofClocks(_ readings: [ClockReading], offline: [Int32]) -> [Finding] {
        guard !readings.isEmpty else { return [] }
        let all = readings.sorted { $0.node < $1.node }
        let median = all.map(\.shown).sorted()[(all.count - 1) / 2]
        let usual = all.filter { !differ($0.shown, median) }.map(\.node)
        return all.compactMap { reading in
            let node = reading.node
            if usual.contains(node) { return ofJump(reading) }
            var finding = Finding(
                .clockDiffers, .atRisk, .broker,
                "the clock of node \(node) is \(relation(reading.shown, to: median)) that of "
                    + idList("node", usual),
                remedy: offline.contains(node)
                    ? "\(clockRemedy); then start broker \(node), or replace it" : clockRemedy, nodes: [node])
            finding.details = ["deletion by age follows the earliest clock meanwhile, so disks may fill"]
            return finding
        }
    }

    /// A long stop or sleep of the machine looks the same, so this is only advice.
    private static func ofJump(_ reading: ClockReading) -> Finding? {
        guard differ(reading.shown, reading.trusted) else { return nil }
        return Finding(
            .clockJumped, .advice, .broker,
            "the clock of node \(reading.node) has jumped \(relation(reading.shown, to: reading.trusted)) "
                + "its earlier time, or the node was down for that long; deletion by age ignores this for "
                + "dmq.clock.wait.ms; set the clock back, or if it is right, end the wait and then unset the "
                + "setting again", remedy: endOfWait, nodes: [reading.node])
    }

    /// Deletion by age waits for brokers that are down; nil if there are none.
    public static func ofUnknownClocks(_ brokers: [Int32]) -> Finding? {
        guard !brokers.isEmpty else { return nil }
        return Finding(
            .clockUnknown, .advice, .broker,
            "nothing is deleted by age for dmq.clock.wait.ms, because no node knows the time of "
                + "\(brokerList(brokers)); if the other clocks are right, end the wait, and unset the "
                + "setting again when all brokers are back", remedy: endOfWait,
            nodes: brokers)
    }

    /// A leader has refused a timestamp. That is its fault if the clock of another node is nearer to the
    /// producer's. Otherwise it is advice: a single producer must not fail the health check.
    /// - Parameters:
    ///   - lead: the milliseconds by which the timestamp was ahead of the leader's clock.
    ///   - readings: the leader's first.
    public static func ofRefusedTimestamp(lead: Int64, _ readings: [ClockReading]) -> Finding {
        let own = readings[0]
        let timestamp = own.shown.addingSaturated(lead)
        let isAtFault = readings.contains {
            differ($0.shown, own.shown) && $0.shown.subtractingSaturated(timestamp).magnitude < lead.magnitude
        }
        let text =
            "broker \(own.node) refuses producers, because its clock is "
            + "\(relation(own.shown, to: timestamp)) their timestamps"
        return isAtFault
            ? Finding(.timestampsRefused, .broken, .broker, text, remedy: clockRemedy, nodes: [own.node])
            : Finding(
                .timestampsRefused, .advice, .broker, "\(text); check the time on its machine and on theirs",
                remedy: "run date --utc", nodes: [own.node])
    }

    /// Brokers have different values of a setting; nil if they agree. Each rolling restart that changes one
    /// passes through this state, so it is only advice.
    /// - Parameter applied: the value that all of them use, if any.
    public static func ofDefault(_ name: String, _ values: [Int32: String], applied: String?, remedy: String)
        -> Finding?
    {
        let groups = Dictionary(grouping: values.keys.sorted()) { values[$0] ?? "" }
            .sorted { ($0.value.count, $1.value[0]) < ($1.value.count, $0.value[0]) }
        guard groups.count > 1 else { return nil }
        func shown(_ value: String) -> String { value.isEmpty ? "empty" : value }
        let list = groups.map { "\(shown($0.key)) on \(brokerList($0.value))" }.joined(separator: " and ")
        let effect = applied.map { "; until they agree it is \(shown($0)) for all, which protects more" }
        return Finding(
            .defaultDiffers, .advice, .broker, "\(name) is \(list)\(effect ?? "")", remedy: remedy,
            nodes: groups.dropLast().flatMap(\.value).sorted())
    }

    /// A broker's settings lack a line whose last value stays in force.
    public static func ofVanishedSetting(_ name: String, value: String, broker: Int32) -> Finding {
        Finding(
            .defaultDiffers, .advice, .broker,
            "\(name) is missing on broker \(broker), and stays \(value.isEmpty ? "empty" : value) as before",
            remedy: "dmq server --set \(name)=VALUE", nodes: [broker])
    }

    /// Replicas lack their oldest records; nil if there are none.
    public static func ofLateStarts(_ partitions: [TopicPartition], broker: Int32) -> Finding? {
        guard !partitions.isEmpty else { return nil }
        return Finding(
            .logStartsLate, .atRisk, .partitions,
            "broker \(broker) lacks old records that the other replicas keep",
            remedy: "to copy them again, stop it while the others are in sync, remove the folders of these "
                + "partitions, and run dmq cluster adopt; to delete them everywhere, run dmq topic trim "
                + "TOPIC:PARTITION --before-offset N, where N is the name of its first segment",
            nodes: [broker], partitions: partitions)
    }

    private static func differ(_ one: Int64, _ other: Int64) -> Bool {
        one.subtractingSaturated(other).magnitude > ClusterTime.toleranceMilliseconds
    }

    /// Such as `30 days ahead of`.
    private static func relation(_ time: Int64, to other: Int64) -> String {
        let distance = time.subtractingSaturated(other).magnitude
        let units: [(UInt64, String)] = [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "minutes")]
        let (length, name) = units.first { distance >= 2 * $0.0 } ?? (1, "ms")
        return "\((distance + length / 2) / length) \(name) \(time > other ? "ahead of" : "behind")"
    }
}
