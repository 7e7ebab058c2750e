internal import Base
internal import ClusterTools
internal import DMQClient
internal import KafkaProtocol
internal import RecordForm
internal import RecordFormat
internal import SystemIO

/// Refuses jobs that retention would delete before their time of delivery. The cluster is asked once, for the
/// first record that has such a time.
final class DelayedJobs {
    private let topic: String
    private let client: Client
    private var limits: DeliveryCheck?

    init(topic: String, _ client: Client) {
        self.topic = topic
        self.client = client
    }

    /// - Parameter timestamp: of the record; nil for the present time.
    func check(_ headers: [RecordHeader], timestamp: Timestamp?) async throws {
        guard let due = QueueHeader.deliveryTime(in: headers) else { return }
        if limits == nil {
            let entries = try? await Admin(client).describeSettings(
                of: .topic(topic), names: RetentionCheck.settingNames)
            limits = DeliveryCheck(topic: topic) { name in entries?.first { $0.name == name }?.value }
        }
        let now: Int64 = SystemClock().wallClockMilliseconds()
        if let reason = limits?.refusal(due: due, timestamp: timestamp, now: now) {
            throw CommandFailure(reason)
        }
    }
}
