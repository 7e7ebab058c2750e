package import LogStorage
package import RecordFormat
package import Replication

/// Batches in a file, as a read of the log returns them.
package struct RemoteRecords {
    /// Nil if no record follows the offset.
    package let slice: LogSlice?
    package let abortedTransactions: [AbortedTransaction]

    package init(slice: LogSlice?, abortedTransactions: [AbortedTransaction]) {
        self.slice = slice
        self.abortedTransactions = abortedTransactions
    }
}

extension BrokerLane {
    /// Finds the batches from `offset` on, which is below the replica's local log: at most `maximumByteCount`
    /// bytes, but at least one batch. All of them are stable.
    ///
    /// - Parameter wake: if the result is nil, it is called once for `reader` when another read may succeed.
    package func readRemote(
        _ replica: any ReadableReplica, from offset: Offset, maximumByteCount: Int,
        for reader: AnyObject, wake: @escaping () -> Void
    ) throws(ReplicaError) -> RemoteRecords? {
        let (partition, log) = (replica.partition, replica.log)
        let committed = CommittedLog(partition, core.metadata)
        // A follower may hear of an eviction from its leader before its metadata have the upload.
        if replica is FollowerReplica, offset >= committed?.manifest.endOffset ?? .zero {
            throw .notLeader(partition)
        }
        guard let committed, offset >= log.earliestOffset else {
            throw .log(
                partition,
                .offsetOutOfRange(requested: offset, start: log.earliestOffset, end: log.logEndOffset))
        }
        guard let bucket = hooks.bucket else {
            throw .offline(partition, reason: "its records are in tiered storage; set dmq.remote.storage.url")
        }
        if let records = try bucket.read(
            committed, of: replica, from: offset, maximumByteCount: maximumByteCount)
        {
            return records
        }
        bucket.wait(reader, wake)
        return nil
    }

    /// Replaces the answers of local logs where the bucket has an earlier record.
    /// - Parameter timeout: of the request, in milliseconds (KIP-1075); 0 or less for the broker's.
    package func searchRemote(
        _ parts: [RemoteSearch.Part], timeout: Int32, then: @escaping ([RemoteSearch.Answer]) -> Void
    ) {
        guard parts.contains(where: { $0.search != nil }), let bucket = hooks.bucket else {
            return then(parts.map { $0.search == nil ? $0.local : .init(errorCode: .kafkaStorageError) })
        }
        bucket.search(parts, timeout: timeout, then: then)
    }
}
