import KafkaProtocol
import RecordFormat
import Security
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerQueues

@Suite struct ShareGroupTests {
    /// The first member of a queue that begins at the log's start, on a node of its own.
    private func queue(
        records: Int = 0, _ group: [String: String] = [:], broker: [(key: String, value: String)] = []
    ) throws -> ShareClient {
        let small = ["offsets.topic", "share.coordinator.state.topic", "transaction.state.log"].map {
            (key: $0 + ".num.partitions", value: "1")
        }
        let node = try TestNode(lanes: 2, small + [("log.retention.ms", "-1")] + broker)
        let member = try ShareClient(node)
        try member.configure(group.merging(["share.auto.offset.reset": "earliest"]) { own, _ in own })
        if records > 0 { try member.client.produce("events", TestBatches.batch(count: records)) }
        return member
    }

    @Test("malformed acknowledgements get Kafka's errors and change nothing")
    func malformed() throws {
        let a = try queue(records: 10, ["share.renew.acknowledge.enable": "false"])
        #expect(try a.fetch(4) == [0, 1, 2, 3])
        let invalid: [[ShareClient.Batch]] = [
            [(2, 1, [1])], [(0, 2, [1]), (1, 3, [1])], [(2, 3, [1]), (0, 1, [1])], [(0, 1, [])],
            [(0, 2, [1, 1])],
            [(0, 0, [5])], [(0, 0, [-1])], [(0, 0, [4])], [(.min, .max, [1, 1])], [(0, .max, [1])],
            [(0, .max - 1, [1])], [(0, 10, [1])],
        ]
        for batches in invalid { #expect(try a.acknowledge(batches) == .invalidRequest, "\(batches)") }
        #expect(try a.acknowledge([(0, 0, [1]), (4, 4, [1])]) == .invalidRecordState)
        #expect(try a.acknowledge([(0, 0, [4])], renews: true) == .invalidRecordState)
        #expect(try a.acknowledge([(0, 3, [1, 2, 3, 0])]) == .none)
        #expect(try a.acknowledge([(0, 0, [1])]) == .invalidRecordState)
        #expect(try a.fetch(2) == [1, 4])
    }

    @Test("sessions have epochs and a limit, and their end releases records")
    func sessions() throws {
        let a = try queue(records: 2, broker: [("group.share.max.share.sessions", "2")])
        #expect(try a.client.ask(a.request(1, [(0, 0, [1])]), version: 2).errorCode == .invalidRequest)
        #expect(try a.acknowledge([]) == .shareSessionNotFound)
        a.epoch = 0
        #expect(try a.fetch(1) == [0])
        let c = try ShareClient(a.context.node, "c")
        do {
            let b = try ShareClient(a.context.node, "b")
            #expect(try b.fetch() == [1])
            #expect(try c.client.ask(c.request(), version: 2).errorCode == .shareSessionLimitReached)
            b.epoch = 7
            #expect(try b.acknowledge([]) == .invalidShareSessionEpoch)
        }
        #expect(try a.fetch() == [1])
        (a.epoch, c.epoch) = (-1, 0)
        #expect(try a.acknowledge([(0, 0, [1])]) == .none)
        #expect(try c.fetch() == [1])
    }

    @Test("an empty group can be reset and deleted, and extreme numbers do no harm")
    func administration() throws {
        let a = try queue(records: 3, ["share.auto.offset.reset": "latest"])
        try a.beat(0)
        #expect(try a.fetch(waits: false) == [] && a.stored().startOffset == Offset(3))
        #expect(throws: OperationFailure.self) { try a.reset(to: 1) }
        try a.beat(-1)
        for offset in [Int64.max, .min, 0] {
            try a.reset(to: offset)
            for number in [Int32.min, .max] {
                var request = a.request(number)
                (request.minBytes, request.maxBytes, request.maxWaitMilliseconds) = (number, number, .min)
                try a.succeed(request)
            }
        }
        try a.reset(to: 1)
        #expect(try a.fetch() == [1, 2])
        try a.succeed(DeleteGroupsRequest(groupsNames: ["queue"]))
        #expect(try a.stored().startOffset == Offset(-1) && a.described().errorCode == .groupIDNotFound)
        #expect(try a.acknowledge([(1, 2, [1])]) == .invalidRecordState)
    }

    @Test(
        "deleted records and markers are skipped, and aborted records with read_committed",
        arguments: [false, true])
    func skipping(isCommitted: Bool) throws {
        let a = try queue(records: 2, isCommitted ? ["share.isolation.level": "read_committed"] : [:])
        try a.reset(to: 0)
        let producer = try a.context.beginProducer()
        try a.context.addPartition(producer)
        try a.context.write(producer)
        // A new instance of the producer aborts the transaction.
        _ = try a.context.beginProducer()
        try a.context.waitUntil { try a.context.offset(-1, isCommitted: true) == 4 }
        try a.client.produce("events", TestBatches.batch())
        try a.succeed(
            DeleteRecordsRequest(topics: [.init(name: "events", partitions: [.init(offset: Offset(1))])]))
        #expect(try a.fetch() == (isCommitted ? [1, 4] : [1, 2, 4]))
        #expect(try a.figures().waiting == 0)
    }

    @Test("figures show delayed and blocked records, and waiting fetches get them in time")
    func delaysAndKeys() throws {
        let a = try queue([
            "dmq.share.delivery.delay.ms": "2000", "dmq.share.key.order.enable": "true",
            "share.auto.offset.reset": "by_duration:PT1H",
        ])
        let node = a.context.node
        try a.client.produce("events", TestBatches.batch())
        let records: [(key: [UInt8]?, value: [UInt8]?)] = [([7], []), ([7], []), (nil, []), (nil, [])]
        try a.client.produce(
            "events", TestBatches.batch(records, timestamp: node.clock.wallClockMilliseconds()))
        node.advance(milliseconds: 1900)
        repeat { try #require(a.fetch(waits: false) == []) } while try a.figures().delayed == 0
        let figures = try a.figures()
        #expect([figures.delayed, figures.blocked, figures.lag] == [3, 1, 4] && figures.blockingKey == [7])
        #expect(figures.oldestAgeMilliseconds > 1890)
        node.advance(milliseconds: 110)
        #expect(try a.fetch() == [1, 3, 4] && a.acknowledge([(1, 1, [1])]) == .none && a.fetch() == [2])
    }

    @Test("a rejected record stays until its dead letter can be written")
    func deadLetters() throws {
        let a = try queue(records: 1, ["errors.deadletterqueue.topic.name": "dlq.events"])
        #expect(try a.fetch() == [0] && a.acknowledge([(0, 0, [3])]) == .none)
        #expect(try a.figures().archiving == 1 && a.stored().startOffset == .zero)
        try a.configure(["errors.deadletterqueue.auto.create.topics.enable": "true"], type: 4, "")
        while try a.stored().startOffset == .zero { a.context.node.advance(milliseconds: 5) }
        let letters = try a.client.fetch(BrokerClient.fetch("dlq.events", [(0, 0)], wait: 60_000))[0].1
        #expect(String(decoding: letters, as: UTF8.self).contains("Offset rejected by client."))
        #expect(try a.figures().dead == 1)
    }

    @Test("a scattered state is loaded in pages after its queue was idle, and the state log is shortened")
    func largeState() throws {
        let a = try queue(
            records: 8200,
            broker: [
                ("group.share.partition.max.record.locks", "10000"),
                ("share.coordinator.snapshot.update.records.per.snapshot", "0"),
            ])
        let node = a.context.node
        #expect(try a.fetch(4100).count == 4100)
        #expect(try a.acknowledge([(0, 4099, (0..<4100).map { $0 % 2 == 0 ? 2 : 1 })]) == .none)
        let start = ListOffsetsRequest(
            replicaID: -1, topics: [.init(name: "__share_group_state", partitions: [.init(timestamp: -2)])])
        while try a.client.ask(start, version: 7).topics[0].partitions[0].offset == .zero {}
        let usage = node.node.lanes.first.service(QueueService.self).usage
        node.advance(milliseconds: 301_000)
        while usage.withLock({ $0.queueCount + $0.postponedCount }) > 0 { _ = try a.stored() }
        #expect(try a.figures().lag == 6150 && a.fetch(3) == [0, 2, 4])
    }

    @Test("a broker limits its queues, and how far they read ahead")
    func limits() throws {
        let a = try queue(
            ["dmq.share.key.order.enable": "true"],
            broker: [("dmq.share.max.partitions", "1"), ("dmq.share.max.postponed.records", "1")])
        try a.client.produce(
            "events", TestBatches.batch(Array(repeating: ([1], []), count: 1100), timestamp: 1))
        #expect(try a.fetch() == [0])
        try a.client.produce("events", TestBatches.batch([([2], [])], timestamp: 1))
        #expect(try a.fetch(waits: false) == [] && a.acknowledge([(0, 0, [1])]) == .none && a.fetch() == [1])
        var other = a.request()
        (other.groupID, other.shareSessionEpoch) = ("other", 0)
        let message = try a.client.ask(other, version: 2).responses[0].partitions[0].errorMessage
        #expect(message?.contains("dmq.share.max.partitions") == true)
        a.epoch = -1
        #expect(try a.acknowledge([(1, 1, [1])]) == .none)
        try a.succeed(other)
    }

    @Test("a fetch below its minimum size gets the records when its time is over, and pays for them")
    func minimumAndQuota() throws {
        let a = try queue(records: 100)
        #expect(try a.fetch(1) == [0])
        try a.succeed(
            AlterClientQuotasRequest(entries: [
                .init(
                    entity: [.init(entityType: "client-id", entityName: "slow")],
                    ops: [.init(key: "consumer_byte_rate", value: 10)])
            ]))
        let b = try ShareClient(a.context.node, "b")
        var request = b.request()
        (request.minBytes, request.maxWaitMilliseconds, b.client.clientID) = (1 << 20, 500, "slow")
        try b.client.send(request, version: 2)
        var waited = 0
        while try a.figures().inFlight == 1 {
            a.context.node.advance(milliseconds: 100)
            waited += 100
        }
        #expect(
            try b.client.receive(ShareFetchRequest.self, version: 2).throttleTimeMilliseconds > 0
                && waited >= 500)
    }

    @Test("without READ on the topic a member gets neither records nor the blocking key")
    func access() throws {
        let a = try queue(
            ["dmq.share.key.order.enable": "true"],
            broker: TestNode.authorizer() + [("allow.everyone.if.no.acl.found", "true")])
        try a.client.produce("events", TestBatches.batch([([1], []), ([1], [])], timestamp: 1))
        #expect(try a.fetch() == [0] && a.figures().blockingKey == [1])
        try a.succeed(
            CreateACLsRequest(creations: [
                .init(
                    resourceType: 2, resourceName: "events", resourcePatternType: 3, principal: "User:*",
                    host: "*", operation: 8, permissionType: 3)
            ]))
        #expect(
            try a.acknowledge([(0, 0, [1])]) == .topicAuthorizationFailed && a.figures().blockingKey == nil)
        #expect(try a.client.ask(a.request(), version: 2).errorCodes.contains(.topicAuthorizationFailed))
    }

