package import KafkaProtocol
package import SystemIO

// For `dmq mirror`.
extension Admin {
    /// Has a broker carry out an operation on a mirror.
    /// - Returns: the status afterwards; none if the mirror does not exist then.
    package func manageMirror(_ request: ManageMirrorRequest) async throws(ClientError)
        -> [ManageMirrorResponse.Status]
    {
        try await ask(
            request, to: .any,
            refusal: { response, broker in
                Self.failure(.manageMirror, broker, "the cluster", response.errorCode, response.errorMessage)
            }, { response, _ in response.mirrors })
    }

    /// The ID of a cluster whose mirror copies a topic of this one; nil if no running broker knows of any.
    package func cluster(copying topic: String) async throws(ClientError) -> String? {
        var request = DescribeConfigsRequest(topics: [topic])
        request.unknownTaggedFields = [CopyingClusterQuestionField.make()]
        for broker in try await describeCluster().brokers where !broker.isFenced {
            let found: String? = try await ask(request, to: .node(broker.id)) { response, _ in
                CopyingClusterField.text(in: response.results.first?.unknownTaggedFields ?? [])
            }
            if let found { return found }
        }
        return nil
    }
}

extension FetchedRecords {
    /// The batches as the broker has sent them, with markers. The last one may be incomplete.
    package var storedBytes: BufferSlice { bytes }
}
