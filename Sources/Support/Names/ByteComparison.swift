// Strings are compared and hashed by their UTF-8 bytes, as Kafka compares names. The standard library uses
// Unicode equivalence, by which "\u{212A}YC" (with the Kelvin sign) is "KYC".
//
// In a module that imports Names, these functions take precedence over those of the standard library, also in
// the `==` and `hash(into:)` that the compiler synthesizes. Generic code still uses String's conformances:
// see `NameSet` and `NameDictionary`. They are `package`, so programs that use the client keep their own.

extension String {
    @inlinable
    package static func == (left: String, right: String) -> Bool { ExactName(left) == ExactName(right) }

    @inlinable
    package static func != (left: String, right: String) -> Bool { ExactName(left) != ExactName(right) }

    package static func < (left: String, right: String) -> Bool { ExactName(left) < ExactName(right) }

    package static func > (left: String, right: String) -> Bool { right < left }

    package static func <= (left: String, right: String) -> Bool { !(right < left) }

    package static func >= (left: String, right: String) -> Bool { !(left < right) }

    package func hasPrefix(_ prefix: String) -> Bool { utf8.starts(with: prefix.utf8) }

    package func hasSuffix(_ suffix: String) -> Bool {
        utf8.suffix(suffix.utf8.count).elementsEqual(suffix.utf8)
    }
}

extension String? {
    @inlinable
    package static func == (left: String?, right: String?) -> Bool {
        switch (left, right) {
        case (let left?, let right?): left == right
        case (.none, .none): true
        default: false
        }
    }

    @inlinable
    package static func != (left: String?, right: String?) -> Bool { !(left == right) }
}

extension [String] {
    package static func == (left: [String], right: [String]) -> Bool {
        left.elementsEqual(right) { $0 == $1 }
    }

    package static func != (left: [String], right: [String]) -> Bool { !(left == right) }

    package func contains(_ name: String) -> Bool { contains { $0 == name } }

    package func firstIndex(of name: String) -> Int? { firstIndex { $0 == name } }
}

extension Sequence<String> {
    /// The strings in the order of their bytes.
    package func sorted() -> [String] { map(ExactName.init).sorted().map(\.text) }
}

extension Hasher {
    @inlinable
    package mutating func combine(_ text: String) { ExactName(text).hash(into: &self) }

    @inlinable
    package mutating func combine(_ text: String?) { combine(text.map(ExactName.init)) }
}
