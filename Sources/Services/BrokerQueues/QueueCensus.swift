internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import Queues
internal import RecordFormat
internal import Replication
internal import Settings

/// Counts the records of a queue by state, and finds what endangers them.
struct QueueCensus {
    let queue: LedQueue
    let log: QueueLog

    /// Health warns when the oldest unfinished record has used up this part of the retention.
    private static let warningShare = 0.8

    /// A group that has not begun has the figures with which it would begin.
    func figures() throws(LogError) -> QueueFigures {
        var figures = QueueFigures()
        let start: Int64
        if let state = queue.state {
            queue.trim(state, to: log)
            if state.hasChanges { queue.advanceSoon() }
            (figures, start) = (state.figures(endOffset: log.endOffset), state.startOffset)
            figures.finishedAhead = max(0, log.endOffset - start - figures.lag)
            if !isQueueName(queue.key.group) { figures.settledOffsets = state.settledOffsets }
        } else {
            start = try log.beginning(queue.settings.offsetReset, queue.core).offset
            figures.waiting = max(0, log.endOffset - start)
        }
        let time = try log.timestamp(at: start).rawValue
        if time >= 0 {
            figures.oldestAgeMilliseconds = max(0, queue.now.wallClock.subtractingSaturated(time))
        }
        figures.problem = queue.deadLetters.problem(of: queue, archivingCount: figures.archiving)
        if figures.problem == nil, figures.lag > 0, let setting = endingRetention(figures, start: start) {
            figures.problem =
                "\(setting) will delete unfinished records, unless workers finish them or it is raised"
        }
        return figures
    }

    /// The name of the limit that the unfinished records come close to.
    private func endingRetention(_ figures: QueueFigures, start: Int64) -> String? {
        // Dead letters that are not sent back are meant to expire.
        if !isQueueName(queue.key.group) { return nil }
        guard let topic = queue.core.metadata.topics[queue.partition.topic] else { return nil }
        let settings = queue.core.topicSettings(topic)
        guard settings[TopicSettings.cleanupPolicy].contains(.delete) else { return nil }
        let (age, size) = (TopicSettings.retentionMilliseconds, TopicSettings.retentionBytes)
        let delay = (queue.state?.latestDeliveryTime(queue.now) ?? 0).subtractingSaturated(
            queue.now.wallClock)
        let longest = max(figures.oldestAgeMilliseconds, delay, queue.settings.delayMilliseconds)
        if settings[age] >= 0, Double(longest) > Self.warningShare * Double(settings[age]) { return age.name }
        let local = log.leader.log
        let recordByteCount =
            Double(local.byteCount)
            / Double(max(1, local.logEndOffset.rawValue - local.logStartOffset.rawValue))
        let backlog = recordByteCount * Double(log.endOffset - start)
        return settings[size] >= 0 && backlog > Self.warningShare * Double(settings[size]) ? size.name : nil
    }
}
