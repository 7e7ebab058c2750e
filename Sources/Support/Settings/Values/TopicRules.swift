internal import Base

/// The value of `dmq.topic.rules`: entries such as `orders.*:replicas=3..5`. For each property of a topic,
/// the entry with the longest pattern that matches its name applies.
public struct TopicRules: SettingValue {
    /// What a rule can limit.
    public enum Property: Hashable, Sendable {
        case replicas, partitions
        /// Any setting of a topic, by its name.
        case setting(String)

        fileprivate init?(name: String) {
            if let shape = [Self.replicas, .partitions].first(where: { $0.name == name }) {
                self = shape
            } else if SettingTable.descriptor(name, .topic) != nil {
                self = .setting(name)
            } else {
                return nil
            }
        }

        public var name: String {
            switch self {
            case .replicas: "replicas"
            case .partitions: "partitions"
            case .setting(let name): name
            }
        }

        fileprivate var descriptor: SettingDescriptor? { SettingTable.descriptor(name, .topic) }
        fileprivate var type: SettingType { descriptor?.type ?? .int }
        fileprivate var unit: SettingUnit { descriptor?.unit ?? .none }

        /// A fraction is compared as a number of these parts.
        private static let partsOfOne: Double = 1_000_000

        /// Converts a valid text of the setting.
        public func value(_ text: String) -> Value {
            switch type {
            case .int, .long, .short:
                let number: Int64 = Int64(text) ?? 0
                return .number(number < 0 && unit != .none ? .max : number)
            case .double:
                return .number(Int64(exactly: ((Double(text) ?? 0) * Self.partsOfOne).rounded()) ?? .max)
            case .boolean: return .word(text.lowercased())
            case .list: return .word(listParts(text).sorted().joined(separator: "+"))
            case .string, .password: return .word(text)
            }
        }

        /// A value for messages.
        public func text(_ value: Value) -> String {
            switch value {
            case .word(let word): word.isEmpty ? "empty" : word
            case .number(.max): "unlimited"
            case .number(let number) where type == .double: "\(Double(number) / Self.partsOfOne)"
            case .number(let number): unit.readable(number) ?? "\(number)"
            }
        }
    }

    /// The value that a topic has for a property.
    public enum Value: Hashable, Sendable {
        /// `Int64.max` stands for no limit.
        case number(Int64)
        case word(String)
    }

    /// One entry.
    public struct Rule: Hashable, Sendable {
        /// As it was written.
        public let text: String
        public let property: Property
        /// The allowed numbers. `Int64.max` stands for no limit.
        public let range: ClosedRange<Int64>
        /// The allowed values of a setting that is no number; nil allows all.
        fileprivate let words: Set<Value>?
        fileprivate let prefix: String
        fileprivate let isExact: Bool

        /// Whether a topic may have a value.
        /// - Parameter former: its value before a change, which it may keep, or move towards the range.
        public func allows(_ value: Value, after former: Value? = nil) -> Bool {
            guard case .number(let number) = value else {
                return value == former || words?.contains(value) != false
            }
            guard case .number(let start)? = former else { return range.contains(number) }
            return (min(start, range.lowerBound)...max(start, range.upperBound)).contains(number)
        }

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

    /// The properties that any entry limits.
    public var properties: [Property] { rules.map(\.property) }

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
        "entries of the form PREFIX*:PROPERTY=LEAST..MOST or PREFIX*:SETTING=VALUE, with commas between them"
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
        guard let property = Property(name: parts[1]) else {
            throw Mistake(
                text: "\(quotedText(parts[1])) is none of replicas, partitions and a topic's settings")
        }
        let isNumber: Bool = [.int, .long, .short, .double].contains(property.type)
        return Rule(
            text: entry, property: property, range: try range(isNumber ? parts[2] : "..", of: property),
            words: isNumber || parts[2] == ".." ? nil : try words(parts[2], of: property), prefix: prefix,
            isExact: isExact)
    }

    /// Reads `lz4|zstd`. A plus sign joins the parts of a list, as in `compact+delete`.
    private static func words(_ text: String, of property: Property) throws(Mistake) -> Set<Value> {
        var words: Set<Value> = []
        for word in text.split(separator: "|", omittingEmptySubsequences: false) {
            let given =
                property.type == .list ? word.split(separator: "+").joined(separator: ",") : String(word)
            words.insert(try checked(given, of: property))
        }
        return words
    }

    private static func checked(_ text: String, of property: Property) throws(Mistake) -> Value {
        guard let descriptor = property.descriptor, let valid = try? descriptor.text(fromCommandLine: text)
        else {
            throw Mistake(text: "\(quotedText(text)) is no value of \(property.name)")
        }
        return property.value(valid)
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
        let least =
            first.isEmpty ? (property.descriptor == nil ? 0 : Int64.min) : try bound(first, of: property)
        let most = last.isEmpty ? .max : try bound(last, of: property)
        if least > most { throw Mistake(text: "\(quotedText(text)) begins above its end") }
        return least...most
    }

    private static func bound(_ text: String, of property: Property) throws(Mistake) -> Int64 {
        if property.type == .double, case .number(let parts) = try checked(text, of: property) {
            return parts
        }
        let number: Int64
        do { number = try property.unit.read(text) } catch {
            throw Mistake(text: "\(quotedText(text)) is no value of \(property.name): \(error)")
        }
        if number >= 0 { return number }
        // As in the topic's own settings, where -1 often means no limit.
        guard case .number(let meant)? = try? checked(text, of: property) else {
            throw Mistake(text: "\(property.name) cannot be \(text)")
        }
        return meant
    }
}
