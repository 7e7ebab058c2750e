/// When an offset was committed. dmq's coordinators add `CommitTimeField` to the partitions of an OffsetFetch
/// response if the group in the request has `CommitTimeQuestionField`.
public enum CommitTime {
    /// For a group in a request.
    public static let question = CommitTimeQuestionField.make()

    /// Whether the group in a request has the field.
    public static func isAsked(_ fields: [UnknownTaggedField]) -> Bool {
        CommitTimeQuestionField.isPresent(in: fields)
    }

    /// For a partition in a response.
    public static func field(_ milliseconds: Int64) -> UnknownTaggedField {
        CommitTimeField.make(milliseconds)
    }

    /// Nil if the response has no such field, as with other brokers than dmq's.
    public static func read(_ fields: [UnknownTaggedField]) -> Int64? { CommitTimeField.read(fields) }
}
