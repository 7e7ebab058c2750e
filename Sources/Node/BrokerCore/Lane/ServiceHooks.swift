package import KafkaProtocol
package import RecordFormat
package import Replication
package import SystemIO
package import Transport

/// What the core and other services can ask of the services of a lane, without knowing them. A service enters
/// itself in its `init`, so an entry is nil while its service is switched off.
package struct ServiceHooks {
    package var bucket: (any BucketHook)?
    package var mirrors: (any MirrorHook)?
    package var queues: (any QueueHook)?
    package var history: (any HistoryHook)?
    package var tracer: (any RequestTracer)?
    /// Nil until a topic needs it.
    package var records: (any RecordGate)?
    /// Asks the active controller about sessions, leases and keys. The completion is called on this lane.
    package var coordinate: (CoordinateRequest, @escaping (CoordinateResponse) -> Void) -> Void = {
        $1(CoordinateResponse(errorCode: .unsupportedVersion))
    }
    /// Reads `_schemas`, if this broker leads it. The completion is called on this lane.
    package var readSchemas: (ReadSchemasRequest, @escaping (ReadSchemasResponse) -> Void) -> Void = {
        $1(ReadSchemasResponse(errorCode: .unsupportedVersion))
    }
    /// Why records bypass their `RecordRelay`, and why that cannot remove its objects.
    package var relayFailures: () -> (transfer: String?, cleanup: String?) = { (nil, nil) }
    /// On the first lane. Any thread may call it.
    package var droppedAuditLineCount: (() -> Int)?
}

/// Decides which batches of producers the partitions of a lane append.
package protocol RecordGate: AnyObject {
    /// Whether the records may be appended at once. Otherwise they go to `examine`.
    func admits(_ records: BufferSlice, to partition: TopicPartition) -> Bool
    /// - Parameter done: called on this lane, in the order of the partition's batches; with nil to append.
    func examine(
        _ records: BufferSlice, for partition: TopicPartition, hasTimedOut: @escaping () -> Bool,
        done: @escaping (ProduceAnswer?) -> Void)
}

/// What a copy outside the cluster has for a repair.
package enum CopyReading: Sendable {
    case batches([UInt8])
    /// The copy does not have the offset. It may have records again from `resumeOffset` on.
    case lacking(resumeOffset: Offset?)
    /// The copy cannot be asked, and so may have the records.
    case unknown(reason: String)
}

/// The records of mirrored topics at their source.
package protocol MirrorHook: AnyObject {
    /// Fetches batches from the one that contains or follows `offset`, with the local leader epochs.
    /// - Parameter then: called on this lane, unless the lane ends first.
    func readSource(of partition: TopicPartition, from offset: Offset, then: @escaping (CopyReading) -> Void)
}

/// The records of tiered topics in the bucket.
package protocol BucketHook: AnyObject {
    var report: RemoteStorageReport { get }
    var damage: [ScrubResponse.Damage] { get }

    /// See `BrokerLane.readRemote`.
    func read(
        _ committed: CommittedLog, of replica: any ReadableReplica, from offset: Offset, maximumByteCount: Int
    ) throws(ReplicaError) -> RemoteRecords?

    /// Calls `wake` once for `reader` when another read may succeed.
    func wait(_ reader: AnyObject, _ wake: @escaping () -> Void)

    /// See `BrokerLane.searchRemote`. At least one part has a search.
    func search(_ parts: [RemoteSearch.Part], timeout: Int32, then: @escaping ([RemoteSearch.Answer]) -> Void)

    /// Begins to delete records of a partition that this lane leads, in both tiers.
    func deleteRecords(of partition: TopicPartition, before offset: Offset)

    /// Downloads verified batches, from the one that contains or follows `offset` to the end of its chunk.
    /// - Parameter then: called in a later turn of this lane.
    func readCopy(of partition: TopicPartition, from offset: Offset, then: @escaping (CopyReading) -> Void)

    /// Checks the objects that this lane is responsible for, one partition at a time. It writes those again
    /// that have a good copy, and health reports the others.
    /// - Parameter then: called on this lane, unless the lane ends first.
    func verifyBucket(then: @escaping () -> Void)
}

/// The part of requests about groups that concerns queues.
package protocol QueueHook: AnyObject {
    /// Closes the sessions that a connection has opened, and releases their records.
    func connectionClosed(_ number: Int)

    /// The first step of DeleteGroups: a share group must outlive its state, or that could never be found
    /// again. Other types of groups pass without an error.
    func deleteState(of group: String, _ context: RequestContext, done: @escaping (ErrorCode) -> Void)

    /// Responds with the first problem of each share group.
    func addProblems(to response: ListGroupsResponse, _ context: RequestContext)

    /// Gives a share group the start offsets that it has at a mirror's source.
    func storeMirrored(_ group: MirrorProgressRequest.Group, _ done: @escaping (ErrorCode) -> Void)
}

/// The last hour of a broker, for the charts of the console.
package protocol HistoryHook: AnyObject {
    func beginRecording()

    /// Nil if the request does not ask for the history, or none is recorded.
    func response(to request: DescribeClusterRequest, _ context: RequestContext) -> DescribeClusterResponse?
}

/// Samples requests for traces.
package protocol RequestTracer: AnyObject {
    func beginSpan(for caller: Caller) -> (any TracedRequest)?
}

/// Collects the facts about a sampled request.
package protocol TracedRequest: AnyObject {
    func noteTopic(_ name: String)
    func noteErrors(_ codes: [ErrorCode])
    func noteProduced(_ request: FlatProduceRequest, _ frame: BufferSlice)
    func noteFetched(_ regions: [FileRegion])
    func end(_ context: RequestContext)
}
