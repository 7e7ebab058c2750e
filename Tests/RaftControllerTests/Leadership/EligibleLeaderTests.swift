import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

/// What happens, and the state of the partition after it: where eligible leaders are tracked, and where not.
private typealias Row = (event: PartitionFixture.Event, tracked: String, classic: String)

private struct Story: Sendable, CustomTestStringConvertible {
    let testDescription: String
    var settings: [String: String] = [:]
    var replicas: [Int32] = [1, 2, 3]
    let rows: [Row]
}

private let stories = [
    Story(
        testDescription: "brokers stop cleanly one after the other: any of the last two may lead",
        rows: [
            (.fence(1), "2: 2 3", "2: 2 3"),
            (.fence(2), "3: 3, eligible 2", "3: 3"),
            (.fence(3), "none: , eligible 2 3, last 3", "none: 3"),
            (.start(1, isClean: true), "none: , eligible 2 3, last 3", "none: 3"),
            (.heartbeat(1), "none: , eligible 2 3, last 3", "none: 3"),
            (.start(2, isClean: true), "none: , eligible 2 3, last 3", "none: 3"),
            (.heartbeat(2), "2: 2, eligible 3", "none: 3"),
            (.inSync([1, 2]), "2: 1 2", "none: 3"),
        ]),
    Story(
        testDescription: "all lose power: the last leader leads, and may lack records",
        rows: [
            (.start(1, isClean: false), "2: 2 3", "2: 2 3"),
            (.start(2, isClean: false), "3: 3", "3: 3"),
            (.start(3, isClean: false), "none: , last 3", "none: 3"),
            (.heartbeat(1), "none: , last 3", "none: 3"),
            (.heartbeat(3), "3: 3, recovering", "3: 3"),
            (.inSync([1, 3]), "3: 1 3", "3: 1 3"),
        ]),
    Story(
        testDescription: "an eligible leader that was killed is none any more",
        rows: [
            (.fence(3), "1: 1 2", "1: 1 2"),
            (.inSync([1]), "1: 1, eligible 2", "1: 1"),
            (.start(2, isClean: false), "1: 1", "1: 1"),
            (.heartbeat(2), "1: 1", "1: 1"),
            (.fence(1), "none: , eligible 1, last 1", "none: 1"),
        ]),
    Story(
        testDescription: "replicas that have all synced records may lead after a crash",
        rows: [
            (.fence(1), "2: 2 3", "2: 2 3"), (.fence(2), "3: 3, eligible 2", "3: 3"),
            (.restart(2), "3: 3, eligible 2", "3: 3"),
            (.restart(3), "none: , eligible 2 3, last 3", "none: 3"),
            (.logEnd(2, epoch: 1, offset: 7), "none: , eligible 2 3, last 3", "none: 3"),
            (.logEnd(3, epoch: 1, offset: 7), "none: , eligible 2 3, last 3", "none: 3"),
            (.heartbeat(2), "2: 2, eligible 3", "none: 3"),
        ]),
    Story(
        testDescription: "but not where records of the page cache were acknowledged",
        settings: ["dmq.ack.durability": "page-cache"],
        rows: [
            (.fence(1), "2: 2 3", "2: 2 3"), (.fence(2), "3: 3, eligible 2", "3: 3"),
            (.restart(2), "3: 3", "3: 3"), (.restart(3), "none: , last 3", "none: 3"),
            (.heartbeat(2), "none: , last 3", "none: 3"),
        ]),
    Story(
        testDescription: "eligible leaders are forgotten when enough replicas are in sync",
        rows: [
            (.inSync([1]), "1: 1, eligible 2 3", "1: 1"),
            (.inSync([1, 3]), "1: 1 3", "1: 1 3"),
            (.stop(1), "3: 3, eligible 1", "3: 3"),
        ]),
    Story(
        testDescription: "a lower minimum means that records are committed without eligible leaders",
        rows: [
            (.inSync([1]), "1: 1, eligible 2 3", "1: 1"),
            (.set("min.insync.replicas", "1"), "1: 1", "1: 1"),
        ]),
    Story(
        testDescription: "where the topic allows it a replica leads that lacks records",
        settings: ["unclean.leader.election.enable": "true"],
        rows: [
            (.inSync([1]), "1: 1, eligible 2 3", "1: 1"),
            (.fence(2), "1: 1, eligible 2 3", "1: 1"),
            (.start(3, isClean: false), "1: 1, eligible 2", "1: 1"),
            (.heartbeat(3), "1: 1, eligible 2", "1: 1"),
            (.fence(1), "3: 3, recovering", "3: 3, recovering"),
        ]),
    Story(
        testDescription: "a topic that comes to allow it gets its leader at once",
        rows: [
            (.fence(1), "2: 2 3", "2: 2 3"), (.fence(2), "3: 3, eligible 2", "3: 3"),
            (.start(2, isClean: false), "3: 3", "3: 3"), (.heartbeat(2), "3: 3", "3: 3"),
            (.fence(3), "none: , eligible 3, last 3", "none: 3"),
            (.set("unclean.leader.election.enable", "true"), "2: 2, recovering", "2: 2, recovering"),
        ]),
    Story(
        testDescription: "an administrator may elect such a replica anyhow",
        rows: [
            (.inSync([1]), "1: 1, eligible 2 3", "1: 1"),
            (.start(2, isClean: false), "1: 1, eligible 3", "1: 1"),
            (.fence(3), "1: 1, eligible 3", "1: 1"), (.heartbeat(2), "1: 1, eligible 3", "1: 1"),
            (.fence(1), "none: , eligible 1 3, last 1", "none: 1"),
            (.electUnclean, "2: 2, recovering", "2: 2, recovering"),
        ]),
    Story(
        testDescription: "a broker that is gone for good counts only while no other has all records",
        rows: [
            (.fence(1), "2: 2 3", "2: 2 3"), (.fence(2), "3: 3, eligible 2", "3: 3"),
            (.unregister(2), "3: 3", "3: 3"), (.fence(3), "none: , eligible 3, last 3", "none: 3"),
            (.unregister(3), "none: , eligible 3, last 3", "none: 3"),
        ]),
    Story(
        testDescription: "the only replica leads again however it stopped",
        replicas: [2],
        rows: [
            (.start(2, isClean: false), "none: , eligible 2, last 2", "none: 2"),
            (.heartbeat(2), "2: 2", "2: 2"),
            (.stop(2), "none: , eligible 2, last 2", "none: 2"),
            (.start(2, isClean: true), "none: , eligible 2, last 2", "none: 2"),
            (.heartbeat(2), "2: 2", "2: 2"),
        ]),
]

