internal import Base
public import RecordFormat
internal import TextFormats

/// Finds jobs that retention would delete before their time of delivery.
public struct DeliveryCheck: Sendable {
    /// Nil if nothing expires, or the user may not see the settings.
    private let retentionMilliseconds: Int64?
    private let usesAppendTime: Bool
    private let topic: String

    /// - Parameter setting: looks up the topic's settings of `RetentionCheck.settingNames`.
    public init(topic: String, setting: (String) -> String?) {
        let limit: Int64 = setting("retention.ms").flatMap { Int64($0) } ?? -1
        let deletes: Bool = setting("cleanup.policy")?.contains("delete") ?? false
        retentionMilliseconds = deletes && limit >= 0 ? limit : nil
        usesAppendTime = setting("message.timestamp.type") == "LogAppendTime"
        self.topic = topic
    }

    /// Why a job must not be written; nil if the topic keeps the job until it is due.
    /// - Parameter timestamp: of the record; nil for the present time.
    public func refusal(due: Int64, timestamp: Timestamp?, now: Int64) -> String? {
        guard let retentionMilliseconds, due > now else { return nil }
        let given: Int64 = timestamp?.rawValue ?? -1
        let start: Int64 = usesAppendTime || given < 0 ? now : given
        guard due >= start.addingSaturated(retentionMilliseconds) else { return nil }
        let date: String = CalendarTime.text(ofMilliseconds: due) ?? "\(due)"
        return "the job is due at \(date), but retention.ms=\(retentionMilliseconds) of topic \(topic) would "
            + "delete it before; raise retention.ms first"
    }
}
