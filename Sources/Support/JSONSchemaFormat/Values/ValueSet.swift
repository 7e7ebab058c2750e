internal import Base
internal import SchemaFormat
internal import TextFormats

/// A hashed set of JSON values, in which 1 equals 1.0 and the order of keys does not count.
struct ValueSet {
    private(set) var values: [OrderedJSON] = []
    /// Strings, the usual members, are looked up without being copied.
    private var texts: NameSet = []
    private var fingerprints: NameSet = []

    /// Returns false if the set has the value already.
    @discardableResult
    mutating func insert(_ value: OrderedJSON, budget: Budget) throws(SchemaError) -> Bool {
        let isNew: Bool
        if let text = value.text {
            try budget.spend(reading: text)
            isNew = texts.insert(text).inserted
        } else {
            isNew = fingerprints.insert(try Fingerprint(value, budget: budget).text).inserted
        }
        if isNew { values.append(value) }
        return isNew
    }

    func contains(_ value: OrderedJSON, budget: Budget) throws(SchemaError) -> Bool {
        if let text = value.text {
            try budget.spend(reading: text)
            return texts.contains(text)
        }
        if fingerprints.isEmpty { return false }
        return fingerprints.contains(try Fingerprint(value, budget: budget).text)
    }

    func values(missingFrom other: ValueSet, budget: Budget) throws(SchemaError) -> [OrderedJSON] {
        var missing: [OrderedJSON] = []
        for value in values where try !other.contains(value, budget: budget) { missing.append(value) }
        return missing
    }
}

/// The first few of some values, for a message.
func listing(_ values: [OrderedJSON]) -> String {
    let shown: [String] = values.prefix(5).map { value in
        if let text = value.text { return quotedText(text) }
        let printed = value.printed.unicodeScalars
        return escapingControls(String(printed.prefix(80))) + (printed.count > 80 ? "..." : "")
    }
    let restCount = values.count - shown.count
    return shown.joined(separator: ", ") + (restCount > 0 ? " and \(restCount) more" : "")
}

/// A text that only equal values share.
private struct Fingerprint {
    private(set) var text = ""
    private let budget: Budget

    init(_ value: OrderedJSON, budget: Budget) throws(SchemaError) {
        self.budget = budget
        try append(value)
    }

    private mutating func append(_ value: OrderedJSON) throws(SchemaError) {
        try budget.spend(3)
        switch value {
        case .null: text += "n"
        case .bool(let value): text += value ? "t" : "f"
        case .number(let written): text += try ExactNumber(written, budget: budget).fingerprint
        case .text(let value):
            try budget.spend(reading: value)
            text += "s\(value.utf8.count):"
            text += value
        case .array(let values):
            text += "["
            for value in values { try append(value) }
        case .object(let fields):
            // Sorting compares each key once for each bit of their count.
            try budget.spend(fields.count * (Int.bitWidth - fields.count.leadingZeroBitCount))
            text += "{"
            for (key, value) in fields.sorted(by: { $0.key < $1.key }) {
                try append(.text(key))
                try append(value)
            }
        }
        text += ";"
    }
}