    @Test("an added partition begins at 0, and gets its turn beside a backlog")
    func addedPartition() throws {
        let a = try queue(["share.auto.offset.reset": "latest"])
        try a.beat(0)
        #expect(try a.fetch(waits: false) == [])
        try a.succeed(
            CreatePartitionsRequest(
                topics: [.init(name: "events", count: 2, assignments: nil)], timeoutMilliseconds: 60_000))
        for partition: Int32 in [0, 1] {
            try a.client.produce("events", TestBatches.batch(count: 50), partition: partition)
        }
        try a.beat(2)
        try a.beat(2)
        #expect(try a.described().members[0].assignment.topicPartitions[0].partitions == [0, 1])
        var served: [Int32] = []
        for _ in 0..<40 {
            var request = a.request(1)
            request.topics[0].partitions.append(.init(partitionIndex: 1))
            let parts = try a.client.ask(request, version: 2).responses[0].partitions
            served += parts.filter { !$0.acquiredRecords.isEmpty }.map(\.partitionIndex)
            #expect(try a.acknowledge([(0, 0, [])]) == .invalidRequest)
            _ = try a.stored()
        }
        #expect(Set(served.suffix(20)) == [0, 1])
    }

    @Test("a fetch that waits ends with its session")
    func withdrawn() throws {
        let a = try queue(records: 2)
        #expect(try a.fetch(1) == [0])
        var request = a.request(1, [(0, 0, [1])])
        (request.minBytes, request.maxWaitMilliseconds) = (1 << 20, 500)
        try a.client.send(request, version: 2)
        let closer = try ShareClient(a.context.node)
        while try closer.stored().startOffset == .zero {}
        closer.epoch = -1
        #expect(try closer.acknowledge([]) == .none)
        a.context.node.advance(milliseconds: 600)
        #expect(try a.acquired() == [])
    }

