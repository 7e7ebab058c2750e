internal import RecordFormat
internal import Transport

/// Records that were not acknowledged in time.
extension ProduceSender {
    /// Notes that a partition accepts nothing.
    func noteFailure(_ queue: PartitionQueue, _ error: ClientError, since: UInt64) {
        queue.failingSince = queue.failingSince ?? since
        queue.lastError = error
    }

    func noteMissingLeader(_ queue: PartitionQueue) {
        let partition = queue.partition
        let error = core.metadata.leader(of: partition)?.missingLeader(of: partition.topic)
        noteFailure(
            queue, error ?? .unavailable(partition, reason: "it has no leader"), since: core.lane.now)
    }

    private var stallMilliseconds: Int64 {
        configuration.stallMilliseconds ?? core.configuration.apiMilliseconds
    }

    /// Fails the batches of a partition that have timed out: all of them if the partition has accepted
    /// nothing for `stallMilliseconds`.
    /// - Returns: when the next batch times out.
    func expire(_ queue: PartitionQueue) -> UInt64 {
        let stall = UInt64.nanoseconds(milliseconds: stallMilliseconds)
        var isStalled = false
        if let since = queue.failingSince, core.lane.now >= since.addingSaturated(stall) {
            isStalled = true
            queue.failingSince = nil
        }
        let next = expire(
            queue, after: isStalled ? 0 : .nanoseconds(milliseconds: configuration.deliveryMilliseconds),
            milliseconds: isStalled ? stallMilliseconds : configuration.deliveryMilliseconds)
        return min(next, queue.failingSince?.addingSaturated(stall) ?? .max)
    }

    private func expire(_ queue: PartitionQueue, after span: UInt64, milliseconds: Int64) -> UInt64 {
        let now = core.lane.now
        while let first = queue.retries.first, now >= first.created.addingSaturated(span) {
            queue.retries.removeFirst()
            expire(first, milliseconds)
        }
        while let oldest = accumulator.oldestTime(queue), now >= oldest.addingSaturated(span),
            let batch = accumulator.removeFirstBatch(queue)
        {
            expire(batch, milliseconds)
        }
        // Batches in flight time out too. A response that comes later is ignored.
        for batch in queue.inFlight where !batch.isSettled && now >= batch.created.addingSaturated(span) {
            batch.isSettled = true
            batch.mayBeWritten = true
            expire(batch, milliseconds)
        }
        let oldest = min(
            queue.retries.first?.created ?? .max, accumulator.oldestTime(queue) ?? .max,
            queue.inFlight.first { !$0.isSettled }?.created ?? .max)
        return oldest.addingSaturated(span)
    }

    private func expire(_ batch: ProducerBatch, _ milliseconds: Int64) {
        fail(
            batch,
            .deliveryTimedOut(
                batch.queue.partition, milliseconds: milliseconds, mayBeWritten: batch.mayBeWritten,
                lastError: (batch.lastError ?? batch.queue.lastError)?.concerning(batch.queue.partition).cause
            ))
    }
}
