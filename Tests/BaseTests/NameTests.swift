import Base
import Names
import Testing

/// These also show if a new compiler chooses the standard library's functions again.
@Suite("Names are compared by their bytes")
struct NameTests {
    /// Equivalent in Unicode; the first of each pair has the smaller bytes. The last two have equal lengths.
    private static let spellings = [
        ("KYC", "\u{212A}YC"), ("a long name, with cafe\u{301}", "a long name, with caf\u{E9}"),
        ("a;", "a\u{37E}"), ("q\u{307}\u{323}", "q\u{323}\u{307}"),
    ]

    private struct Fields: Hashable {
        var name = ""
        var optional: String?
        var list: [String] = []
    }

    private enum Payload: Hashable { case name(String) }

    @Test("operators and searches tell equivalent spellings apart", arguments: spellings)
    func operators(one: String, other: String) {
        #expect(ExactName(one).wasSame(as: ExactName(other)))
        let (first, second): (String?, String?) = (one, other)
        let apart = [
            one != other, !(one == other), one < other, other > one, one <= other, !(one >= other),
            first != second, !(first == second), first != other, !(one == second), [one] != [other],
            !([one] == [other]), ![one].contains(other), [one, other].firstIndex(of: other) == 1,
            !one.hasPrefix(other), !other.hasPrefix(one), !one.hasSuffix(other), !other.hasSuffix(one),
            [other, one].sorted() == [one, other],
        ]
        #expect(apart == apart.map { _ in true })
        let copy = String(decoding: Array(other.utf8), as: UTF8.self)
        let same = [copy == other, second == copy, copy.hasPrefix(other), copy.hasSuffix(other)]
        #expect(same == same.map { _ in true })
    }

    @Test("synthesized equality and hashes tell them apart", arguments: spellings)
    func synthesized(one: String, other: String) {
        let all = [one, other].flatMap { [Fields(name: $0), Fields(optional: $0), Fields(list: [$0])] }
        for (index, fields) in all.enumerated() { #expect(all.lastIndex(of: fields) == index) }
        #expect(Fields(name: one).hashValue != Fields(name: other).hashValue)
        #expect(Fields(optional: one).hashValue != Fields(optional: other).hashValue)
        #expect(Payload.name(one) != Payload.name(other))
    }

    @Test("sets and dictionaries of names keep both", arguments: spellings)
    func collections(one: String, other: String) {
        var names: NameSet = [one]
        #expect(!names.contains(other) && names.isDisjoint(with: [other]))
        names.insert(other)
        #expect(names.count == 2 && names.subtracting([one]) == [other])
        var values: NameDictionary = [one: 1]
        values[other, default: 5] += 1
        #expect(values[one] == 1 && values[other] == 6)
        values[one] = nil
        #expect(values == [other: 6])
        #expect(NameDictionary(grouping: [one, other, one]) { $0 }.mapValues(\.count) == [one: 2, other: 1])
    }

    @Test("ASCII that was cut from other text is the same name as a literal")
    func withoutFlag() {
        var text = "a name of more than 15 bytes\u{E9}"
        text.removeLast()
        #expect(NameSet(["a name of more than 15 bytes"]).contains(text))
    }
}
