import Base
import Testing

@Suite struct SerialNumberTests {
    @Test("a counter wraps to 1 soon after its start, and its values keep their order")
    func wrap() {
        let numbers = Array(sequence(first: SerialNumber.nearWrap, next: SerialNumber.next).prefix(6))
        let expected: [Int32] = [2_147_483_644, 2_147_483_645, 2_147_483_646, 2_147_483_647, 1, 2]
        #expect(numbers == expected)
        let ordered: [Int32] = [.min, -2, 0] + numbers
        for (place, first) in ordered.enumerated() {
            for (other, second) in ordered.enumerated() {
                #expect(SerialNumber.precedes(first, second) == (place < other))
                #expect(SerialNumber.earlier(first, second) == ordered[min(place, other)])
                #expect(SerialNumber.later(first, second) == ordered[max(place, other)])
            }
        }
    }

    @Test("of two values, the one that is less than half a cycle behind is the earlier")
    func halfCycle() {
        let (near, far): (Int32, Int32) = (0x4000_0000, 0x4000_0001)
        #expect(SerialNumber.precedes(1, near) && !SerialNumber.precedes(near, 1))
        #expect(SerialNumber.precedes(far, 1) && !SerialNumber.precedes(1, far))
    }
}
