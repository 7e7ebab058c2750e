internal import Base
internal import TextFormats

/// Reads a broker's file as Kafka does: the last of several lines for one key counts, and keys that are not
/// known are left out with a warning.
///
/// Characters that an editor does not show (a non-breaking space behind a number) are removed where the value
/// is not valid with them.
struct SettingsFileReader {
    private(set) var result = CheckedSettings()
    private(set) var errors: [SettingError] = []
    private let properties: [(name: String, property: JavaProperty)]

    /// A file that is none of ours has a message a line, and each takes a search for the nearest known key.
    private static let maximumMessageCount = 50

    /// - Parameter bytes: the content of a `server.properties`.
    init(_ bytes: [UInt8]) throws(JavaPropertiesError) {
        properties = try JavaProperties(parsing: bytes, allowsRepetition: true).entries.map {
            (Self.name($0.key), $0)
        }
        var last: [String: JavaProperty] = [:]
        for (name, property) in properties { last[name] = property }
        for (name, property) in properties where errors.count + unknownCount < Self.maximumMessageCount {
            guard let counting = last[name], counting.line != property.line else {
                take(name, property)
                continue
            }
            if counting.value != property.value {
                warn(.repeated, name, property, "is set again in line \(counting.line), which counts")
            }
        }
    }

    private var unknownCount: Int { result.warnings.count { $0.kind == .unknown } }

    private mutating func warn(
        _ kind: SettingWarning.Kind, _ name: String, _ property: JavaProperty, _ reason: String
    ) {
        result.warnings.append(SettingWarning(kind, name: name, line: property.line, reason: reason))
    }

    private mutating func take(_ name: String, _ property: JavaProperty) {
        // A comment behind a character that cannot be seen.
        if name.hasPrefix("#") || name.hasPrefix("!") { return }
        if name == BrokerSettings.brokerID.name, trimmed(property.value) == "-1" {
            return warn(.ignored, name, property, "a node does not get a number by itself; set node.id")
        }
        do throws(SettingError) {
            switch try SettingTable.meaning(of: name, value: property.value, .broker, inFile: true) {
            case .ignored(let reason): warn(.ignored, name, property, reason)
            case .setting(let descriptor):
                if IdleSettings.contains(descriptor) { warn(.ignored, name, property, IdleSettings.reason) }
                result.values[name] = try value(of: descriptor, property)
            }
        } catch {
            switch error {
            case .unknown, .misplaced: warn(.unknown, name, property, error.description)
            case .invalid where name == BrokerSettings.authorizer.name && allowsEveryone:
                warn(
                    .ignored, name, property,
                    "dmq has only \(AuthorizerChoice.standard.rawValue), so access control lists are not "
                        + "enforced")
            default: errors.append(.inFile(line: property.line, error))
            }
        }
    }

    /// Whether an authorizer that dmq does not have may be left out: with it, too, every client could do
    /// everything as long as there are no access control lists.
    private var allowsEveryone: Bool {
        func value(_ name: String) -> String { properties.last { $0.name == name }?.property.value ?? "" }
        return LenientFlag(settingText: value(BrokerSettings.allowsEveryoneWithoutEntries.name)).isSet
            || SettingValues.superUserNames(in: value(BrokerSettings.superUsers.name))
                .contains("User:ANONYMOUS")
    }

    /// The value as Kafka reads it, or what an editor shows where only that is valid.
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
            // The message then has the text that an editor shows.
            try descriptor.check(visible)
            return visible
        }
        if descriptor.type == .string || descriptor.type == .list {
            if visible != trimmed(value) {
                warn(
                    .misleading, descriptor.name, property,
                    "is \(quotedText(trimmed(value))), since files are ISO 8859-1; write other characters "
                        + "as \\uXXXX"
                )
            } else if trimmed(value).hasPrefix("\"") {
                warn(.misleading, descriptor.name, property, "has quotes, which are a part of the value")
            }
        }
        return value
    }

    /// Refuses a value that Kafka would take from elsewhere: `${env:DATA}` with a provider of that name.
    private func checkProvider(_ descriptor: SettingDescriptor, _ value: String) throws(SettingError) {
        guard value.contains("${"), let list = properties.last(where: { $0.name == "config.providers" })
        else { return }
        for provider in listParts(list.property.value) where value.contains("${\(provider):") {
            throw .invalid(
                name: descriptor.name, value: descriptor.isSensitive ? "..." : value,
                expected: "a value, since dmq does not ask config.providers; write it out")
        }
    }

    /// A key without characters that an editor does not show, if it is a known one then.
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

    /// Java reads each byte as a character: text whose bytes are UTF-8 was meant as that.
    private static func asUTF8(_ text: String) -> String {
        guard text.utf8.count != text.unicodeScalars.count,
            text.unicodeScalars.allSatisfy({ $0.value < 0x100 })
        else { return text }
        let bytes = text.unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) }
        return String(validating: bytes, as: UTF8.self) ?? text
    }
}
