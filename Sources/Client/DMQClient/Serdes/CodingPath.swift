/// The keys that lead to a value. It is a linked list, because only errors need all of them.
final class CodingPath {
    /// A key that no `Codable` type declares.
    struct Step: CodingKey {
        let stringValue: String

        static let superclass = Step(stringValue: "super")

        init(stringValue: String) { self.stringValue = stringValue }
        init(intValue: Int) { stringValue = String(intValue) }

        var intValue: Int? { Int(stringValue) }
    }

    private let key: any CodingKey
    private let parent: CodingPath?
    let depth: Int

    init(_ key: some CodingKey, in parent: CodingPath?) {
        self.key = key
        self.parent = parent
        depth = (parent?.depth ?? 0) + 1
    }

    var keys: [any CodingKey] { (parent?.keys ?? []) + [key] }
}
