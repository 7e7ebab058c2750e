internal import TextFormats

// The four messages of SCRAM (RFC 5802, section 7), text with commas between attributes:
//
//   client first   n,,n=alice,r=NONCE            gs2 header, user name, the client's nonce
//   server first   r=NONCENONCE,s=SALT,i=4096    both nonces, salt in Base64, iterations
//   client final   c=biws,r=NONCENONCE,p=PROOF   gs2 header in Base64, both nonces, proof in Base64
//   server final   v=SIGNATURE  or  e=ERROR      signature in Base64
//
// In names `=2C` stands for a comma and `=3D` for an equals sign. Attributes that are not known may follow
// the nonce; `m=` in front asks for an extension that the receiver has to know, and is refused.

/// Why bytes are no SCRAM message.
struct ScramMessageError: Error, Hashable {
    let reason: String

    init(_ reason: String) { self.reason = reason }
}

/// Splits a message into its attributes.
private struct ScramAttributes {
    private var rest: Substring

    init(_ text: Substring) { rest = text }

    init(_ bytes: [UInt8]) throws(ScramMessageError) {
        guard let text = String(validating: bytes, as: UTF8.self), !text.utf8.contains(0) else {
            throw ScramMessageError("the message is not text")
        }
        rest = text[...]
    }

    /// The value of the next attribute, which must have this name.
    mutating func consumeAttribute(_ name: String) throws(ScramMessageError) -> String {
        guard rest.utf8.starts(with: "\(name)=".utf8) else {
            throw ScramMessageError("the attribute \(name) is missing")
        }
        return String(takePart().dropFirst(name.utf8.count + 1))
    }

    /// Text up to the next comma.
    mutating func takePart() -> Substring {
        let end = rest.utf8.firstIndex(of: UInt8(ascii: ",")) ?? rest.endIndex
        let part = rest[..<end]
        rest = end == rest.endIndex ? "" : rest[rest.utf8.index(after: end)...]
        return part
    }

    /// What follows the attributes that were taken.
    var remainder: Substring { rest }
}

struct ScramClientFirst: Hashable {
    /// The gs2 header with its commas, which the final message repeats.
    let header: String
    /// The user that the client wants to act as; nil: the one that it authenticates as.
    let authorizationID: String?
    let user: String
    let nonce: String
    /// The attributes behind the nonce.
    let extensions: [String: String]
    /// The message without the gs2 header, a part of what is signed.
    let bare: String

    init(parsing bytes: [UInt8]) throws(ScramMessageError) {
        var attributes = try ScramAttributes(bytes)
        let binding = attributes.takePart()
        // `y`: the client knows channel binding and takes the server for one that does not, which is right.
        guard binding == "n" || binding == "y" else {
            throw ScramMessageError("channel binding is not supported")
        }
        let authorization = attributes.takePart()
        if authorization.isEmpty {
            authorizationID = nil
        } else {
            guard authorization.utf8.starts(with: "a=".utf8) else {
                throw ScramMessageError("the gs2 header is malformed")
            }
            authorizationID = try Self.name(authorization.dropFirst(2))
        }
        header = "\(binding),\(authorization),"
        bare = String(attributes.remainder)
        user = try Self.name(attributes.consumeAttribute("n")[...])
        nonce = try ScramNonce.check(attributes.consumeAttribute("r"))
        var found: [String: String] = [:]
        while !attributes.remainder.isEmpty {
            let part = attributes.takePart()
            guard let separator = part.utf8.firstIndex(of: UInt8(ascii: "=")), separator != part.startIndex
            else { throw ScramMessageError("an extension has no value") }
            found[String(part[..<separator])] = String(part[part.utf8.index(after: separator)...])
        }
        extensions = found
    }

    /// - Parameter usesDelegationToken: whether the user name is the ID of a delegation token (KIP-48).
    init(user: String, nonce: String, usesDelegationToken: Bool = false) {
        header = "n,,"
        authorizationID = nil
        self.user = user
        self.nonce = nonce
        extensions = usesDelegationToken ? [Self.tokenExtension: "true"] : [:]
        bare =
            "n=\(Self.escaped(user)),r=\(nonce)" + (usesDelegationToken ? ",\(Self.tokenExtension)=true" : "")
    }

    private static let tokenExtension = "tokenauth"

    var usesDelegationToken: Bool { extensions[Self.tokenExtension] == "true" }

    var bytes: [UInt8] { Array((header + bare).utf8) }

    private static func escaped(_ name: String) -> String {
        var result: [UInt8] = []
        for byte in name.utf8 {
            switch byte {
            case UInt8(ascii: ","): result += "=2C".utf8
            case UInt8(ascii: "="): result += "=3D".utf8
            default: result.append(byte)
            }
        }
        return String(decoding: result, as: UTF8.self)
    }

