internal import TextFormats

/// Keeps secrets out of messages about settings, and out of settings that reports show.
extension SettingTable {
    /// The names of the secret settings. They lack the prefix `dmq.`, which variables may leave out.
    private static let secretNames =
        brokerSettings.filter(\.isSensitive).map { String($0.name.trimmingPrefix("dmq.")) }
        + [ListenerSetting.loginConfiguration]

    /// A key or a variable's name for messages, without a value that follows it by mistake.
    public static func withoutValue(_ name: String) -> String {
        SecretText.withoutValue(name, secrets: secretNames)
    }

    /// Whether messages may repeat a key that is no setting.
    public static func mayShow(_ name: String, _ scope: SettingScope) -> Bool {
        // Topics have no secret settings, so a single word is no part of one.
        if scope == .topic, name.allSatisfy(\.isLowercase) { return true }
        return SecretText.isName(name, nearest: nearest(to: name, scope), secrets: secretNames)
    }

    /// Throws if a broker setting that is not secret has a secret as its value, which logs and
    /// DescribeConfigs would then show.
    static func refuseSecret(in value: String, of descriptor: SettingDescriptor) throws(SettingError) {
        if descriptor.isSensitive || descriptor.scope != .broker { return }
        if let other = SecretText.assignedSecret(in: value, secrets: secretNames) {
            throw .conflict(
                "the value of \(descriptor.name) goes on with \(other); separate the two settings, or remove"
                    + " the backslash at the end of the line")
        }
        // A URL may be signed, and invalid values get an error of their own.
        if !descriptor.name.hasSuffix(".url"), SecretText.isCredential(value),
            (try? descriptor.check(value)) != nil
        {
            let remedy =
                value.hasPrefix("http")
                ? "give a URL without a user and a query, and the credential in a secret setting"
                : "give the path of a file instead of its content, or use a secret setting"
            throw .conflict(
                "\(descriptor.name) is not a secret setting, but its value is a key or a credential; "
                    + remedy)
        }
    }
}
