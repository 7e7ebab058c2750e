internal import Base
internal import SchemaFormat

/// The numbers of `reserved` or `extensions` statements.
struct NumberRanges {
    private var ranges: [ClosedRange<Int>] = []

    /// - Throws: if two ranges overlap.
    init(_ statements: [RangeStatement]) throws(SchemaError) {
        let all = statements.flatMap { statement in
            statement.numbers.map { (numbers: $0, place: statement.place) }
        }
        for (numbers, place) in all.sorted(by: { $0.numbers.first < $1.numbers.first }) {
            try place.check(!contains(numbers.first), "the number \(numbers.first) is in two ranges")
            ranges.append(numbers.first...(numbers.last ?? numbers.first))
        }
    }

    func contains(_ number: Int) -> Bool {
        let index = ranges.indices.firstByBisection { ranges[$0].upperBound >= number }
        return index < ranges.count && ranges[index].contains(number)
    }
}
