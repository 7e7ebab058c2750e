import Base
import Testing

@testable import AdminHTTP

@Suite("Search for bytes")
struct ByteSearchTests {
    @Test("it agrees with a comparison at every position")
    func randomBytes() {
        var generator = SeededGenerator(seed: 1)
        // Few different bytes make many partial matches.
        let alphabet: [UInt8] = [0x65, 0x65, 0x64, 0xE5]
        func bytes(upTo count: Int) -> [UInt8] {
            (0..<Int.random(in: 0...count, using: &generator)).map { _ in
                alphabet[Int.random(in: 0..<4, using: &generator)]
            }
        }
        for _ in 0..<20_000 {
            let (text, wanted) = (bytes(upTo: 40), bytes(upTo: 7))
            let isExpected = (0...text.count).contains { text[$0...].starts(with: wanted) }
            let isFound = ByteSearch(wanted).isIn(text.span.bytes)
            #expect(isFound == isExpected, "\(wanted) in \(text)")
        }
    }
}
