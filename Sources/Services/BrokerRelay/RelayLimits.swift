internal import ObjectStore
internal import Settings

/// The settings of replication through the bucket that can change at run time. Times are milliseconds.
struct RelayLimits: Sendable {
    let objectByteCount: Int
    let interval: Int64
    let timeout: Int64

    init(_ settings: SettingValues) {
        // Records take up to one interval and two time-outs, and a leader sees up to twice that as lag.
        // These shares keep it below four fifths of what would end a follower's place in the ISR.
        let lag = settings[BrokerSettings.replicaLagMilliseconds]
        interval = min(settings[BrokerSettings.replicaBucketIntervalMilliseconds], lag / 20)
        timeout = min(settings[BrokerSettings.replicaBucketTimeoutMilliseconds], lag / 6)
        objectByteCount = settings[BrokerSettings.replicaBucketObjectBytes]
    }

    func lateness(of subject: String) -> ObjectStoreError {
        let setting = BrokerSettings.replicaBucketTimeoutMilliseconds.name
        return ObjectStoreError(.unavailable, "\(subject) took more than \(timeout) ms (\(setting))")
    }
}
