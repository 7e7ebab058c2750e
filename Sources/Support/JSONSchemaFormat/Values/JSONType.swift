internal import TextFormats

/// The values of the keyword `type`.
enum JSONType: String, CaseIterable {
    case null, boolean, integer, number, string, array, object

    /// All numbers are `number`, because the drafts differ on what an integer is.
    init(of value: OrderedJSON) {
        switch value {
        case .null: self = .null
        case .bool: self = .boolean
        case .number: self = .number
        case .text: self = .string
        case .array: self = .array
        case .object: self = .object
        }
    }

    /// The type whose keywords apply.
    var family: JSONType { self == .integer ? .number : self }

    var withArticle: String {
        switch self {
        case .null: rawValue
        case .integer, .array, .object: "an \(rawValue)"
        case .boolean, .number, .string: "a \(rawValue)"
        }
    }
}
