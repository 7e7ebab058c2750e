public import DMQClient
internal import RecordFormat
public import TextFormats

extension BalanceStatus {
    /// Writes the fields of `GET /api/v1/balance` and `dmq cluster balance --json`.
    public func write(_ json: inout JSONText) {
        json.field("state", state.rawValue)
        json.field("includesLoad", includesLoad)
        json.field("moveCount", moveCount)
        json.field("runningCount", runningCount)
        json.field("remainingBytes", remainingByteCount)
        json.field("remainingMs", remainingMilliseconds)
        json.field("copyBytesPerSecond", copyBytesPerSecond)
        json.field("throttleBytesPerSecond", throttleBytesPerSecond)
        json.field("placedByHandCount", placedByHandCount)
        json.field("changedCount", changedCount)
        json.array("moves") { json in for move in moves { json.object { Self.write(move, &$0) } } }
        json.array("blockers") { json in
            for blocker in blockers {
                json.object { json in
                    json.field("cause", blocker.cause)
                    json.field("reason", blocker.reason)
                    json.field("partitionCount", blocker.partitionCount)
                    json.field("message", blocker.message)
                    json.field("remedy", blocker.remedy)
                }
            }
        }
        json.array("brokers") { json in
            for broker in brokers { json.object { Self.write(broker, &$0) } }
        }
    }

    private static func write(_ move: Move, _ json: inout JSONText) {
        json.field("topic", move.partition.topic)
        json.field("partition", move.partition.partition)
        json.field("action", move.action)
        json.field("reason", move.reason)
        json.field("source", move.source)
        json.field("target", move.target)
        json.field("sourcePlace", move.sourcePlace)
        json.field("targetPlace", move.targetPlace)
        json.field("bytes", move.byteCount)
        json.field("remainingBytes", move.remainingByteCount)
        json.field("isRunning", move.isRunning)
    }

    private static func write(_ broker: Broker, _ json: inout JSONText) {
        json.field("brokerId", broker.id)
        json.field("rack", broker.rack)
        json.field("state", broker.state.rawValue)
        json.field("detail", broker.detail)
        json.field("isDraining", broker.isDraining)
        json.field("replicaCount", broker.replicaCount)
        json.field("leaderCount", broker.leaderCount)
        json.field("bytes", broker.byteCount)
        json.field("bytesInPerSecond", broker.bytesInPerSecond)
        json.field("bytesOutPerSecond", broker.bytesOutPerSecond)
        json.field("plannedReplicaCount", broker.plannedReplicaCount)
        json.field("plannedLeaderCount", broker.plannedLeaderCount)
        json.field("plannedBytes", broker.plannedByteCount)
    }
}
