internal import Base
internal import KafkaProtocol
internal import RecordForm
internal import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// Finds the first records of a request that do not suit their topic.
struct WriteWarnings {
    /// What the registry has said about a topic, and until when that counts.
    typealias Expectations = NameDictionary<(expectation: SchemaExpectation, end: UInt64)>

    let topic: String
    let call: Call

    /// Most writes have no schema, and must neither cost a call of the registry nor wait for one that is
    /// away.
    private static let keptMilliseconds: Int64 = 2000
    private static let outageMilliseconds: Int64 = 30_000
    private static let registryMilliseconds: Int64 = 1000
    /// Bound the memory for answers. No topic has a longer name.
    private static let (topicLimit, nameByteLimit) = (10_000, 249)

    /// Whole sentences.
    /// - Parameter exported: the indexes of the records that were read from a topic.
    /// - Throws: if retention is known to delete one of those, because a copy must not lose records.
    func texts(about records: [Record], exported: [Int]) throws(RequestRefusal) -> [String] {
        let expiry = ofRetention(records, among: Array(records.indices))
        if expiry?.isKnown == true, let lost = ofRetention(records, among: exported) {
            throw .badRequest(lost.text, hint: "Without its timestamp, a record gets the current time.")
        }
        return [expiry?.text, ofSchemas(records)].compactMap(\.self)
    }

    /// - Throws: if retention would delete a job before its time of delivery.
    func checkDeliveryTimes(of records: [Record]) throws(RequestRefusal) {
        var check: DeliveryCheck?
        for (index, record) in records.enumerated() {
            guard let due = QueueHeader.deliveryTime(in: record.headers) else { continue }
            if check == nil { check = DeliveryCheck(topic: topic, setting: topicSettings()) }
            if let reason = check?.refusal(due: due, timestamp: record.timestamp, now: call.timestamp) {
                throw RequestRefusal(RecordFault(reason), record: index)
            }
        }
    }

    /// Looks up the topic's settings. It finds none if the caller may not see them.
    private func topicSettings() -> (String) -> String? {
        let maySee = (try? call.may(.describeConfigurations, topic: topic)) == true
        let entries = maySee ? try? SettingEndpoints.settings(ofTopic: topic, call) : nil
        return { name in entries?.first { $0.name == name }?.value }
    }

    private func ofRetention(_ records: [Record], among indexes: [Int]) -> (text: String, isKnown: Bool)? {
        let now = call.timestamp
        let old = indexes.filter { RetentionCheck.isOld(records[$0].timestamp, now: now) }
        guard let index = old.min(by: { records[$0].timestamp < records[$1].timestamp }) else { return nil }
        let check = RetentionCheck(topic: topic, setting: topicSettings())
        return check.warning(about: records[index].timestamp, now: now).map {
            (
                "Record \(index): \($0); raise retention.ms, or set cleanup.policy=compact for a table.",
                check.isKnown
            )
        }
    }

    private func ofSchemas(_ records: [Record]) -> String? {
        guard topic.utf8.count <= Self.nameByteLimit, records.contains(where: SchemaExpectation.lacksSchema)
        else { return nil }
        let expectation = expectation()
        for (index, record) in records.enumerated() where !expectation.isEmpty {
            guard let (text, part, _) = expectation.warning(about: record) else { continue }
            return "Record \(index): \(text); JSON in \(part.rawValue)Json is encoded."
        }
        return nil
    }

    private func expectation() -> SchemaExpectation {
        let now = call.server.timeSource.monotonicNanoseconds()
        if let known = call.server.expectations.withLock({ $0[topic] }), now < known.end {
            return known.expectation
        }
        // The registry would tell this caller nothing, and its answer serves all callers.
        guard (try? call.may(.describe, topic: topic)) == true else {
            return SchemaExpectation(topic: topic, subjects: nil)
        }
        let subjects = askRegistry()
        let found = SchemaExpectation(topic: topic, subjects: subjects)
        let end = now.adding(milliseconds: subjects == nil ? Self.outageMilliseconds : Self.keptMilliseconds)
        call.server.expectations.withLock {
            if $0.count >= Self.topicLimit { $0 = [:] }
            $0[topic] = (found, end)
        }
        return found
    }

    private func askRegistry() -> OrderedJSON? {
        let (name, value) = SchemaExpectation.parameter(for: topic)
        var request = SchemaRegistryRequest(method: "GET", path: SchemaExpectation.path)
        request.parameters = [.init(name: name, value: value)]
        let response = try? call.server.nodeConnection(of: call.connection)
            .begin(request, version: 0, milliseconds: Self.registryMilliseconds).waitHere().0
        guard let response, response.status == 200 else { return nil }
        return try? OrderedJSON.parse(response.body, maximumDepth: 2)
    }
}
