internal import Base
internal import KafkaProtocol
public import Security

/// A user with SCRAM credentials. Passwords cannot be read back.
public struct UserDescription: Hashable, Sendable {
    public let name: String
    /// The mechanisms with which the user can log in, with their numbers of iterations.
    public let credentials: [ScramMechanism: Int]
}

extension Admin {
    /// Users with SCRAM credentials, in the order of their names.
    /// - Parameter names: nil: all users; unknown ones are left out.
    public func describeUsers(_ names: [String]? = nil) async throws(ClientError) -> [UserDescription] {
        let request = DescribeUserScramCredentialsRequest(users: names.map { $0.map { .init(name: $0) } })
        return try await ask(
            request, to: .any,
            refusal: { response, broker in
                let failed = response.results.first {
                    $0.errorCode != .none && $0.errorCode != .resourceNotFound
                }
                return Self.failure(
                    .describeUserScramCredentials, broker, failed.map { "user \($0.user)" } ?? "users",
                    failed?.errorCode ?? response.errorCode, failed?.errorMessage ?? response.errorMessage)
            },
            { response, _ in
                response.results.filter { $0.errorCode == .none }.map { result in
                    UserDescription(
                        name: result.user,
                        credentials: Dictionary(
                            result.credentialInfos.compactMap { found in
                                ScramMechanism(rawValue: found.mechanism).map { ($0, Int(found.iterations)) }
                            }, uniquingKeysWith: { first, _ in first }))
                }.sorted { $0.name < $1.name }
            })
    }

    /// Adds or replaces the credential of a user for one mechanism. The password itself is not sent. Takes
    /// milliseconds of the calling thread.
    public func setPassword(
        _ password: String, of user: String, _ mechanism: ScramMechanism,
        iterations: Int = ScramMechanism.standardIterations
    ) async throws(ClientError) {
        let salt = SecretBytes.random(count: Self.saltByteCount)
        let salted = mechanism.hash.stretchedKey(
            password: Array(password.utf8), salt: salt, iterations: iterations)
        try await alterCredentials(
            of: user,
            AlterUserScramCredentialsRequest(
                deletions: [],
                upsertions: [
                    .init(
                        name: user, mechanism: mechanism.rawValue, iterations: Int32(clamping: iterations),
                        salt: salt, saltedPassword: salted)
                ]))
    }

    private static let saltByteCount = 24

    /// Removes the credential of a user for one mechanism.
    public func removeCredential(of user: String, _ mechanism: ScramMechanism) async throws(ClientError) {
        try await alterCredentials(
            of: user,
            AlterUserScramCredentialsRequest(
                deletions: [.init(name: user, mechanism: mechanism.rawValue)], upsertions: []))
    }

    private func alterCredentials(
        of user: String, _ request: AlterUserScramCredentialsRequest
    ) async throws(ClientError) {
        let _: Bool = try await ask(
            request,
            refusal: { response, broker in
                let result = response.results.first { $0.user == user }
                return Self.failure(
                    .alterUserScramCredentials, broker, "user \(user)",
                    result?.errorCode ?? .unknownServerError, result?.errorMessage)
            }, { _, _ in true })
    }
}
