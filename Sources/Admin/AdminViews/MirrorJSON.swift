public import KafkaProtocol
internal import Mirror
internal import RecordFormat
public import TextFormats

extension ManageMirrorResponse.Status {
    /// Writes the fields of the schema `Mirror`.
    public func write(_ json: inout JSONText) {
        json.field("name", name)
        json.field("state", state)
        json.array("options") { json in
            for option in options {
                json.object { json in
                    json.field("name", option.name)
                    json.field("value", option.value)
                }
            }
        }
        json.field("lagRecords", known(lagRecords))
        json.field("lagMs", known(lagMilliseconds))
        json.field("groupCount", groupCount)
        json.field("groupLagMs", known(groupLagMilliseconds))
        for (key, lines) in [("problems", problems), ("blockers", blockers), ("notes", notes)] {
            json.array(key) { json in for line in lines { json.value(line) } }
        }
        json.array("topics") { json in for topic in topics { json.object(topic.write) } }
    }
}

extension ManageMirrorResponse.Topic {
    fileprivate func write(_ json: inout JSONText) {
        json.field("name", name)
        json.field("stage", stage)
        json.field("partitionCount", partitionCount)
        json.field("stoppedCount", stoppedCount)
        json.field("lagRecords", known(lagRecords))
        json.field("lagMs", known(lagMilliseconds))
        json.array("partitions") { json in for partition in partitions { json.object(partition.write) } }
    }
}

extension ManageMirrorResponse.Partition {
    fileprivate func write(_ json: inout JSONText) {
        json.field("partition", partitionIndex)
        json.field("leader", known(Int64(leaderID)))
        json.field("state", state)
        json.field("reason", reason)
        json.field("endOffset", known(endOffset.rawValue))
        json.field("sourceEndOffset", known(sourceEndOffset.rawValue))
        json.field("lagRecords", known(lagRecords))
        json.field("lagMs", known(lagMilliseconds))
        json.field("openTransactions", openTransactions)
    }
}

/// The protocol has -1 for an unknown number.
private func known(_ number: Int64) -> Int64? { number < 0 ? nil : number }
