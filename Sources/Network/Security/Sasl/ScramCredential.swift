internal import Base

/// What a server keeps of a user's password (RFC 5802, section 3): enough to check a login, not enough to
/// make one.
public struct ScramCredential: Hashable, Sendable, CustomStringConvertible {
    public let salt: [UInt8]
    public let iterations: Int
    public let storedKey: [UInt8]
    public let serverKey: [UInt8]

    public init(salt: [UInt8], iterations: Int, storedKey: [UInt8], serverKey: [UInt8]) {
        self.salt = salt
        self.iterations = iterations
        self.storedKey = storedKey
        self.serverKey = serverKey
    }

    /// - Parameter keys: from the password, the salt and the number of iterations.
    public init(_ keys: ScramKeys, salt: [UInt8], iterations: Int) {
        self.init(
            salt: salt, iterations: iterations, storedKey: keys.storedKey, serverKey: keys.serverKey)
    }

    /// Without the keys, so that a log line never has them.
    public var description: String { "SCRAM credential with \(iterations) iterations" }
}

/// The keys that SCRAM derives from a salted password.
public struct ScramKeys: Hashable, Sendable {
    public let clientKey: [UInt8]
    public let storedKey: [UInt8]
    public let serverKey: [UInt8]

    /// - Parameter saltedPassword: the result of PBKDF2, which Kafka's clients send for new credentials.
    public init(_ mechanism: ScramMechanism, saltedPassword: [UInt8]) {
        let hash = mechanism.hash
        clientKey = hash.authenticationCode(Array("Client Key".utf8), key: saltedPassword)
        storedKey = hash.digest(clientKey)
        serverKey = hash.authenticationCode(Array("Server Key".utf8), key: saltedPassword)
    }

    /// Takes milliseconds: not for lanes. The password is used as it is, without SASLprep, as by Kafka.
    public init(_ mechanism: ScramMechanism, password: String, salt: [UInt8], iterations: Int) {
        self.init(
            mechanism,
            saltedPassword: mechanism.hash.stretchedKey(
                password: Array(password.utf8), salt: salt, iterations: iterations))
    }
}
