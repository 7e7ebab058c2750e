/// The stored settings that have no effect, for the report on a cluster's health. Each text has a line for
/// each setting, and is nil if the broker does not tell.
public struct SettingProblems: Sendable {
    public let unreadable: String?
    public let unknownLeaderRacks: String?
    public let unusedLeaderRacks: String?

    /// Any broker can answer it.
    public static var request: DescribeConfigsRequest {
        var request = DescribeConfigsRequest(resources: [])
        request.unknownTaggedFields = [UnreadableSettingsQuestionField.make()]
        return request
    }

    public init(_ response: DescribeConfigsResponse) {
        unreadable = UnreadableSettingsField.text(in: response.unknownTaggedFields)
        unknownLeaderRacks = UnknownLeaderRacksField.text(in: response.unknownTaggedFields)
        unusedLeaderRacks = UnusedLeaderRacksField.text(in: response.unknownTaggedFields)
    }
}
