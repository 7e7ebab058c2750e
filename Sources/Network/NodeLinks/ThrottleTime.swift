internal import KafkaProtocol
internal import Transport

/// The throttle time of a broker (KIP-219): a client over its quota gets its response at once, with the time
/// that it has to wait before the next request. On the client's lane.
struct ThrottleTime {
    /// No request is sent before this time, in nanoseconds of the lane's clock.
    private(set) var end: UInt64 = 0

    /// The first version of each API in which the client has to wait. In older versions the broker delays the
    /// response itself and only reports the delay. APIs that are missing here are newer than KIP-219, or have
    /// no throttle time.
    private static let firstVersions: [APIKey: Int16] = [
        .produce: 6, .fetch: 8, .listOffsets: 3, .metadata: 6, .offsetCommit: 4, .offsetFetch: 4,
        .findCoordinator: 2, .joinGroup: 3, .heartbeat: 2, .leaveGroup: 2, .syncGroup: 2, .describeGroups: 2,
        .listGroups: 2, .apiVersions: 2, .createTopics: 3, .deleteTopics: 2, .deleteRecords: 1,
        .initProducerID: 1, .addPartitionsToTxn: 1, .addOffsetsToTxn: 1, .endTxn: 1, .txnOffsetCommit: 1,
        .describeConfigs: 2, .alterConfigs: 1, .alterReplicaLogDirs: 1, .describeLogDirs: 1,
        .createPartitions: 1, .deleteGroups: 1,
    ]

    /// - Returns: milliseconds to wait after a response; 0 for no wait.
    static func milliseconds<Body: ResponseMessage>(of response: Body, version: Int16) -> Int64 {
        let time = response.throttleTimeMilliseconds
        if time <= 0 || version < firstVersions[Body.apiKey] ?? 0 { return 0 }
        return Int64(time)
    }

    /// - Returns: false if the throttle time already lasted until `moment`.
    mutating func extend(to moment: UInt64) -> Bool {
        if moment <= end { return false }
        end = moment
        return true
    }
}
