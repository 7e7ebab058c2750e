internal import KafkaProtocol
internal import RaftConsensus

/// Why an append to the metadata log failed. The log is unchanged, except perhaps after `unavailable`.
enum QuorumRefusal: Error, CustomStringConvertible {
    case raft(RaftRefusal)
    case tooLarge(byteCount: Int, limit: Int)
    /// The log cannot be written; whether the records are in it is not known.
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
    /// What an append that was not taken means.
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