@Suite("Replicas that may lead though they are not in sync")
struct EligibleLeaderTests {
    @Test("a partition follows what happens to its brokers", arguments: stories, [true, false])
    private func transitions(story: Story, isTracked: Bool) throws {
        var fixture = try PartitionFixture(
            replicas: story.replicas, tracksEligibleLeaders: isTracked, settings: story.settings)
        for (number, row) in story.rows.enumerated() {
            // Where there is no leader it reports nothing.
            if case .inSync = row.event, fixture.partition.leader < 0 { continue }
            try fixture.apply(row.event)
            #expect(fixture.state == (isTracked ? row.tracked : row.classic), "row \(number), \(row.event)")
        }
    }

    @Test("the epoch of the last clean stop must be the broker's last one")
    func previousEpoch() throws {
        for (previous, expected) in [(2 as Int64?, "eligible 2"), (1, ""), (nil, "eligible 2")] {
            var fixture = try PartitionFixture(tracksEligibleLeaders: true)
            try fixture.apply(.inSync([1, 2]))
            try fixture.apply(.fence(2))
            var command = RegisterBroker(
                brokerID: 2, incarnationID: UniqueID(high: 9, low: 9), endpoints: [],
                directories: [fixture.directory(2)], isAlive: false, wasShutDownCleanly: true)
            command.previousEpoch = previous
            _ = try fixture.run(command)
            #expect(fixture.state == "1: 1" + (expected.isEmpty ? "" : ", \(expected)"))
        }
    }

    @Test(
        "log directories may have missed registrations, unless the broker was unfenced in one",
        arguments: [true, false], [true, false])
    func missedRegistrations(isClean: Bool, wasUnfenced: Bool) throws {
        var fixture = try PartitionFixture(tracksEligibleLeaders: true)
        try fixture.apply(.inSync([1, 2]))
        try fixture.apply(.fence(2))
        let written = fixture.epoch(2)
        try fixture.apply(.restart(2))
        if wasUnfenced { try fixture.apply(.heartbeat(2)) }
        try fixture.apply(.restart(2))
        #expect(fixture.partition.eligibleLeaders == [2])
        var command = RegisterBroker(
            brokerID: 2, incarnationID: UniqueID(high: 9, low: 9), endpoints: [],
            directories: [fixture.directory(2)], isAlive: false, wasShutDownCleanly: isClean)
        if isClean { command.previousEpoch = written } else { command.syncedEpoch = written }
        _ = try fixture.run(command)
        #expect(fixture.partition.eligibleLeaders == (wasUnfenced ? [] : [2]))
    }

    @Test(
        "a late registration of a process that has ended does not replace its successor",
        arguments: [true, false], [true, false])
    func lateRegistration(isSuccessorFenced: Bool, namesLastRun: Bool) throws {
        var fixture = try PartitionFixture(tracksEligibleLeaders: true)
        try fixture.apply(.inSync([1, 2]))
        try fixture.apply(.fence(2))
        var late = RegisterBroker(
            brokerID: 2, incarnationID: UniqueID(high: 9, low: 9), endpoints: [],
            directories: [fixture.directory(2)], isAlive: false, wasShutDownCleanly: false)
        late.knownEpoch = fixture.epoch(2)
        late.syncedEpoch = namesLastRun ? fixture.epoch(2) : nil
        try fixture.apply(.restart(2))
        try fixture.apply(.heartbeat(2))
        if isSuccessorFenced { try fixture.apply(.fence(2)) }
        let successor = fixture.epoch(2)
        let refusal = #expect(throws: CommandRefusal.self) { try fixture.run(late) }
        #expect(refusal?.code == .staleBrokerEpoch)
        #expect(fixture.epoch(2) == successor)
        #expect(fixture.partition.eligibleLeaders == [2])
        // A process that runs, for instance on an old copy of the disk, learns the epoch and asks again.
        late.knownEpoch = successor
        _ = try fixture.run(late)
        #expect(fixture.image.brokers[2]?.incarnationID == late.incarnationID)
        #expect(fixture.partition.eligibleLeaders == [])
    }

