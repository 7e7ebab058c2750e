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
}

extension FetchedRecords {
    /// The batches as the broker has sent them, with markers. The last one may be incomplete.
    package var storedBytes: BufferSlice { bytes }
}
