import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import SchemaFormat
internal import TextFormats
internal import WebClient

/// The running registry of `--compare`. It has options of its own, and never gets the cluster's credentials.
struct OtherRegistry {
    static let options = [
        CommandOption(
            "compare", .text, placeholder: "URL",
            summary: "go on only if this registry has the same IDs, versions and levels"),
        file("login", "a file with USER:PASSWORD for that registry"),
        file("token", "a file with a bearer token for it"),
        file("ca", "a PEM file with the authorities of its certificate"),
        file("certificate", "a PEM file with a client certificate for it"),
        file("key", "a PEM file with the key of that certificate, if it is separate"),
    ]

    /// The list of all subjects is the largest response.
    private static let responseByteCount = 64 << 20
    private static let tokenByteCount = 64 << 10

    /// Without a login, so that it can be shown.
    let url: String
    private let command: ParsedCommand
    private let authorization: String?
    private let connection: WebConnection

    private static func file(_ name: String, _ summary: String) -> CommandOption {
        CommandOption("compare-\(name)", .text, placeholder: "FILE", summary: summary)
    }

    /// Nil without `--compare`.
    init?(_ command: ParsedCommand) throws {
        guard let given = command.textIfGiven("compare") else {
            guard let stray = Self.options.first(where: { command.has($0.name) }) else { return nil }
            throw CommandFailure("--\(stray.name) needs --compare URL")
        }
        guard let parts = URLParts(given), parts.isWebInAnyCase else {
            throw CommandFailure("--compare needs a URL that begins with http:// or https://")
        }
        let login = parts.login.map { PercentText.decode($0) ?? $0 }
        var rest = parts.location
        while rest.last == "/" { rest.removeLast() }
        self.command = command
        url = "\(parts.scheme.lowercased())://\(rest)"
        authorization = try Self.authorization(command, login)
        connection = try WebConnection(for: url)
    }

    private static func authorization(_ command: ParsedCommand, _ loginOfURL: String?) throws -> String? {
        let login =
            try command.textIfGiven("compare-login").map { try PasswordInput.read(path: $0) } ?? loginOfURL
        if let path = command.textIfGiven("compare-token") {
            if login != nil { throw CommandFailure("give the other registry a login or a token, not both") }
            return "Bearer " + (try PasswordInput.read(path: path, limit: tokenByteCount))
        }
        if login?.contains(":") == false {
            throw CommandFailure("the login must have the form USER:PASSWORD")
        }
        return login.map { "Basic " + Base64.text(Array($0.utf8)) }
    }

    /// A comparison with itself would always pass. Confluent's registry names this cluster too, but only dmq
    /// has routes below `/api`.
    func checkIsNot(_ own: RegistryCaller) async throws {
        let path = ["v1", "metadata", "id"]
        guard let theirs = try? get(path, flag: nil),
            try await own.call("GET", path).printed == theirs.printed,
            (try? get(["api", "v1", "openapi.json"], flag: nil)) != nil
        else { return }
        throw CommandFailure("\(url) is this cluster; --compare needs the URL of the other registry")
    }

    /// See `RegistryComparison.Query`.
    func get(_ path: [String], flag: String?) throws -> OrderedJSON? {
        let address = ([url] + path.map { PercentText.encode($0) }).joined(separator: "/")
        var request = WebRequest(url: flag.map { "\(address)?\($0)=true" } ?? address)
        if let authorization { request.headers.append("Authorization: \(authorization)") }
        request.authorities = command.textIfGiven("compare-ca")
        request.identity = command.textIfGiven("compare-certificate").map {
            ($0, command.textIfGiven("compare-key") ?? $0)
        }
        request.totalMilliseconds = max(1, Int(command.duration("timeout").wholeMilliseconds))
        let answer = try request.send(over: connection, limit: Self.responseByteCount)
        if answer.status == 404 { return nil }
        let json = try? OrderedJSON.parse(answer.body, maximumDepth: SchemaLimits.depth)
        if answer.status == 200, let json { return json }
        var problem =
            "\(address) answers "
            + (answer.status == 200 ? "without JSON" : "with the status \(answer.status)")
        if let message = json?["message"]?.text { problem += ": \(quotedText(message))" }
        if [401, 403].contains(answer.status) { problem += "; check --compare-login or --compare-token" }
        throw CommandFailure(problem)
    }
}
