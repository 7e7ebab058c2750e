internal import Base
internal import COpenSSL

/// The subject of a certificate in RFC 2253's form, as in `CN=node1,O=Example`.
public struct CertificateSubject: Sendable, CustomStringConvertible {
    /// As Java's `X500Principal.getName()` writes it. Kafka's principals are made of this spelling.
    public let name: String
    /// As OpenSSL writes it. Earlier releases made principals of this spelling.
    public let formerName: String

    public init(name: String, formerName: String) {
        self.name = name
        self.formerName = formerName
    }

    public var description: String { name }
}

extension CertificateSubject {
    init(of certificate: OpaquePointer) {
        let subject = X509_get_subject_name(certificate)
        // The attributes of one relative distinguished name have the same set number.
        var parts: [(set: Int32, text: String)] = []
        for index in 0..<X509_NAME_entry_count(subject) {
            let entry = X509_NAME_get_entry(subject, index)
            let set = X509_NAME_ENTRY_set(entry)
            if parts.last?.set == set {
                parts[parts.count - 1].text += "+" + Self.attribute(entry)
            } else {
                parts.append((set, Self.attribute(entry)))
            }
        }
        self.init(
            name: parts.reversed().map(\.text).joined(separator: ","),
            formerName: CertificateText.subject(certificate))
    }

    /// The attribute types that RFC 2253 has a keyword for.
    private static let keywords = [
        "2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET",
        "2.5.4.10": "O", "2.5.4.11": "OU", "0.9.2342.19200300.100.1.1": "UID",
        "0.9.2342.19200300.100.1.25": "DC",
    ]

    /// `KEYWORD=text`. Other types are written as their OID, and their values, like all that are no text, as
    /// `#` and their DER encoding in hexadecimal.
    private static func attribute(_ entry: OpaquePointer?) -> String {
        let type = identifier(X509_NAME_ENTRY_get_object(entry))
        let value = X509_NAME_ENTRY_get_data(entry)
        if let keyword = keywords[type], let text = text(value) { return "\(keyword)=\(escaped(text))" }
        return "\(keywords[type] ?? type)=#\(Hexadecimal.text(encoding(value)))"
    }

    private static func identifier(_ object: OpaquePointer?) -> String {
        let byteCount = max(OBJ_obj2txt(nil, 0, object, 1), 0)
        var text = [CChar](repeating: 0, count: Int(byteCount) + 1)
        OBJ_obj2txt(&text, byteCount + 1, object, 1)
        return String(decoding: text.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// Nil for the types that Java does not show as text.
    private static func text(_ value: UnsafeMutablePointer<ASN1_STRING>?) -> String? {
        let types = [
            V_ASN1_UTF8STRING, V_ASN1_PRINTABLESTRING, V_ASN1_IA5STRING, V_ASN1_T61STRING, V_ASN1_BMPSTRING,
        ]
        guard types.contains(ASN1_STRING_type(value)) else { return nil }
        return allocated { ASN1_STRING_to_UTF8(&$0, value) }.map { String(decoding: $0, as: UTF8.self) }
    }

    private static func encoding(_ value: UnsafeMutablePointer<ASN1_STRING>?) -> [UInt8] {
        allocated { i2d_ASN1_PRINTABLE(value, &$0) } ?? []
    }

    /// The bytes that `write` has OpenSSL allocate; nil if it fails.
    private static func allocated(_ write: (inout UnsafeMutablePointer<UInt8>?) -> Int32) -> [UInt8]? {
        var start: UnsafeMutablePointer<UInt8>?
        let byteCount = write(&start)
        defer { CRYPTO_free(start, nil, 0) }
        return byteCount < 0 ? nil : Array(UnsafeBufferPointer(start: start, count: Int(byteCount)))
    }

    /// Java escapes more than the RFC asks for: `=` and `#` anywhere, and all blanks at both ends.
    private static func escaped(_ text: String) -> String {
        let scalars = Array(text.unicodeScalars)
        func isInner(_ scalar: Unicode.Scalar) -> Bool { scalar != " " && scalar != "\r" }
        let first = scalars.firstIndex(where: isInner) ?? scalars.count
        let last = scalars.lastIndex(where: isInner) ?? -1
        var result = ""
        for (index, scalar) in scalars.enumerated() {
            if index < first || index > last || ",=+<>#;\"\\".unicodeScalars.contains(scalar) {
                result += "\\"
            }
            result += scalar == "\0" ? "\\00" : String(scalar)
        }
        return result
    }
}
