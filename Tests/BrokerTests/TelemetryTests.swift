import KafkaProtocol
import RecordFormat
import Settings
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerTelemetry

struct TelemetryTests {
    /// These tests give it nothing to export; `SystemTests/scripts/telemetry.py` has a collector.
    private func nodeWithCollector(sampleRatio: String = "0") throws -> TestNode {
        try TestNode([
            ("dmq.otlp.endpoint", "http://127.0.0.1:0"), ("dmq.otlp.metrics.interval.ms", "0"),
            ("dmq.otlp.traces.sample.ratio", sampleRatio), ("telemetry.max.bytes", "1000"),
        ])
    }

    @Test("A client gets the metrics of all subscriptions that match it, at the shortest interval")
    func subscriptions() throws {
        let node = try nodeWithCollector()
        let client = try node.client(clientID: "shop-1")
        let first = try client.subscription()
        #expect(first.requestedMetrics == [] && first.pushIntervalMilliseconds == 300_000)
        for (name, settings) in [
            "a": ["metrics": "b., a.", "interval.ms": "2000"],
            "b": ["metrics": "c.,a.", "interval.ms": "1000", "match": "client_id = shop-.*"],
            "c": ["metrics": "*", "match": "client_id=shop,client_source_address=127.0.0.1"],
        ] { #expect(try client.subscribe(name, settings) == .none) }
        #expect(try client.push(first) == .unknownSubscriptionID)
        let second = try client.subscription(first.clientInstanceID)
        #expect(second.clientInstanceID == first.clientInstanceID)
        #expect(second.requestedMetrics == ["a.", "b.", "c."] && second.pushIntervalMilliseconds == 1000)
        // On another connection too.
        #expect(try node.client(clientID: "shop-1").push(second) == .none)
        let other = try node.client(clientID: "shop").subscription()
        #expect(other.clientInstanceID != first.clientInstanceID)
        #expect(other.requestedMetrics == ["*"] && other.pushIntervalMilliseconds == 2000)
        #expect(try client.subscribe("a", ["metrics": "d."], operation: 2) == .none)
        #expect(try node.client().subscription().requestedMetrics == ["a.", "b.", "d."])
    }

    @Test("A subscription with a wrong name, interval, selector or expression is refused")
    func invalidSubscriptions() throws {
        let node = try TestNode()
        let client = try node.client()
        for (key, value) in [
            ("metric", "*"), ("interval.ms", "99"), ("interval.ms", "3600001"), ("match", "client_id"),
            ("match", "user=a"), ("match", "client_id=("),
        ] { #expect(try client.subscribe("a", [key: value]) == .invalidConfig, "\(key)=\(value)") }
    }

    @Test("A client pushes once in an interval, and once more when it terminates")
    func throttling() throws {
        let node = try nodeWithCollector()
        let client = try node.client()
        #expect(try client.subscribe("all", ["metrics": "*", "interval.ms": "1000"]) == .none)
        let subscription = try client.subscription()
        #expect(try client.subscription(subscription.clientInstanceID).errorCode == .throttlingQuotaExceeded)
        #expect(try client.push(subscription) == .none)
        node.advance(milliseconds: 999)
        #expect(try client.push(subscription) == .throttlingQuotaExceeded)
        node.advance(milliseconds: 1)
        #expect(try client.push(subscription) == .none)
        #expect(try client.push(subscription, isLast: true) == .none)
        node.advance(milliseconds: 1000)
        #expect(try client.push(subscription) == .invalidRequest)
    }

    @Test("The set share of the requests of clients is sampled")
    // Swift 6.3 specializes `withValue` in release builds to code that crashes.
    @_optimize(none)
    func sampling() throws {
        let node = try nodeWithCollector(sampleRatio: "0.25")
        let telemetry = SystemRandom.$replacement.withValue({ 1 }) { TelemetryService(node.node.lanes.first) }
        let lane = try #require(telemetry)
        let caller = Caller(host: node.node.listeners[0].address.host, clientID: "test")
        #expect((2400...2600).contains((0..<10_000).count { _ in lane.beginSpan(for: caller) != nil }))
    }

    @Test(
        "A node with a wrong endpoint or header does not start, and does not show credentials",
        arguments: [
            ("127.0.0.1:0", ""), ("http://", ""), ("http://a:secret@127.0.0.1:0", ""),
            ("http://127.0.0.1:0", "secret"), ("http://127.0.0.1:0", "a=secret\r\nb: c"),
        ])
    func invalidEndpoints(url: String, headers: String) throws {
        let error = try #require(throws: SettingErrors.self) {
            try TestNode(
                [("dmq.otlp.endpoint", url)] + (headers.isEmpty ? [] : [("dmq.otlp.headers", headers)]))
        }
        #expect("\(error)".contains(headers.isEmpty ? "dmq.otlp.endpoint" : "dmq.otlp.headers"))
        #expect(!"\(error)".contains("secret"))
    }

    @Test("Without a collector the APIs are not named, and no metrics are asked for")
    func untold() throws {
        let node = try TestNode()
        let client = try node.client()
        let told = try client.ask(
            APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1"), version: 3)
        let keys = told.apiKeys.map(\.apiKey)
        #expect(keys.contains(APIKey.produce.rawValue))
        #expect(!keys.contains(APIKey.getTelemetrySubscriptions.rawValue))
        #expect(!keys.contains(APIKey.pushTelemetry.rawValue))
        #expect(try client.subscribe("all", ["metrics": "*"]) == .none)
        #expect(try client.subscription().requestedMetrics == [])
    }

    @Test("Pushed metrics are refused if they are too large, also after decompression, or malformed")
    func push() throws {
        let node = try nodeWithCollector()
        let client = try node.client()
        #expect(try client.subscribe("all", ["metrics": "*"]) == .none)
        #expect(try client.push(GetTelemetrySubscriptionsResponse()) == .invalidRequest)
        #expect(try client.push(client.subscription(), codec: 5) == .unsupportedCompressionType)
        #expect(try client.push(client.subscription(), [1, 2, 3], codec: 4) == .invalidRecord)
        // 1,000 bytes of a field that is skipped.
        let valid: [UInt8] = (0..<500).flatMap { _ in [0x10, 0] }
        let cases: [([UInt8], ErrorCode)] = [
            (valid, .none), (valid + [0x10, 0], .telemetryTooLarge), ([0x0A, 5], .invalidRecord),
        ]
        for codec in CompressionCodec.allCases {
            for (bytes, expected) in cases {
                var writer = ByteWriter()
                try Compressor().compress(bytes.span.bytes, codec: codec, into: &writer)
                #expect(
                    try client.push(client.subscription(), writer.bytes, codec: Int8(codec.rawValue))
                        == expected)
            }
        }
        #expect(node.sink.lines(containing: "telemetry refused").count == 13)
    }

    @Test("What has a configuration is listed by its type")
    func configurations() throws {
        let node = try TestNode()
        let client = try node.client()
        try client.metadata(["events", "others"])
        func list(_ types: [Int8], version: Int16) throws -> [String] {
            let answer = try client.ask(ListConfigResourcesRequest(resourceTypes: types), version: version)
            #expect(answer.errorCode == .none)
            return answer.configResources.map { "\($0.resourceType) \($0.resourceName)" }
        }
        #expect(try list([], version: 0) == [])
        #expect(try list([16], version: 1) == [])
        #expect(try list([2], version: 1) == ["2 events", "2 others"])
        #expect(try list([4, 2, 4], version: 1) == ["4 1", "2 events", "2 others"])
        #expect(try list([], version: 1) == ["2 events", "2 others", "4 1", "8 1"])
        let wrong = try client.ask(ListConfigResourcesRequest(resourceTypes: [3]), version: 1)
        #expect(wrong.errorCode == .unsupportedVersion)
    }
}

extension BrokerClient {
    fileprivate func subscribe(_ name: String, _ settings: [String: String], operation: Int8 = 0) throws
        -> ErrorCode
    {
        let resource = IncrementalAlterConfigsRequest.AlterConfigsResource(
            resourceType: 16, resourceName: name,
            configs: settings.map { .init(name: $0, configOperation: operation, value: $1) })
        return try ask(IncrementalAlterConfigsRequest(resources: [resource]), version: 1).responses[0]
            .errorCode
    }

    fileprivate func subscription(_ id: UniqueID = .zero) throws -> GetTelemetrySubscriptionsResponse {
        try ask(GetTelemetrySubscriptionsRequest(clientInstanceID: id), version: 0)
    }

    fileprivate func push(
        _ subscription: GetTelemetrySubscriptionsResponse, _ metrics: [UInt8] = [], codec: Int8 = 0,
        isLast: Bool = false
    ) throws -> ErrorCode {
        let request = PushTelemetryRequest(
            clientInstanceID: subscription.clientInstanceID, subscriptionID: subscription.subscriptionID,
            terminating: isLast, compressionType: codec, metrics: metrics)
        return try ask(request, version: 0).errorCode
    }
}
