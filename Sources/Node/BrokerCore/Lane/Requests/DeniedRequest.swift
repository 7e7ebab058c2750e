package import KafkaProtocol
package import Security

/// Answers requests about the cluster from callers without the permission. As in Kafka,
/// CLUSTER_AUTHORIZATION_FAILED stands for everything that the request asked for.
package enum DeniedRequest {
    package static func answer(
        _ request: some RequestMessage, _ operation: AccessOperation, _ context: RequestContext
    ) {
        answer(
            request, .clusterAuthorizationFailed, context.denial(of: operation, on: "the cluster"), context)
    }

    /// Refuses a whole request, with the message if its response has room for one.
    package static func answer(
        _ request: some RequestMessage, _ code: ErrorCode, _ message: String, _ context: RequestContext
    ) {
        guard let response = request.errorResponse(code) else {
            // Clients could misread any other answer.
            return context.connection.close(because: message)
        }
        guard var explained = response as? any ExplainedResponse else { return context.respond(response) }
        explained.errorMessage = message
        context.respond(explained)
    }
}

/// A response with one error message for the whole request.
private protocol ExplainedResponse: ResponseMessage {
    var errorMessage: String? { get set }
}

extension AddRaftVoterResponse: ExplainedResponse {}
extension AlterPartitionReassignmentsResponse: ExplainedResponse {}
extension BalanceResponse: ExplainedResponse {}
extension CoordinateResponse: ExplainedResponse {}
extension DescribeACLsResponse: ExplainedResponse {}
extension DescribeClientQuotasResponse: ExplainedResponse {}
extension DescribeClientsResponse: ExplainedResponse {}
extension DescribeClusterResponse: ExplainedResponse {}
extension DescribeQuorumResponse: ExplainedResponse {}
extension DescribeUserScramCredentialsResponse: ExplainedResponse {}
extension ListPartitionReassignmentsResponse: ExplainedResponse {}
extension ManageMirrorResponse: ExplainedResponse {}
extension RemoveRaftVoterResponse: ExplainedResponse {}
extension SchemaRegistryResponse: ExplainedResponse {}
extension ScrubResponse: ExplainedResponse {}
extension SetAsideResponse: ExplainedResponse {}
extension ShareGroupHeartbeatResponse: ExplainedResponse {}
extension UnregisterBrokerResponse: ExplainedResponse {}
extension UpdateFeaturesResponse: ExplainedResponse {}
