/// Settings for authorization and the audit log.
extension BrokerSettings {
    public static let authorizer = BrokerSetting<AuthorizerChoice>(
        "authorizer.class.name", default: .off,
        meaning: "the authorizer that checks requests against access control lists; if empty,"
            + " every client may do everything")
    public static let superUsers = BrokerSetting<String>(
        "super.users", default: "",
        meaning: "principals that may do everything, separated by semicolons, such as"
            + " `User:admin;User:broker`; must include the principal of the brokers. Without an"
            + " authorizer, they may [read the metadata log](security.md#access-to-the-metadata-log)")
    public static let allowsEveryoneWithoutEntries = BrokerSetting<LenientFlag>(
        "allow.everyone.if.no.acl.found", default: LenientFlag(false),
        meaning: "whether a resource without any access control entry is open to all clients")

    public static let auditTopic = BrokerSetting<String?>(
        "dmq.audit.topic", default: nil,
        meaning: "the topic to which brokers also write the audit log, with their inter-broker"
            + " login; created if it is missing")

    static let access = SettingFamily(
        title: "Authorization",
        introduction: "Set these on every node. See [Authorization](authorization.md).",
        settings: [
            authorizer.descriptor, superUsers.descriptor, allowsEveryoneWithoutEntries.descriptor,
            auditTopic.descriptor,
        ])
}

/// The authorizer that checks the permissions of clients (`authorizer.class.name`).
public enum AuthorizerChoice: String, SettingChoice {
    case off = ""
    /// Checks the access control entries that are stored in the metadata log.
    case standard = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

    public static func form(in unit: SettingUnit) -> String { standard.rawValue + ", or empty" }
}

/// A boolean for which any text other than `true` means false, as Kafka parses its authorizer's settings.
public struct LenientFlag: SettingValue {
    public let isSet: Bool

    public init(_ isSet: Bool) { self.isSet = isSet }

    public static var settingType: SettingType { .boolean }
    public static func form(in unit: SettingUnit) -> String { Bool.form(in: unit) }
    public var settingText: String? { isSet.description }

    public init(settingText: String) { isSet = trimmed(settingText).lowercased() == "true" }
}

extension SettingValues {
    /// The principals in `super.users`.
    public var superUserNames: [String] { Self.superUserNames(in: self[BrokerSettings.superUsers]) }

    /// Splits a value of `super.users`. The separator is a semicolon, because principals may contain commas.
    public static func superUserNames(in text: String) -> [String] {
        text.split(separator: ";").map { trimmed(String($0)) }.filter { !$0.isEmpty }
    }
}
