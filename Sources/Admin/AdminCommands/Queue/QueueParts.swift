internal import Base
internal import ClusterTools
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// What exists of a queue, also after `dmq group delete` or an interrupted creation or deletion.
struct QueueParts {
    struct Topic {
        let name: String
        let hasLetters: Bool
        /// Why it is not deleted with the queue.
        var objection: String?
    }

    let name: String
    /// Nil if it is deleted.
    let group: GroupDescription?
    /// Nil if a leader has not responded.
    private(set) var unfinishedCount: Int64?
    let inFlightCount: Int64
    /// The names of the settings that the group has changed.
    let settings: [String]
    /// Whether the group with the progress of redrives exists; nil if the user may not know.
    private(set) var hasProgress: Bool?
    var topics: [Topic] = []

    var progressGroup: String { Redrive.progressGroup(of: name) }
    var isEmpty: Bool { group == nil && settings.isEmpty && hasProgress != true && topics.isEmpty }

    init(_ name: String, _ admin: Admin) async throws {
        let described = try await admin.describeGroup(name)
        guard isQueueName(name), described.isShareGroup || described.state == "Dead" else {
            throw CommandFailure("\(name) is not a queue; dmq group delete deletes other groups")
        }
        let changed = try await admin.describeSettings(
            of: .group(name), names: GroupSetting.ofShareGroups.map(\.name)
        ).filter { $0.source == "GROUP_CONFIG" }
        self.name = name
        group = described.isShareGroup ? described : nil
        settings = changed.map(\.name)

        let offsets = try await admin.shareGroupOffsets(of: name)
        inFlightCount = QueueFigures(adding: offsets.values.compactMap { try? $0.get().figures }).inFlight
        let lags = offsets.values.compactMap { try? $0.get().lag }
        if lags.count == offsets.count { unfinishedCount = lags.reduce(0, &+) }
        var letterTopics = changed.filter { $0.name == GroupSetting.deadLetterTopic.name }.compactMap(\.value)
        do throws(ClientError) {
            hasProgress = try await admin.describeGroup(progressGroup).isShareGroup
            letterTopics += try await admin.shareGroupOffsets(of: progressGroup).keys.map(\.topic)
        } catch {
            guard error.code == .groupAuthorizationFailed else { throw error }
        }

        let used = NameSet(offsets.keys.map(\.topic) + letterTopics)
        // Without the group's offsets, only their owner leads to the queue's topics.
        let others = offsets.isEmpty ? Array(try await admin.describeTopics().keys) : []
        for topic in NameSet(Array(used) + others).sorted() where !topic.isEmpty {
            do throws(ClientError) {
                let objection = try await foreignOwnership(of: topic, admin)
                if objection != nil && !used.contains(topic) { continue }
                topics.append(
                    Topic(name: topic, hasLetters: letterTopics.contains(topic), objection: objection))
            } catch {
                guard error.code == .unknownTopicOrPartition else { throw error }
            }
        }
    }

    /// Nil if the topic belongs to the queue.
    private func foreignOwnership(of topic: String, _ admin: Admin) async throws(ClientError) -> String? {
        let setting = TopicSettings.queueOwner.name
        do {
            let owner =
                try await admin.describeSettings(of: .topic(topic), names: [setting]).first?.value ?? ""
            if owner.isEmpty { return "it has no \(setting), so it may be older than the queue" }
            return owner.utf8.elementsEqual(name.utf8) ? nil : "it was created for queue \(owner)"
        } catch {
            guard error.code == .topicAuthorizationFailed else { throw error }
            return "its \(setting) cannot be seen: \(error.refusalReason ?? "")"
        }
    }
}