    @Test("the feature can be turned on and off while a partition has no leader")
    func featureChanges() throws {
        var fixture = try PartitionFixture()
        for id: Int32 in 1...3 { try fixture.apply(.fence(id)) }
        #expect(fixture.state == "none: 3")
        try fixture.setEligibleLeadersVersion(1)
        try fixture.apply(.start(3, isClean: false))
        #expect(fixture.state == "none: , last 3")
        try fixture.apply(.heartbeat(3))
        try fixture.apply(.inSync([3]))
        for id: Int32 in 1...2 {
            try fixture.apply(.start(id, isClean: true))
            try fixture.apply(.heartbeat(id))
        }
        try fixture.apply(.inSync([1, 2, 3]))
        for id: Int32 in 1...3 { try fixture.apply(.fence(id)) }
        #expect(fixture.state == "none: , eligible 2 3, last 3")
        try fixture.setEligibleLeadersVersion(0)
        try fixture.apply(.heartbeat(1))
        #expect(fixture.state == "none: , eligible 2 3, last 3")
        try fixture.apply(.heartbeat(2))
        #expect(fixture.state == "2: 2")
    }

    @Test("records say nothing about eligible leaders before the metadata version and the feature allow it")
    func gates() throws {
        for (version, level, isTracked) in [(21, 1, false), (22, 1, false), (23, 0, false), (23, 1, true)] {
            var fixture = try PartitionFixture()
            for (name, level) in [("metadata.version", version), ("eligible.leader.replicas.version", level)]
            {
                try fixture.image.apply(
                    .featureLevel(FeatureLevelRecord(name: name, featureLevel: Int16(level))))
            }
            var context = decisionContext()
            _ = try fixture.run(FenceBroker(brokerID: 1))
            for record in try FenceBroker(brokerID: 2).decide(fixture.image, &context).records {
                _ = try record.encoded(fixture.image.metadataVersion)
                guard case .partitionChange(let change) = record else { continue }
                #expect(change.eligibleLeaderReplicas == (isTracked ? [2] : nil))
            }
        }
    }

    @Test("the minimum is that of the topic, of all brokers, or of the file")
    func minimum() throws {
        func inSyncEnough(_ settings: [(ConfigurationResource, String)], file: Int = 2) throws -> Int {
            var fixture = try PartitionFixture(brokers: 5, tracksEligibleLeaders: true)
            fixture.policy.minimumInSyncReplicas = file
            for (resource, value) in settings {
                _ = try fixture.run(
                    IncrementalAlterConfigurations([
                        .init(resource, [.init(name: "min.insync.replicas", operation: .set, value: value)])
                    ]))
            }
            var count = 5
            while count > 1, fixture.partition.eligibleLeaders.isEmpty {
                count -= 1
                try fixture.apply(.inSync(Array(1...Int32(count))))
            }
            return fixture.partition.eligibleLeaders.isEmpty ? 1 : count + 1
        }
        #expect(try inSyncEnough([]) == 2)
        #expect(try inSyncEnough([], file: 3) == 3)
        #expect(try inSyncEnough([(.allBrokers, "4")], file: 3) == 4)
        // A value for one broker is refused.
        #expect(try inSyncEnough([(.allBrokers, "4"), (.broker(5), "3")]) == 4)
        #expect(try inSyncEnough([(.allBrokers, "4"), (.broker(5), "3"), (.topic("a"), "5")]) == 5)
        #expect(try inSyncEnough([(.topic("a"), "1")]) == 1)
        #expect(try inSyncEnough([(.topic("a"), "9")]) == 5)
    }

    @Test("a broker whose release does not know eligible leaders cannot join where they are tracked")
    func oldRelease() throws {
        for isTracked in [true, false] {
            var fixture = try PartitionFixture(tracksEligibleLeaders: isTracked)
            let command = RegisterBroker(
                brokerID: 9, incarnationID: UniqueID(high: 9, low: 9), endpoints: [],
                features: ["metadata.version": 7...25], directories: [], isAlive: false,
                wasShutDownCleanly: true)
            if isTracked {
                let refusal = #expect(throws: CommandRefusal.self) { try fixture.run(command) }
                #expect(refusal?.code == .unsupportedVersion)
            } else {
                _ = try fixture.run(command)
            }
        }
    }
}
