internal import CommandLineKit
import Security
internal import TextFormats

/// The users of `dmq cluster format --add-scram`, written as for Kafka's kafka-storage.sh:
/// `SCRAM-SHA-256=[name=alice,password=wonder,iterations=8192]`. `passwordfile=PATH` keeps the password off
/// the command line. Without a password it is asked for.
struct FirstUser: Equatable {
    let mechanism: ScramMechanism
    let name: String
    let password: String?
    let passwordPath: String?
    let saltedPassword: [UInt8]?
    let salt: [UInt8]?
    let iterations: Int

    static let option = CommandOption(
        "add-scram", short: "S", .text, placeholder: "MECHANISM=[name=NAME]", repeats: true,
        summary: "a user that exists from the beginning, such as that of the nodes; asks for the password")

    private static let names = ["name", "password", "saltedpassword", "salt", "iterations", "passwordfile"]

    init(_ mechanism: ScramMechanism, name: String, password: String) {
        self.mechanism = mechanism
        self.name = name
        self.password = password
        (passwordPath, saltedPassword, salt) = (nil, nil, nil)
        iterations = ScramMechanism.standardIterations
    }

    init(parsing text: String) throws(CommandLineError) {
        func refuse(_ reason: String) -> CommandLineError {
            // The text may contain a password.
            .badValue(option: "--add-scram", value: SecretText.omitted, reason: reason)
        }
        guard let equals = text.firstIndex(of: "="),
            let mechanism = ScramMechanism(name: String(text[..<equals]))
        else { throw refuse("begin with SCRAM-SHA-256= or SCRAM-SHA-512=") }
        let rest = text[text.index(after: equals)...]
        guard rest.hasPrefix("["), rest.hasSuffix("]") else {
            throw refuse("write MECHANISM=[name=NAME,password=PASSWORD]")
        }
        var values: [String: String] = [:]
        for part in rest.dropFirst().dropLast().split(separator: ",") {
            let pair = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard pair.count == 2, Self.names.contains(String(pair[0])) else {
                throw refuse("between the brackets may stand \(Self.names.joined(separator: ", "))")
            }
            values[String(pair[0])] = Self.unquoted(String(pair[1]))
        }
        guard let name = values["name"], !name.isEmpty else { throw refuse("the name is missing") }
        let count = values["iterations"].map { Int($0) ?? 0 } ?? ScramMechanism.standardIterations
        guard ScramMechanism.iterations.contains(count) else {
            throw refuse(
                "iterations must be from \(ScramMechanism.iterations.lowerBound) to "
                    + "\(ScramMechanism.iterations.upperBound)")
        }
        self.mechanism = mechanism
        self.name = name
        iterations = count
        password = values["password"]
        passwordPath = values["passwordfile"]
        if passwordPath != nil, password != nil || values["saltedpassword"] != nil {
            throw refuse("give either the password or its file")
        }
        salt = values["salt"].flatMap { Base64.bytes($0) }
        saltedPassword = values["saltedpassword"].flatMap { Base64.bytes($0) }
        if values["salt"] != nil, salt == nil { throw refuse("the salt is not Base64") }
        if values["saltedpassword"] != nil, saltedPassword?.count != mechanism.hash.byteCount {
            throw refuse("the salted password is not Base64 of \(mechanism.hash.byteCount) bytes")
        }
        if saltedPassword != nil, password != nil || salt == nil {
            throw refuse("a salted password comes with its salt and without the password")
        }
    }

    private static func unquoted(_ text: String) -> String {
        text.count > 1 && text.hasPrefix("\"") && text.hasSuffix("\"")
            ? String(text.dropFirst().dropLast()) : text
    }

    /// - Parameter ask: reads a password that is not given, from `passwordPath` if there is one.
    func credential(_ ask: (String) throws -> String) rethrows -> (ScramMechanism, String, ScramCredential) {
        let salt = salt ?? SecretBytes.random(count: 24)
        if let saltedPassword {
            return (
                mechanism, name,
                ScramCredential(
                    ScramKeys(mechanism, saltedPassword: saltedPassword), salt: salt, iterations: iterations)
            )
        }
        let keys = ScramKeys(
            mechanism, password: try password ?? ask(name), salt: salt, iterations: iterations)
        return (mechanism, name, ScramCredential(keys, salt: salt, iterations: iterations))
    }
}
