import Base
import Foundation
import Testing
import TextFormats

@testable import AdminHTTP

@Suite("Bytes as text of 64 letters")
struct Base64Tests {
    @Test("Foundation writes and reads the same")
    func same() {
        var random = SeededGenerator(seed: 3)
        for count in 0..<300 {
            let bytes = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
            let text = Data(bytes).base64EncodedString()
            #expect(Base64.text(bytes) == text)
            #expect(Base64.bytes(text) == bytes)
        }
    }

    @Test(
        "What is none is refused",
        arguments: ["A", "AA", "AAA", "AB==", "AAB=", "A===", "====", "AA=A", "AAAA=", "A A=", "AA-_", "ä=="])
    func refused(_ text: String) {
        #expect(Base64.bytes(text) == nil)
    }

    @Test("Whatever is taken is what its bytes are written as")
    func canonical() {
        var random = SeededGenerator(seed: 4)
        let letters = Array("AQgwZ09+/=")
        for _ in 0..<20_000 {
            let count = Int.random(in: 0...8, using: &random)
            let text = String(
                (0..<count).map { _ in letters[Int.random(in: 0..<letters.count, using: &random)] })
            if let bytes = Base64.bytes(text) {
                #expect(Base64.text(bytes) == text)
            } else {
                #expect(Data(base64Encoded: text).map { $0.base64EncodedString() } != text)
            }
        }
    }
}
