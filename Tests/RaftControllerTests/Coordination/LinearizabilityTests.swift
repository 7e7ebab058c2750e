import ClusterMetadata
import RecordFormat
import Testing

@Suite("The check of linearizability")
struct LinearizabilityTests {
    private typealias Operation = RecordedOperation<KeyObject.Operation>

    private func read(_ value: String?, _ version: Int64, _ begin: Int64, _ end: Int64) -> Operation {
        let key = value.map { KeyImage(value: $0, version: version, session: nil) }
        return Operation(operation: .read(key), begin: begin, end: end)
    }

    private func put(
        _ value: String, _ version: Int64?, expected: Int64? = nil, _ begin: Int64, _ end: Int64?
    ) -> Operation {
        let outcome = version.map { KeyObject.Outcome.done(version: $0) }
        return Operation(
            operation: .put(value, expected: expected, session: nil, outcome), begin: begin, end: end)
    }

    private func holds(_ history: Operation...) -> Bool {
        LinearizabilityCheck.holds(history, from: KeyObject())
    }

    @Test("takes what ran side by side in any order that explains the answers")
    func explained() {
        #expect(holds(put("a", 5, 0, 10), read(nil, 0, 1, 3), read("a", 5, 4, 6)))
        #expect(holds(put("a", 5, 0, 10), put("b", 4, 0, 10), read("a", 5, 11, 12)))
        // A write with an unknown outcome may take effect later, or never.
        #expect(holds(put("a", nil, 0, nil), read(nil, 0, 1, 2), read("a", 9, 50, 51)))
        #expect(holds(put("a", nil, 0, nil), read(nil, 0, 1, 2), read(nil, 0, 50, 51)))
        #expect(holds(put("a", nil, 0, nil), put("b", 9, expected: 7, 3, 4)))
    }

    @Test("refuses what no order explains")
    func refused() {
        // Read and then gone again.
        #expect(!holds(put("a", 5, 0, 10), read("a", 5, 1, 3), read(nil, 0, 4, 6)))
        // An old value after a new one was answered.
        #expect(!holds(put("a", 5, 0, 1), put("b", 6, 2, 3), read("a", 5, 4, 5)))
        // A version that decreases, one that no write produced, and two writes that expect the same one.
        #expect(!holds(put("a", 5, 0, 1), put("b", 4, 2, 3)))
        #expect(!holds(put("a", 5, 0, 1), read("a", 6, 2, 3)))
        #expect(!holds(put("a", 5, 0, 1), put("b", 6, expected: 5, 2, 9), put("c", 7, expected: 5, 2, 9)))
        // A lost write cannot take effect before it was asked for.
        #expect(!holds(read("a", 5, 0, 1), put("a", nil, 2, nil)))
    }

    @Test("refuses a lease with two holders, and tokens that do not grow")
    func leases() {
        let (one, other) = (SessionID(UniqueID(high: 0, low: 1)), SessionID(UniqueID(high: 0, low: 2)))
        func holds(_ second: (SessionID, Int64), endedAt begin: Int64?) -> Bool {
            var history: [RecordedOperation<LeaseObject.Operation>] = [
                .init(operation: .acquire(one, LeaseImage(session: one, token: 5)), begin: 0, end: 1),
                .init(
                    operation: .acquire(other, LeaseImage(session: second.0, token: second.1)), begin: 4,
                    end: 6),
            ]
            if let begin { history.append(.init(operation: .end(one), begin: begin)) }
            return LinearizabilityCheck.holds(history, from: LeaseObject())
        }
        #expect(holds((one, 5), endedAt: nil))
        #expect(holds((other, 6), endedAt: 5))
        #expect(!holds((other, 6), endedAt: nil))
        #expect(!holds((other, 6), endedAt: 7))
        #expect(!holds((other, 4), endedAt: 5))
    }
}
