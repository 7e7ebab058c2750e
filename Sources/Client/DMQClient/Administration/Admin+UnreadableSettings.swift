internal import KafkaProtocol

// For `dmq cluster health`.
extension Admin {
    /// A line for each stored setting whose value a broker cannot read; nil if the broker does not tell.
    package func unreadableSettings() async throws(ClientError) -> String? {
        var request = DescribeConfigsRequest(resources: [])
        request.unknownTaggedFields = [UnreadableSettingsQuestionField.make()]
        return try await ask(request, to: .any) { response, _ in
            UnreadableSettingsField.text(in: response.unknownTaggedFields)
        }
    }
}
