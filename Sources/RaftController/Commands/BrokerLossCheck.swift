public import ClusterMetadata

/// Detects that the process of a broker whose connection closed has ended, so that it is fenced immediately
/// and not after its session time-out. This is a state machine without clock or network: the active
/// controller executes its steps. Unclear cases are left to the session time-out.
///
/// | answer of the broker's listener | meaning | next step |
/// | --- | --- | --- |
/// | `refused` | no process listens at the address | `fence` |
/// | `closed` | the process may be ending | `probe` again, `maximumProbeCount` times in all |
/// | `answered` | the process is running, or its successor | none |
/// | `silent` | the process is paused, or the network has failed | none |
public struct BrokerLossCheck {
    /// The next action that the controller's node must execute.
    public enum Step: Hashable, Sendable {
        /// After the delay, send ApiVersions to the broker, at an address that this node has reached before.
        /// Then call `probeEnded`.
        case probe(brokerID: Int32, brokerEpoch: Int64, afterMilliseconds: Int64)
        /// Submit `FenceBroker` for this broker and epoch.
        case fence(brokerID: Int32, brokerEpoch: Int64)
    }

    /// The result of probing a broker.
    public enum Answer: Hashable, Sendable, CaseIterable {
        /// The connection was refused (ECONNREFUSED).
        case refused
        /// The connection was closed before a response arrived.
        case closed
        case answered
        /// The probe timed out, or the broker's address is unknown.
        case silent
    }

    private struct Probe {
        let brokerEpoch: Int64
        var count = 1
    }

    /// The probes in progress, by node ID: at most one for each registered broker.
    private var probes: [Int32: Probe] = [:]

    /// The maximum probes per closed connection. A killed process closes its sockets one by one within a few
    /// milliseconds; with pauses that double from 10 ms, the probes span 70 ms.
    static let maximumProbeCount = 4
    static let firstPauseMilliseconds: Int64 = 10

    public init() {}

    /// Reports that a broker closed or reset a connection. Returns the first probe, unless the broker is
    /// fenced or already being probed.
    public mutating func connectionClosed(by brokerID: Int32, _ image: MetadataImage) -> Step? {
        guard let broker = image.brokers[brokerID], !broker.isFenced,
            probes[brokerID]?.brokerEpoch != broker.epoch
        else { return nil }
        probes[brokerID] = Probe(brokerEpoch: broker.epoch)
        return .probe(brokerID: brokerID, brokerEpoch: broker.epoch, afterMilliseconds: 0)
    }

    /// Ends the probing of a broker, because its heartbeat shows that it is running.
    public mutating func heard(from brokerID: Int32) { probes[brokerID] = nil }

    /// Reports the result of a probe. Returns the next step, or nil if there is nothing more to do.
    public mutating func probeEnded(_ brokerID: Int32, brokerEpoch: Int64, _ answer: Answer) -> Step? {
        guard var probe = probes[brokerID], probe.brokerEpoch == brokerEpoch else { return nil }
        switch answer {
        case .refused:
            probes[brokerID] = nil
            return .fence(brokerID: brokerID, brokerEpoch: brokerEpoch)
        case .closed where probe.count < Self.maximumProbeCount:
            let pause = Self.firstPauseMilliseconds << Int64(probe.count - 1)
            probe.count += 1
            probes[brokerID] = probe
            return .probe(brokerID: brokerID, brokerEpoch: brokerEpoch, afterMilliseconds: pause)
        case .closed, .answered, .silent:
            probes[brokerID] = nil
            return nil
        }
    }
}
