import Base
import Testing

@Suite struct HexadecimalTests {
    @Test("numbers are padded to the width of their type")
    func numbers() {
        #expect(Hexadecimal.padded(UInt8(0)) == "00")
        #expect(Hexadecimal.padded(UInt16(0xAB), uppercase: true) == "00AB")
        #expect(Hexadecimal.padded(UInt64.max) == "ffffffffffffffff")
        let uuid = Hexadecimal.uuid(0x0012_3456_789A_BCDE_F011_2233_4455_6677)
        #expect(uuid == "00123456-789a-bcde-f011-223344556677")
    }

    @Test("all bytes are written in lowercase and read in either case")
    func bytes() {
        let all = Array(UInt8.min...UInt8.max)
        #expect(Hexadecimal.text([0x0A, 0xF0]) == "0af0")
        #expect(Hexadecimal.bytes(Hexadecimal.text(all).utf8) == all)
        #expect(Hexadecimal.bytes(Hexadecimal.text(all).uppercased().utf8) == all)
        #expect(all.filter(Hexadecimal.isDigit) == Array("0123456789ABCDEFabcdef".utf8))
    }

    @Test("anything but pairs of digits is refused", arguments: ["a", "abc", "+1", "0g", "é"])
    func refusal(text: String) { #expect(Hexadecimal.bytes(text.utf8) == nil) }
}