    private static func name(_ text: Substring) throws(ScramMessageError) -> String {
        var result: [UInt8] = []
        var rest = text.utf8[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "=") else {
                result.append(byte)
                continue
            }
            if rest.starts(with: "2C".utf8) {
                result.append(UInt8(ascii: ","))
            } else if rest.starts(with: "3D".utf8) {
                result.append(UInt8(ascii: "="))
            } else {
                throw ScramMessageError("the user name has a bad escape")
            }
            rest = rest.dropFirst(2)
        }
        guard !result.isEmpty, let name = String(validating: result, as: UTF8.self) else {
            throw ScramMessageError("the user name is empty")
        }
        return name
    }
}

/// Nonces: visible ASCII characters without a comma.
enum ScramNonce {
    /// Random bits of each side.
    static let byteCount = 24

    static func make() -> String { Base64.text(SecretBytes.random(count: byteCount)) }

    static func check(_ text: String) throws(ScramMessageError) -> String {
        guard !text.isEmpty, text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw ScramMessageError("the nonce is malformed")
        }
        return text
    }
}

struct ScramServerFirst: Hashable {
    let nonce: String
    let salt: [UInt8]
    let iterations: Int
    /// As it is sent, a part of what is signed.
    let text: String

    init(nonce: String, salt: [UInt8], iterations: Int) {
        self.nonce = nonce
        self.salt = salt
        self.iterations = iterations
        text = "r=\(nonce),s=\(Base64.text(salt)),i=\(iterations)"
    }

    init(parsing bytes: [UInt8]) throws(ScramMessageError) {
        var attributes = try ScramAttributes(bytes)
        text = String(attributes.remainder)
        nonce = try ScramNonce.check(attributes.consumeAttribute("r"))
        guard let salt = Base64.bytes(try attributes.consumeAttribute("s")), !salt.isEmpty else {
            throw ScramMessageError("the salt is malformed")
        }
        self.salt = salt
        guard let count = Int32(try attributes.consumeAttribute("i")), count > 0 else {
            throw ScramMessageError("the number of iterations is malformed")
        }
        iterations = Int(count)
    }
}

struct ScramClientFinal: Hashable {
    let channelBinding: [UInt8]
    let nonce: String
    let proof: [UInt8]
    /// The message without the proof, a part of what is signed.
    let withoutProof: String

    init(parsing bytes: [UInt8]) throws(ScramMessageError) {
        var attributes = try ScramAttributes(bytes)
        let whole = String(attributes.remainder)
        guard let binding = Base64.bytes(try attributes.consumeAttribute("c")) else {
            throw ScramMessageError("the channel binding is malformed")
        }
        channelBinding = binding
        nonce = try ScramNonce.check(attributes.consumeAttribute("r"))
        // Extensions may stand between nonce and proof, which comes last.
        while !attributes.remainder.isEmpty, !attributes.remainder.utf8.starts(with: "p=".utf8) {
            _ = attributes.takePart()
        }
        let proofPart = attributes.remainder
        guard let proof = Base64.bytes(try attributes.consumeAttribute("p")), attributes.remainder.isEmpty
        else {
            throw ScramMessageError("the proof is malformed")
        }
        self.proof = proof
        withoutProof = String(
            decoding: whole.utf8.prefix(whole.utf8.count - proofPart.utf8.count - 1), as: UTF8.self)
    }

    static func withoutProof(header: String, nonce: String) -> String {
        "c=\(Base64.text(Array(header.utf8))),r=\(nonce)"
    }
}

enum ScramServerFinal: Hashable {
    case signature([UInt8])
    case error(String)

    init(parsing bytes: [UInt8]) throws(ScramMessageError) {
        var attributes = try ScramAttributes(bytes)
        if attributes.remainder.utf8.starts(with: "e=".utf8) {
            self = .error(try attributes.consumeAttribute("e"))
            return
        }
        guard let signature = Base64.bytes(try attributes.consumeAttribute("v")) else {
            throw ScramMessageError("the server's signature is malformed")
        }
        self = .signature(signature)
    }
}

/// The signatures over a whole exchange.
enum ScramSignature {
    static func message(_ clientFirstBare: String, _ serverFirst: String, _ clientFinal: String) -> [UInt8] {
        Array("\(clientFirstBare),\(serverFirst),\(clientFinal)".utf8)
    }

    static func exclusiveOr(_ left: [UInt8], _ right: [UInt8]) -> [UInt8] { zip(left, right).map { $0 ^ $1 } }
}
