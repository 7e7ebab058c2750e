internal import KafkaProtocol
internal import RaftConsensus

/// Why an append to the metadata log failed. After `unavailable` the records may or may not be in the log.
/// After the other errors the log is unchanged.
enum QuorumRefusal: Error, CustomStringConvertible {
    case raft(RaftRefusal)
    case tooLarge(byteCount: Int, limit: Int)
    /// The log cannot be written. It is unknown whether the records were appended.
    case unavailable(String)

    var description: String {
        switch self {
        case .raft(let refusal): "\(refusal)"
        case .tooLarge(let byteCount, let limit): "\(byteCount) bytes are more than the \(limit) of a batch"
        case .unavailable(let reason): reason
        }
    }
}

extension CommandRefusal {
    /// Maps a failed append to the error for the client.
    init(_ error: QuorumRefusal) {
        switch error {
        case .tooLarge: self.init(.policyViolation, "the change is too large: \(error); split it")
        case .raft(.tooManyUncommitted):
            self.init(.throttlingQuotaExceeded, "\(error); try again later")
        case .raft: self.init(.notController, "\(error)")
        case .unavailable: self.init(.kafkaStorageError, "the change cannot be written: \(error)")
        }
    }
}
