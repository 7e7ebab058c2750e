extension MetadataResponse.MetadataResponsePartition {
    /// The replicas that lack committed records. Empty unless the request had `IncompleteQuestionField`.
    public var incompleteReplicas: [Int32] {
        IncompleteReplicasField.numbers(in: unknownTaggedFields)?.compactMap { Int32(exactly: $0) } ?? []
    }
}
