// Java's keystore format, JKS. Numbers are big endian. A text has a length of 2 bytes, a block one of 4.
//
//   bytes   content
//   4       FE ED FE ED
//   4       version, 2
//   4       number of entries
//           each entry:
//   4         1 for a private key, 2 for a trusted certificate
//   text      alias
//   8         time of creation
//   block     only for a key: an EncryptedPrivateKeyInfo of PKCS#8
//   4         only for a key: the number of certificates in its chain
//             each certificate:
//   text        "X.509"
//   block       its DER encoding
//   20      SHA-1 of the password, "Mighty Aphrodite" and all bytes above
//
// Passwords are hashed as UTF-16, big endian. The encrypted data of a key is:
//
//   20      salt
//   ...     the key as PKCS#8, XOR a chain of hashes: SHA-1 of the password and the previous hash or the salt
//   20      SHA-1 of the password and the key

internal import COpenSSL

/// The entries of a JKS file. Certificates and keys are DER.
public struct JavaKeystore {
    private let source: TLSSource
    private var protectedKey: ArraySlice<UInt8>?
    /// The certificates of the first private key, beginning with its own.
    private(set) var chain: [[UInt8]] = []
    /// What Java trusts in a truststore: its trusted certificates, and the own certificate of each key.
    private(set) var trusted: [[UInt8]] = []

    /// The first bytes of every JKS file.
    public static let magic: [UInt8] = [0xFE, 0xED, 0xFE, 0xED]
    private static let hashByteCount = 20

    /// - Parameter password: if empty, the checksum is not verified, as in Java.
    public init(_ source: TLSSource, password: String) throws(TLSConfigurationError) {
        self.source = source
        var reader = Reader(source: source, rest: source.bytes[...])
        guard try reader.bytes(4).elementsEqual(Self.magic), try reader.number(4) == 2 else {
            throw TLSConfigurationError(source, "it is no JKS store of version 2")
        }
        for _ in 0..<(try reader.count()) { try readEntry(&reader) }
        let content = source.bytes[..<reader.rest.startIndex]
        let checksum = try reader.bytes(Self.hashByteCount)
        if password.isEmpty { return }
        guard checksum.elementsEqual(Self.hash(password, Array("Mighty Aphrodite".utf8) + content)) else {
            throw TLSConfigurationError(source, "its password is wrong, or the file is damaged")
        }
    }

    private mutating func readEntry(_ reader: inout Reader) throws(TLSConfigurationError) {
        let kind = try reader.number(4)
        try reader.skipText()
        _ = try reader.bytes(8)
        switch kind {
        case 1:
            let key = try reader.block()
            var certificates: [[UInt8]] = []
            for _ in 0..<(try reader.count()) { certificates.append(try reader.certificate()) }
            trusted += certificates.prefix(1)
            if protectedKey == nil { (protectedKey, chain) = (key, certificates) }
        case 2: trusted.append(try reader.certificate())
        default: throw reader.damage
        }
    }

    /// Decrypts the first private key.
    public func privateKey(password: String) throws(TLSConfigurationError) -> [UInt8] {
        guard let protectedKey else { throw TLSConfigurationError(source, "it holds no private key") }
        let (sequence, octetString) = (0x30, 0x04)
        var reader = Reader(source: source, rest: protectedKey)
        reader.rest = try reader.element(sequence)
        // The algorithm, of which JKS has only one.
        _ = try reader.element(sequence)
        reader.rest = try reader.element(octetString)
        var mask = Array(try reader.bytes(Self.hashByteCount))
        var key = Array(reader.rest.dropLast(Self.hashByteCount))
        for index in key.indices {
            if index % Self.hashByteCount == 0 { mask = Self.hash(password, mask) }
            key[index] ^= mask[index % Self.hashByteCount]
        }
        guard reader.rest.suffix(Self.hashByteCount).elementsEqual(Self.hash(password, key)) else {
            throw TLSConfigurationError(
                source, "the private key cannot be decrypted: ssl.key.password is missing or wrong")
        }
        return key
    }

    private static func hash(_ password: String, _ bytes: [UInt8]) -> [UInt8] {
        var input: [UInt8] = []
        for unit in password.utf16 { input += [UInt8(unit >> 8), UInt8(unit & 0xFF)] }
        input += bytes
        var result = [UInt8](repeating: 0, count: hashByteCount)
        EVP_Digest(input, input.count, &result, nil, EVP_sha1(), nil)
        return result
    }

    private struct Reader {
        let source: TLSSource
        var rest: ArraySlice<UInt8>

        var damage: TLSConfigurationError {
            TLSConfigurationError(source, "the JKS store is truncated or damaged at byte \(rest.startIndex)")
        }

        mutating func bytes(_ count: Int) throws(TLSConfigurationError) -> ArraySlice<UInt8> {
            guard count <= rest.count else { throw damage }
            defer { rest = rest.dropFirst(count) }
            return rest.prefix(count)
        }

        mutating func number(_ byteCount: Int) throws(TLSConfigurationError) -> Int {
            guard byteCount <= 4 else { throw damage }
            return try bytes(byteCount).reduce(0) { $0 << 8 | Int($1) }
        }

        mutating func count() throws(TLSConfigurationError) -> Int {
            let (count, limit) = (try number(4), TLSCredentials.certificateLimit)
            if count > limit { throw TLSConfigurationError(source, "more than \(limit) certificates") }
            return count
        }

        mutating func skipText() throws(TLSConfigurationError) { _ = try bytes(number(2)) }

        mutating func block() throws(TLSConfigurationError) -> ArraySlice<UInt8> { try bytes(number(4)) }

        mutating func certificate() throws(TLSConfigurationError) -> [UInt8] {
            try skipText()
            return Array(try block())
        }

        /// The content of a DER element with this tag.
        mutating func element(_ tag: Int) throws(TLSConfigurationError) -> ArraySlice<UInt8> {
            guard try number(1) == tag else { throw damage }
            let length = try number(1)
            return try bytes(length < 0x80 ? length : number(length - 0x80))
        }
    }
}
