internal import Base
internal import TextFormats

/// Reads a broker's file as Kafka does: if a key is repeated, the last line applies, and unknown keys are
/// skipped with a warning.
///
/// Invisible characters, such as a non-breaking space after a number, are removed if they make a value
/// invalid.
struct SettingsFileReader {
    private(set) var result = CheckedSettings()
    private(set) var errors: [SettingError] = []
    private var unknownCount = 0
    /// The secret setting after which only unknown keys have come. They may be the rest of its value.
    private var lastSecret: String?
    private let properties: [(name: String, property: JavaProperty)]

    /// Limits errors and warnings about unknown keys: an unrelated file would cause one per line, each with a
    /// search for the most similar known key. Settings after further unknown keys still apply.
    private static let maximumMessageCount = 50

    /// - Parameter bytes: the content of a `server.properties`.
    init(_ bytes: [UInt8]) throws(JavaPropertiesError) {
        properties = try JavaProperties(parsing: bytes, allowsRepetition: true).entries.map {
            (Self.name($0.key), $0)
        }
        var last: [String: JavaProperty] = [:]
        for (name, property) in properties { last[name] = property }
        for (name, property) in properties where errors.count < Self.maximumMessageCount {
            let descriptor = SettingTable.descriptor(name, .broker)
            let isKnown = descriptor != nil || UnservedKey.matching(name, .broker) != nil
            if isKnown { lastSecret = descriptor?.isSensitive == true ? name : nil }
            guard let counting = last[name], counting.line != property.line else {
                readProperty(name, property)
                continue
            }
            if isKnown, counting.value != property.value {
                warn(.repeated, name, property, "is set again in line \(counting.line), which counts")
            }
        }
    }

    private mutating func warn(
        _ kind: SettingWarning.Kind, _ name: String, _ property: JavaProperty, _ reason: String
    ) {
        result.warnings.append(SettingWarning(kind, name: name, line: property.line, reason: reason))
    }

    private mutating func readProperty(_ name: String, _ property: JavaProperty) {
        // The line is a comment that begins with an invisible character.
        if name.hasPrefix("#") || name.hasPrefix("!") { return }
        if name == BrokerSettings.brokerID.name, trimmed(property.value) == "-1" {
            return warn(.ignored, name, property, "a node does not get a number by itself; set node.id")
        }
        do throws(SettingError) {
            switch try SettingTable.meaning(of: name, value: property.value, .broker, inFile: true) {
            case .ignored(let reason): warn(.ignored, name, property, reason)
            case .substituted(let text, let reason):
                result.values[name] = text
                warn(.substituted, name, property, reason)
            case .setting(let descriptor):
                if let reason = IdleSettings.reason(descriptor) { warn(.ignored, name, property, reason) }
                result.values[name] = try value(of: descriptor, property)
            }
        } catch {
            switch error {
            case .unknown, .misplaced:
                unknownCount += 1
                if unknownCount <= Self.maximumMessageCount {
                    warn(.unknown, name, property, reason(of: error, property))
                }
            case .invalid where name == BrokerSettings.authorizer.name && allowsEveryone:
                result.values[name] = AuthorizerChoice.standard.rawValue
                warn(
                    .ignored, name, property,
                    "dmq has only \(AuthorizerChoice.standard.rawValue), which takes its place: access "
                        + "control lists are enforced")
            default: errors.append(.inFile(line: property.line, error))
            }
        }
    }

    /// Why an unknown key is left out. A line without a value may be a password that looks like a name.
    private func reason(of error: SettingError, _ property: JavaProperty) -> String {
        guard case .unknown(let name, _) = error, let lastSecret,
            SettingTable.nearest(to: name, .broker) == nil,
            property.value.isEmpty || !SettingTable.mayShow(name, .broker)
        else { return error.description }
        return "\(SettingError.hiddenKey) is not a setting of a broker; if the line belongs to \(lastSecret),"
            + " end the lines before it with a backslash"
    }

    /// Whether an unsupported authorizer can be replaced: the file would let every client do everything even
    /// with that authorizer, as long as there are no access control lists.
    private var allowsEveryone: Bool {
        func value(_ name: String) -> String { properties.last { $0.name == name }?.property.value ?? "" }
        return LenientFlag(settingText: value(BrokerSettings.allowsEveryoneWithoutEntries.name)).isSet
            || SettingValues.superUserNames(in: value(BrokerSettings.superUsers.name))
                .contains("User:ANONYMOUS")
    }

    /// Returns the value as Kafka reads it or, if that is invalid, as an editor shows it.
    private mutating func value(
        of descriptor: SettingDescriptor, _ property: JavaProperty
    ) throws(SettingError) -> String {
        let value = property.value
        try checkProvider(descriptor, value)
        // Clients send passwords as UTF-8.
        if descriptor.isSensitive {
            try descriptor.check(value)
            return Self.asUTF8(value)
        }
        let visible = Self.visible(value)
        do throws(SettingError) {
            try descriptor.check(value)
        } catch {
            if visible == value { throw error }
            // Check the visible text, so that an error quotes what the user sees in an editor.
            try descriptor.check(visible)
            return visible
        }
        if descriptor.type == .string || descriptor.type == .list {
            if visible != trimmed(value) {
                warn(
                    .misleading, descriptor.name, property,
                    "is \(quotedText(SecretText.shown(trimmed(value)))), since files are ISO 8859-1; write "
                        + "other characters as \\uXXXX"
                )
            } else if trimmed(value).hasPrefix("\"") {
                warn(.misleading, descriptor.name, property, "has quotes, which are a part of the value")
            }
        }
        return value
    }

    /// Rejects a value that Kafka would expand with a configured provider, such as `${env:DATA}`.
    private func checkProvider(_ descriptor: SettingDescriptor, _ value: String) throws(SettingError) {
        guard value.contains("${"), let list = properties.last(where: { $0.name == "config.providers" })
        else { return }
        for provider in listParts(list.property.value) where value.contains("${\(provider):") {
            throw .invalid(
                name: descriptor.name, value: descriptor.isSensitive ? "..." : value,
                expected: "a value, since dmq does not ask config.providers; write it out")
        }
    }

    /// Removes invisible characters from a key if the result is a known key or a comment.
    private static func name(_ key: String) -> String {
        let visible = visible(key)
        if visible == key || visible.isEmpty { return key }
        let isKnown =
            visible.hasPrefix("#") || visible.hasPrefix("!")
            || SettingTable.descriptor(visible, .broker) != nil
            || UnservedKey.matching(visible, .broker) != nil
        return isKnown ? visible : key
    }

    /// Text as an editor shows it: read as UTF-8 where it can be, without spaces and invisible characters
    /// around it.
    private static func visible(_ text: String) -> String { withoutHiddenEnds(asUTF8(text)) }

    /// Decodes `text` again as UTF-8 if its bytes are valid UTF-8. Java's properties format reads each byte
    /// as one character (ISO 8859-1), but editors usually write UTF-8.
    private static func asUTF8(_ text: String) -> String {
        guard text.utf8.count != text.unicodeScalars.count,
            text.unicodeScalars.allSatisfy({ $0.value < 0x100 })
        else { return text }
        let bytes = text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) }
        return String(validating: bytes, as: UTF8.self) ?? text
    }
}
