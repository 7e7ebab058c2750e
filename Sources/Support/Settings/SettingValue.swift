internal import Base

/// A Swift type that a setting's value may have. Values are written as in Kafka's property files.
public protocol SettingValue: Sendable, Equatable {
    static var settingType: SettingType { get }
    /// The expected format as a phrase for messages, such as "true or false".
    static func form(in unit: SettingUnit) -> String
    /// The value of a setting that is not set and has no default; nil if the type requires a value.
    static var absent: Self? { get }
    /// Parses a value, ignoring surrounding white space. Returns nil if the text is not valid for this type.
    init?(settingText: String)
    /// The value as it is stored and shown; nil for `absent`.
    var settingText: String? { get }
    /// What is wrong with an invalid text, for types whose `form` does not make that obvious.
    static func mistake(in text: String) -> String?
}

extension SettingValue {
    public static var absent: Self? { nil }
    public static func mistake(in text: String) -> String? { nil }
}

extension Bool: SettingValue {
    public static var settingType: SettingType { .boolean }
    public static func form(in unit: SettingUnit) -> String { "true or false" }
    public var settingText: String? { description }

    public init?(settingText: String) {
        switch trimmed(settingText).lowercased() {
        case "true": self = true
        case "false": self = false
        default: return nil
        }
    }
}

/// Kafka's type int, limited to 32 bits although Swift's `Int` is wider.
extension Int: SettingValue {
    public static var settingType: SettingType { .int }
    public static func form(in unit: SettingUnit) -> String { wholeNumber(in: unit) }
    public var settingText: String? { description }

    public init?(settingText: String) {
        guard let value = Int32(trimmed(settingText)) else { return nil }
        self = Int(value)
    }
}

extension Int16: SettingValue {
    public static var settingType: SettingType { .short }
    public static func form(in unit: SettingUnit) -> String { wholeNumber(in: unit) }
    public var settingText: String? { description }

    public init?(settingText: String) { self.init(trimmed(settingText)) }
}

/// Kafka's long.
extension Int64: SettingValue {
    public static var settingType: SettingType { .long }
    public static func form(in unit: SettingUnit) -> String { wholeNumber(in: unit) }
    public var settingText: String? { description }

    public init?(settingText: String) { self.init(trimmed(settingText)) }
}

extension Double: SettingValue {
    public static var settingType: SettingType { .double }
    public static func form(in unit: SettingUnit) -> String { "a number" + of(unit) }
    public var settingText: String? { description }

    public init?(settingText: String) {
        guard let value = Double(trimmed(settingText)), value.isFinite else { return nil }
        self = value
    }
}

extension String: SettingValue {
    public static var settingType: SettingType { .string }
    public static func form(in unit: SettingUnit) -> String { "text" }
    public var settingText: String? { self }

    public init?(settingText: String) { self = trimmed(settingText) }
}

/// The value of an optional setting. An empty string or list counts as not set.
extension Optional: SettingValue where Wrapped: SettingValue {
    public static var settingType: SettingType { Wrapped.settingType }
    public static func form(in unit: SettingUnit) -> String { Wrapped.form(in: unit) }
    public static var absent: Wrapped?? { .some(nil) }
    public var settingText: String? { flatMap(\.settingText) }

    public init?(settingText: String) {
        if trimmed(settingText).isEmpty && (Wrapped.settingType == .string || Wrapped.settingType == .list) {
            self = .none
            return
        }
        guard let value = Wrapped(settingText: settingText) else { return nil }
        self = .some(value)
    }
}

/// An enum whose raw values are the allowed values of a setting.
public protocol SettingChoice: SettingValue, RawRepresentable<String>, CaseIterable {}

extension SettingChoice {
    public static var settingType: SettingType { .string }
    public static func form(in unit: SettingUnit) -> String {
        let words = allCases.map(\.rawValue)
        return words.count > 1
            ? words.dropLast().joined(separator: ", ") + " or " + words[words.count - 1]
            : words.joined()
    }
    public var settingText: String? { rawValue }

    public init?(settingText: String) { self.init(rawValue: trimmed(settingText)) }
}

/// An element of a setting that is a comma-separated list.
public protocol SettingListElement: SettingValue {
    /// The expected format of the elements as a plural phrase, such as "addresses of the form HOST:PORT".
    static var listForm: String { get }
}

extension String: SettingListElement {
    public static var listForm: String { "words" }
}

extension SettingListElement where Self: SettingChoice {
    public static var listForm: String { "words out of " + allCases.map(\.rawValue).joined(separator: ", ") }
}

extension Array: SettingValue where Element: SettingListElement {
    public static var settingType: SettingType { .list }
    public static func form(in unit: SettingUnit) -> String {
        "\(Element.listForm), with commas between them"
    }
    public var settingText: String? { map { $0.settingText ?? "" }.joined(separator: ",") }

    public init?(settingText: String) {
        self = []
        for part in listParts(settingText) {
            guard let element = Element(settingText: part) else { return nil }
            append(element)
        }
    }
}

/// Splits a comma-separated list and trims each element. Empty text is an empty list.
func listParts(_ text: String) -> [String] {
    let content = trimmed(text)
    if content.isEmpty { return [] }
    return content.split(separator: ",", omittingEmptySubsequences: false).map { trimmed(String($0)) }
}

/// Returns `text` without leading and trailing white space.
func trimmed(_ text: String) -> String {
    guard let first = text.first, let last = text.last, isSpace(first) || isSpace(last) else { return text }
    return String(trimmingEnds(of: text, where: isSpace))
}

private func isSpace(_ character: Character) -> Bool {
    switch character {
    case " ", "\t", "\n", "\r", "\r\n", "\u{C}": true
    default: false
    }
}

private func wholeNumber(in unit: SettingUnit) -> String { "a whole number" + of(unit) }
private func of(_ unit: SettingUnit) -> String { unit.words.isEmpty ? "" : " of \(unit.words)" }