    @Test(
        "records in tiered storage are delivered, and copied to dead letters",
        arguments: ["earliest", "by_duration:PT1H"])
    func tiered(reset: String) throws {
        let bucket = try TemporaryDirectory()
        defer { withExtendedLifetime(bucket) {} }
        let a = try queue(
            [
                "share.auto.offset.reset": reset, "errors.deadletterqueue.topic.name": "dlq.events",
                "errors.deadletterqueue.copy.record.enable": "true",
            ],
            broker: [
                ("dmq.remote.storage.url", "file://" + bucket.path),
                ("remote.log.manager.task.interval.ms", "50"), ("log.retention.check.interval.ms", "50"),
                ("errors.deadletterqueue.auto.create.topics.enable", "true"),
            ])
        let node = a.context.node
        try a.configure(
            ["remote.storage.enable": "true", "local.retention.bytes": "0", "segment.bytes": "150"], type: 2,
            "events")
        let batch = TestBatches.batch(
            count: 2, value: Array("payload".utf8), timestamp: node.clock.wallClockMilliseconds())
        for _ in 0..<3 { try a.client.produce("events", batch) }
        let localStart: Int64 = -4
        while try a.context.offset(localStart) < 4 { node.advance(milliseconds: 1) }
        for offset in 0..<6 as Range<Int64> { #expect(try a.fetch(1) == [offset]) }
        #expect(try a.acknowledge([(0, 0, [3])]) == .none)
        while try a.stored().startOffset == .zero { node.advance(milliseconds: 1) }
        let letters = try a.client.fetch(BrokerClient.fetch("dlq.events", [(0, 0)], wait: 60_000))[0].1
        #expect(String(decoding: letters, as: UTF8.self).contains("payload"))
    }

    @Test("an earlier cluster has share groups once the feature is turned on")
    func feature() throws {
        let a = try queue(records: 1, broker: [("dmq.new.cluster.features", "kafka-3.9")])
        #expect(try a.acknowledge([]) == .unsupportedVersion)
        try a.succeed(
            UpdateFeaturesRequest(featureUpdates: [.init(feature: "share.version", maxVersionLevel: 1)]))
        a.epoch = 0
        #expect(try a.fetch() == [0])
    }
}
