internal import Base

/// The value of `dmq.topic.rules`: entries such as `orders.*:replicas=3..5`. For each property of a topic,
/// the entry with the longest pattern that matches its name applies.
public struct TopicRules: SettingValue {
    /// What a rule can limit.
    public enum Property: String, CaseIterable, Sendable {
        case replicas, partitions
        case retentionMilliseconds = "retention.ms"
        case retentionBytes = "retention.bytes"
        case minimumInSyncReplicas = "min.insync.replicas"

        fileprivate var unit: SettingUnit {
            self == .retentionMilliseconds ? .milliseconds : self == .retentionBytes ? .bytes : .none
        }

        /// A value for messages.
        public func text(_ value: Int64) -> String {
            value == .max ? "unlimited" : unit.readable(value) ?? "\(value)"
        }
    }

    /// One entry.
    public struct Rule: Hashable, Sendable {
        /// As it was written.
        public let text: String
        public let property: Property
        /// `Int64.max` stands for no limit, in a bound and in a topic's value.
        public let range: ClosedRange<Int64>
        fileprivate let prefix: String
        fileprivate let isExact: Bool

        fileprivate func matches(_ topic: String) -> Bool {
            isExact ? topic.utf8.elementsEqual(prefix.utf8) : topic.utf8.starts(with: prefix.utf8)
        }
    }

    /// The controller compares each topic of a request with all entries.
    static let maximumEntryCount = 200

    private struct Mistake: Error { let text: String }

    /// The longest pattern first, and a name before the prefix of the same length.
    private var rules: [Rule] = []
    public private(set) var settingText: String? = ""

    /// Creates a table without entries.
    public init() {}

    public var isEmpty: Bool { rules.isEmpty }

    /// The rules that apply to a topic, at most one for each property.
    public func rules(for topic: String) -> [Rule] {
        var found: [Rule] = []
        for rule in rules where rule.matches(topic) {
            if !found.contains(where: { $0.property == rule.property }) { found.append(rule) }
        }
        return found
    }

    // MARK: Text

    public static var settingType: SettingType { .list }

    public static func form(in unit: SettingUnit) -> String {
        "entries of the form PREFIX*:PROPERTY=LEAST..MOST, with commas between them"
    }

    public init?(settingText: String) { try? self.init(entries: listParts(settingText)) }

    public static func mistake(in text: String) -> String? {
        do {
            _ = try Self(entries: listParts(text))
            return nil
        } catch {
            return error.text
        }
    }

    private init(entries: [String]) throws(Mistake) {
        guard entries.count <= Self.maximumEntryCount else {
            throw Mistake(text: "at most \(Self.maximumEntryCount) are allowed")
        }
        for entry in entries {
            let rule = try Self.rule(entry)
            let twin = rules.first {
                $0.property == rule.property && $0.isExact == rule.isExact && $0.prefix == rule.prefix
            }
            if let twin { throw Mistake(text: "\(twin.text) and \(rule.text) limit the same; keep one") }
            rules.append(rule)
        }
        rules.sort { ($0.prefix.count, $0.isExact ? 1 : 0) > ($1.prefix.count, $1.isExact ? 1 : 0) }
        settingText = entries.joined(separator: ",")
    }

    private static func rule(_ entry: String) throws(Mistake) -> Rule {
        if entry.isEmpty { throw Mistake(text: "one entry is empty") }
        let parts = entry.split(omittingEmptySubsequences: false) { $0 == ":" || $0 == "=" }.map {
            trimmed(String($0))
        }
        guard parts.count == 3, !parts[0].isEmpty, entry.first(where: { $0 == ":" || $0 == "=" }) == ":"
        else { throw Mistake(text: "\(quotedText(entry)) is not like orders.*:replicas=3..5") }
        let isExact = parts[0].last != "*"
        let prefix = isExact ? parts[0] : String(parts[0].dropLast())
        guard prefix.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }) else {
            throw Mistake(text: "\(quotedText(parts[0])) is neither a topic's name, nor a prefix before a *")
        }
        guard let property = Property(rawValue: parts[1]) else {
            let names = Property.allCases.map(\.rawValue).joined(separator: ", ")
            throw Mistake(text: "\(quotedText(parts[1])) is none of \(names)")
        }
        return Rule(
            text: entry, property: property, range: try range(parts[2], of: property), prefix: prefix,
            isExact: isExact)
    }

    /// Reads `3..5`, `3..`, `..5`, `..` or `3`.
    private static func range(_ text: String, of property: Property) throws(Mistake) -> ClosedRange<Int64> {
        let characters = Array(text)
        let dots = characters.indices.dropLast().first { characters[$0] == "." && characters[$0 + 1] == "." }
        guard let dots else {
            let only = try bound(text, of: property)
            return only...only
        }
        let (first, last) = (trimmed(String(characters[..<dots])), trimmed(String(characters[(dots + 2)...])))
        if last.first == "." { throw Mistake(text: "\(quotedText(text)) has more than two dots") }
        let least = first.isEmpty ? 0 : try bound(first, of: property)
        let most = last.isEmpty ? .max : try bound(last, of: property)
        if least > most { throw Mistake(text: "\(quotedText(text)) begins above its end") }
        return least...most
    }

    private static func bound(_ text: String, of property: Property) throws(Mistake) -> Int64 {
        let number: Int64
        do { number = try property.unit.read(text) } catch {
            throw Mistake(text: "\(quotedText(text)) is no value of \(property.rawValue): \(error)")
        }
        // As in the topic's own settings.
        if number == -1, property.unit != .none { return .max }
        if number < 0 { throw Mistake(text: "\(property.rawValue) cannot be \(text)") }
        return number
    }
}
