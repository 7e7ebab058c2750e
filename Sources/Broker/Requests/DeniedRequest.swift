internal import KafkaProtocol

/// Answers requests about the cluster from callers without the permission. As in Kafka,
/// CLUSTER_AUTHORIZATION_FAILED stands for everything that the request asked for.
enum DeniedRequest {
    static func answer(_ request: some RequestMessage, _ context: RequestContext) {
        guard let response = request.errorResponse(.clusterAuthorizationFailed) else {
            // Clients could misread any other answer.
            return context.connection.close(because: "\(context.caller.principal) is not authorized")
        }
        context.respond(response)
    }
}
