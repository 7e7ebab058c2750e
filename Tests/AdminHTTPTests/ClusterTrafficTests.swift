import AdminViews
import KafkaProtocol
import Testing

@Suite("The sums and the advice of dmq cluster traffic")
struct ClusterTrafficTests {
    private typealias Counters = DescribeTrafficResponse.RackBytes

    private let racks = ["a", "b", "c"]

    private func survey(milliseconds: Int64) -> TrafficSurvey {
        let brokers = racks.indices.map {
            TrafficSurvey.Broker(id: Int32($0), rack: racks[$0], isFenced: false)
        }
        return TrafficSurvey(brokers, milliseconds: milliseconds)
    }

    private func reading(
        _ id: Int32, _ counters: [Counters], start: Int64 = 1, elapsed: Int64 = 1000, topic: String = "t"
    ) -> DescribeTrafficResponse {
        DescribeTrafficResponse(
            rack: racks[Int(id)], startTimeMilliseconds: start, elapsedMilliseconds: elapsed,
            totals: counters,
            topics: [DescribeTrafficResponse.Topic(name: topic, racks: counters)])
    }

    /// The advice after one second, in which each broker has counted what `counters` returns for its rack.
    private func advice(
        topic: String = "t", settings: [String: String] = [:], hasRackReads: Bool = true,
        _ counters: (String) -> [Counters]
    ) -> [String] {
        var survey = survey(milliseconds: 0)
        for id in survey.countedIDs {
            var reading = reading(id, counters(racks[Int(id)]), topic: topic)
            reading.hasRackReads = hasRackReads
            survey.add(reading, of: id)
        }
        var result = DescribeConfigsResponse.DescribeConfigsResult(resourceName: topic)
        for (name, value) in settings { result.configs.append(.init(name: name, value: value)) }
        var traffic = ClusterTraffic(survey)
        traffic.advise(DescribeConfigsResponse(results: [result]))
        return traffic.findings.map { "\($0.setting)=\($0.value ?? "")" }
    }

    @Test("each broker has its own clock, and one that restarts or falls silent is named")
    func differences() {
        var survey = survey(milliseconds: 1000)
        for id in survey.countedIDs { survey.add(reading(id, [Counters(producedBytes: 100)]), of: id) }
        survey.add(reading(0, [Counters(producedBytes: 140)], elapsed: 3000), of: 0)
        survey.add(reading(1, [Counters(producedBytes: 300)], start: 2, elapsed: 500), of: 1)
        survey.exclude(2, .silent)
        let traffic = ClusterTraffic(survey)
        let sum = traffic.flows.sum(.producing, .unknownRack)
        #expect(sum.byteCount == 340)
        #expect(sum.bytesPerSecond == 320)
        #expect(traffic.topics.first?.flows.total(.unknownRack) == sum)
        #expect(survey.brokers.map(\.state) == [.counted, .restarted, .silent])
    }

    @Test("leaders follow producers in one rack, and producers in all racks choose their leaders")
    func producers() {
        let one = [Counters(rack: "b", producedBytes: 100)]
        let all = racks.map { Counters(rack: $0, producedBytes: 100) }
        let pinned = ["dmq.leader.rack": "b"]
        #expect(advice { _ in one } == ["dmq.leader.rack=b"])
        #expect(advice { _ in all } == ["partitioner.rack.aware=true"])
        #expect(advice(settings: pinned) { _ in one }.isEmpty)
        #expect(advice(settings: pinned) { _ in all }.isEmpty)
        #expect(advice(topic: "__consumer_offsets") { _ in one }.isEmpty)
        #expect(advice { [Counters(rack: $0, producedBytes: 100)] }.isEmpty)
        #expect(advice { _ in [Counters(rack: "d", producedBytes: 100)] }.isEmpty)
    }

    @Test("consumers need the selector first, and nearby leaders if it does not help them")
    func consumers() {
        let reads = [Counters(rack: "c", consumedBytes: 100)]
        let selector = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"
        #expect(advice(hasRackReads: false) { _ in reads } == [selector])
        #expect(advice { _ in reads } == ["dmq.leader.rack=c"])
    }

    @Test("the bucket is advised only for enough new records")
    func bucket() {
        func load(produced: Int64, copied: Int64) -> (String) -> [Counters] {
            { own in
                let others = racks.filter { $0 != own }.map { Counters(rack: $0, replicatedBytes: copied) }
                return others + [Counters(rack: own, producedBytes: produced)]
            }
        }
        let busy = load(produced: 1_300_000, copied: 1_300_000)
        #expect(advice(busy) == ["dmq.replica.bucket.enable=true"])
        #expect(advice(load(produced: 1_200_000, copied: 1_200_000)).isEmpty)
        #expect(advice(load(produced: 1000, copied: 50_000_000)).isEmpty)
        #expect(advice(settings: ["dmq.replica.bucket.enable": "true"], busy).isEmpty)
        #expect(advice(topic: "_schemas", busy).isEmpty)
    }
}
