internal import Base
internal import BrokerCore

/// A request, login or connection that this node has refused.
public struct Rejection: Sendable {
    /// Time since then.
    public let ageMilliseconds: Int64
    /// `produce refused`, `access denied`, ...
    public let event: String
    /// The fields of its log line.
    public let fields: [(name: String, value: String)]
}

extension BrokerNode {
    /// The last rejections, newest first, and waits for the lanes that know them. Not from a lane.
    /// - Returns: nil if the node is stopping.
    public func recentRejections() -> [Rejection]? {
        BlockingCall.wait { done in
            let isSent = lanes.first.perform { first in
                first.gatherFromAll { lane in
                    let lines =
                        lane.refusals.recentLines + lane.core.lane.recentRefusals
                        + lane.audit.recentDenials
                    return lines.map { Rejection($0, now: lane.core.lane.now) }
                } done: { answers in
                    done(answers.joined().sorted { $0.ageMilliseconds < $1.ageMilliseconds })
                }
            }
            if !isSent { done(nil) }
        }
    }
}

extension Rejection {
    fileprivate init(_ line: BoundedLog.Line, now: UInt64) {
        self.init(
            ageMilliseconds: Int64(clamping: (now - min(line.time, now)) / 1_000_000), event: "\(line.event)",
            fields: line.fields.map { ("\($0.key)", $0.value) })
    }
}
