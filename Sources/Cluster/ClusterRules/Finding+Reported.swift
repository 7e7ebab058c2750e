internal import Base
internal import RecordFormat

/// Prepares the findings that nodes have reported for a reader.
extension Finding {
    /// Joins the findings that several nodes or lanes have in common, and names their partitions.
    static func merging(_ reported: [Finding], isVisible: (String) -> Bool) -> [Finding] {
        var merged: [(finding: Finding, partitions: [TopicPartition])] = []
        for one in reported {
            if let index = merged.firstIndex(where: {
                $0.finding.code == one.code && $0.finding.line == one.line
            }) {
                merged[index].partitions += one.partitions
            } else {
                merged.append((one, one.partitions))
            }
        }
        return merged.map { first, partitions in
            var finding = first
            if !partitions.isEmpty { finding.text += ": " + Diagnosis.list(partitions, isVisible) }
            return finding
        }
    }

    /// Whether it explains why its nodes are offline or out of touch.
    var explainsAbsence: Bool { subject == .quorum || code == .certificateExpired || code == .laneStalled }
}
