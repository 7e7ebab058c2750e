import Base
import Testing

@Suite struct SharedSortTests {
    @Test("The order is that of the standard library, and equal elements keep theirs", arguments: 0..<20)
    func order(seed: Int) {
        var generator = SeededGenerator(seed: UInt64(seed))
        let elements = (0..<seed * seed).map { (key: generator.next() % 16, place: $0) }
        // Base replaces `sort` for Array only.
        var expected = ContiguousArray(elements)
        expected.sort { ($0.key, $0.place) < ($1.key, $1.place) }
        #expect(elements.sorted { $0.key < $1.key }.map(\.place) == expected.map(\.place))
        #expect(elements.lazy.map(\.key).sorted() == expected.map(\.key))
        var changed = elements
        changed.sort { $0.key < $1.key }
        #expect(changed.map(\.place) == expected.map(\.place))
    }

    @Test("An error of the comparison leaves the array as it was")
    func failure() {
        struct Failure: Error {}
        var numbers = [3, 2, 1]
        #expect(throws: Failure.self) {
            try numbers.sort { first, second in
                if first == 1 { throw Failure() }
                return first < second
            }
        }
        #expect(numbers == [3, 2, 1])
    }
}
