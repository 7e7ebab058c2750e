internal import Base
public import ClusterMetadata

/// Detects a dead broker quickly, so that it is fenced without waiting for its session time-out. When a
/// broker's connection closes, the active controller probes the broker by connecting to it. This type is a
/// state machine that only decides the steps; the controller executes them.
///
/// | result of the probe | meaning | next step |
/// | --- | --- | --- |
/// | `refused` | no process listens at the broker's address | fence the broker |
/// | `closed` | the process may be exiting | probe again, up to `maximumProbeCount` probes |
/// | `answered` | the broker is running, or has restarted | none |
/// | `silent` | the process is paused, or the network has failed | leave it to the session time-out |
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

    /// How often a broker is probed at most after its connection has closed. A killed process needs a few
    /// milliseconds to close all its sockets, so the first probe may come too early. The pauses between the
    /// probes are 10, 20 and 40 ms.
    static let maximumProbeCount = 4
    static let firstPauseMilliseconds: Int64 = 10

    public init() {}

    /// Call this when a broker has closed or reset a connection. Returns the step that probes whether the
    /// broker is still running; nil if it is already fenced or being probed.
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
            let pause = Backoff(first: Self.firstPauseMilliseconds).pause(after: probe.count - 1)
            probe.count += 1
            probes[brokerID] = probe
            return .probe(brokerID: brokerID, brokerEpoch: brokerEpoch, afterMilliseconds: pause)
        case .closed, .answered, .silent:
            probes[brokerID] = nil
            return nil
        }
    }
}
