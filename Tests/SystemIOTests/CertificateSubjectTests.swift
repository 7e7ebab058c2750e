import Testing
import TextFormats

@testable import SystemIO

@Suite("Subjects of certificates")
struct CertificateSubjectTests {
    private static func encoded(_ tag: UInt8, _ parts: [UInt8]...) -> [UInt8] {
        let bytes = parts.flatMap { $0 }
        let length = bytes.count < 128 ? [bytes.count] : [0x82, bytes.count >> 8, bytes.count & 0xFF]
        return [tag] + length.map { UInt8($0) } + bytes
    }

    /// An attribute whose type has the OID 2.5.4.`number`.
    private static func named(_ number: UInt8, _ text: String, tag: UInt8 = 12) -> [UInt8] {
        attribute([0x55, 4, number], tag, Array(text.utf8))
    }

    private static func attribute(_ type: [UInt8], _ tag: UInt8, _ value: [UInt8]) -> [UInt8] {
        encoded(0x30, encoded(6, type), encoded(tag, value))
    }

    private static let pilot: [UInt8] = [9, 0x92, 0x26, 0x89, 0x93, 0xF2, 0x2C, 100, 1]
    private static let email = attribute(
        [0x2A, 0x86, 0x48, 0x86, 0xF7, 13, 1, 9, 1], 22, Array("a@b.org".utf8))

    /// Reads a certificate with these relative distinguished names. Key and signature are zeros.
    private static func subject(_ names: [[UInt8]]) throws -> CertificateSubject {
        let name = encoded(0x30, names.flatMap { encoded(0x31, $0) })
        let algorithm = encoded(0x30, encoded(6, [0x2B, 0x65, 0x70]))
        let time = encoded(0x17, Array("300101000000Z".utf8))
        let key = encoded(0x30, algorithm, encoded(3, [UInt8](repeating: 0, count: 33)))
        let signed = encoded(0x30, [2, 1, 1], algorithm, name, encoded(0x30, time, time), name, key)
        let certificate = encoded(0x30, signed, algorithm, encoded(3, [UInt8](repeating: 0, count: 65)))
        let text = "-----BEGIN CERTIFICATE-----\n\(Base64.text(certificate))\n-----END CERTIFICATE-----\n"
        let credentials = try TLSCredentials(
            .pem(TLSSource(setting: "test", bytes: Array(text.utf8)), key: nil), keyPassword: nil,
            needsKey: false)
        return withExtendedLifetime(credentials) { CertificateSubject(of: credentials.certificates[0]) }
    }

    /// With the results of Java 17's `X500Principal.getName()`; for the last two those of Java 25, because
    /// 17 reads TeletexString and BMPString as UTF-8.
    private static let samples: [([[UInt8]], String)] = [
        (
            [
                named(6, "US", tag: 19), named(8, "CA"), named(7, "K\u{F6}ln"), named(10, "Example, Inc."),
                named(11, "u"), named(3, "app"),
            ], "CN=app,OU=u,O=Example\\, Inc.,L=K\u{F6}ln,ST=CA,C=US"
        ),
        (
            [attribute(pilot + [25], 22, Array("org".utf8)), attribute(pilot + [1], 12, Array("app".utf8))],
            "UID=app,DC=org"
        ),
        ([named(3, "app"), email], "1.2.840.113549.1.9.1=#16076140622e6f7267,CN=app"),
        (
            [named(9, "Main 1"), named(5, "42", tag: 19), named(12, "Dr")],
            "2.5.4.12=#0c024472,2.5.4.5=#13023432,STREET=Main 1"
        ),
        ([named(3, "#a=b#+<>;\"\\")], ##"CN=\#a\=b\#\+\<\>\;\"\\"##),
        ([named(3, "  a b  ")], #"CN=\ \ a b\ \ "#),
        ([named(3, "\ra\n\t\0\u{7F}\r")], "CN=\\\ra\n\t\\00\u{7F}\\\r"),
        ([named(3, "  ")], #"CN=\ \ "#), ([named(3, "")], "CN="), ([], ""),
        ([named(3, "a") + named(11, "b"), named(10, "c")], "O=c,CN=a+OU=b"),
        ([named(3, "\0\0\0K", tag: 28)], "CN=#1c040000004b"), ([named(3, "12", tag: 18)], "CN=#12023132"),
        ([named(3, "\u{212A},\u{301}")], "CN=\u{212A}\\,\u{301}"),
        ([attribute([0x2A, 3, 4], 12, [0x78])], "1.2.3.4=#0c0178"),
        ([attribute([0x55, 4, 3], 20, [0x4B, 0xF6, 0x6C, 0x6E])], "CN=K\u{F6}ln"),
        ([attribute([0x55, 4, 3], 30, [0, 0x4B, 0, 0xF6])], "CN=K\u{F6}"),
    ]

    @Test("a subject is written as Java writes it", arguments: samples)
    func java(names: [[UInt8]], expected: String) throws {
        let name = try Self.subject(names).name
        #expect(name.utf8.elementsEqual(expected.utf8), "\(name.debugDescription)")
    }

    @Test("the spelling of earlier releases is kept beside it")
    func former() throws {
        let subject = try Self.subject([Self.named(3, "a=b"), Self.named(9, "Main 1"), Self.email])
        #expect(subject.formerName == "emailAddress=a@b.org,street=Main 1,CN=a=b")
    }
}
