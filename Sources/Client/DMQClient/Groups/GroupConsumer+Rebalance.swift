internal import Base
internal import RecordFormat

/// Rebalances, between two records of the reader:
///
/// | protocol | before the other members have answered | afterwards |
/// | --- | --- | --- |
/// | classic, `range` and others | releases all partitions | takes the assigned ones |
/// | cooperative, consumer | reads on | releases partitions that move, takes new ones |
extension GroupConsumer {
    /// A coordinator that removes the member each time would otherwise keep it busy.
    private static let attempts = 10

    func rebalance(_ change: MembershipChange) async throws(ClientError) {
        let start = now
        func observeEnd(_ error: ClientError?) {
            let nanoseconds = now - start
            observe { $0.rebalanceEnded(inGroup: $1, nanoseconds: nanoseconds, error: error) }
        }
        do {
            try await exchangePartitions(change)
            observeEnd(nil)
        } catch {
            observeEnd(error)
            throw error
        }
    }

    private func exchangePartitions(_ change: MembershipChange) async throws(ClientError) {
        if let loss = change.loss {
            try await lose(loss)
        } else if member.releasesFirst {
            try await release(assignment)
        }
        let topics = try await findTopics()
        for _ in 0..<Self.attempts {
            switch try await synchronize(topics.keys.sorted()) {
            case .lost(let loss): try await lose(loss)
            case .partitions(let target):
                let released = assignment.subtracting(target)
                try await release(released)
                try await addPartitions(target.subtracting(assignment))
                try await member.confirm(target, hasReleased: !released.isEmpty)
                return
            }
        }
        throw .membershipLost(
            group: configuration.groupID, reason: "the coordinator removes this member each time")
    }

    private func synchronize(_ topics: [String]) async throws(ClientError) -> GroupAssignment {
        let (member, owned) = (member, assignment)
        let result: Result<GroupAssignment, ClientError> = await withTaskCancellationHandler {
            do throws(ClientError) {
                return .success(try await member.synchronize(topics: topics, owned: owned))
            } catch {
                return .failure(error)
            }
        } onCancel: {
            member.interrupt()
        }
        if Task.isCancelled {
            // Without a reader the others would wait for this member in each rebalance. Another loop joins
            // again.
            try await release(owned)
            await member.leave()
            throw .closed
        }
        return try result.get()
    }

    private func lose(_ loss: PartitionLoss) async throws(ClientError) {
        let lost = assignment
        state.withLock { $0.owned = [] }
        try await consumer.remove(lost)
        if !lost.isEmpty { await announce(.lost(lost, loss)) }
        if loss == .replaced {
            throw .memberReplaced(group: configuration.groupID, instanceID: configuration.instanceID ?? "")
        }
    }

    private func release(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        if partitions.isEmpty { return }
        try await commitAutomatically()
        await announce(.revoked(partitions))
        state.withLock { $0.owned.subtract(partitions) }
        try await consumer.remove(partitions)
    }

    private func addPartitions(_ partitions: Set<TopicPartition>) async throws(ClientError) {
        let committed = try await GroupOffsets(client, member, configuration).committed(partitions)
        state.withLock { state in
            state.owned.formUnion(partitions)
            state.lastCommit = now
        }
        consumer.add(partitions, at: committed, or: configuration.start)
        if !partitions.isEmpty { await announce(.assigned(partitions)) }
    }

    private func announce(_ change: Rebalance) async {
        observe { $0.assignmentChanged(inGroup: $1, change) }
        await configuration.rebalanced?(self, change)
    }

    /// Observers rely on being called on the client's thread only.
    private func observe(_ report: @escaping @Sendable (any ClientObserver, _ group: String) -> Void) {
        guard let observer = client.configuration.observer else { return }
        _ = client.core.lane.submit { [group = configuration.groupID] in report(observer, group) }
    }

    // MARK: Topics

    /// The subscribed topics, with their numbers of partitions. Topics that do not exist yet have 0.
    private func findTopics() async throws(ClientError) -> NameDictionary<Int> {
        var topics: NameDictionary<Int> = [:]
        switch configuration.subscription {
        case .names(let names):
            for name in names { topics[name] = 0 }
            for (name, found) in try await Admin(client).describeTopics(names) {
                if case .success(let topic) = found { topics[name] = topic.partitions.count }
            }
        case .pattern:
            guard let expression = try configuration.subscription.expression() else { break }
            for (name, found) in try await Admin(client).describeTopics() {
                guard case .success(let topic) = found, !topic.isInternal,
                    (try? expression.wholeMatch(in: name)) != nil
                else { continue }
                topics[name] = topic.partitions.count
            }
        }
        state.withLock { state in
            state.topics = topics
            state.lastLook = now
        }
        return topics
    }

    /// Has the group rebalance if there are new topics or partitions.
    func lookAtTopics() async throws(ClientError) {
        let (known, lastLook) = state.withLock { ($0.topics, $0.lastLook) }
        let pause = client.configuration.metadataAgeMilliseconds
        if lastLook == 0 || now < lastLook.adding(milliseconds: pause) { return }
        if try await findTopics() != known { member.requestRebalance() }
    }
}

extension TopicSubscription {
    /// The compiled pattern; nil for names.
    func expression() throws(ClientError) -> Regex<AnyRegexOutput>? {
        guard case .pattern(let text) = self else { return nil }
        do {
            return try Regex(text)
        } catch {
            throw .configuration(setting: "topic pattern", value: text, reason: "\(error)")
        }
    }
}
