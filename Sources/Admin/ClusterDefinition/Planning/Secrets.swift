public import DMQClient
internal import Security

/// The passwords and sensitive settings that a file refers to, and whether the cluster has these passwords.
public struct Secrets {
    /// Those whose variables are not set are missing.
    private(set) var passwords: NameDictionary<String> = [:]
    private(set) var settings: NameDictionary<String> = [:]
    /// By user. Passwords that cannot be compared are missing.
    private(set) var checks: NameDictionary<(mechanism: ScramMechanism, isRight: Bool)> = [:]

    /// Reads files and variables.
    /// - Parameter needsFiles: false if a missing file counts like a variable that is not set.
    public init(of file: ClusterFile, needsFiles: Bool) throws(FileProblem) {
        func read(_ source: SecretSource, isPassword: Bool, _ origin: Origin) throws(FileProblem) -> String? {
            if !needsFiles, source.isMissingFile { return nil }
            do { return try source.read(isPassword: isPassword) } catch {
                throw FileProblem(origin, "\(error)")
            }
        }

        for user in file.users {
            passwords[user.name] = try read(user.password, isPassword: true, user.origin)
        }
        for setting in file.settings {
            guard case .secret(let source) = setting.value else { continue }
            settings[setting.name] = try read(source, isPassword: false, setting.origin)
        }
    }

    /// Brokers reveal neither a credential nor its salt, so each password is compared by a login. That needs
    /// a listener with SCRAM.
    public mutating func compare(with state: ClusterState, _ configuration: ClientConfiguration) async throws
    {
        guard let own = configuration.login?.mechanism else { return }
        let all = ScramMechanism.allCases
        var offered = all.filter { own == .scram($0) } + all.filter { own != .scram($0) }
        for user in state.users {
            guard let password = passwords[user.name] else { continue }
            for mechanism in offered where user.credentials[mechanism] != nil {
                var probe = configuration
                probe.login = SaslLogin(.scram(mechanism), user: user.name, password: password)
                guard let isRight = try await Self.logsIn(probe) else {
                    offered.removeAll { $0 == mechanism }
                    continue
                }
                checks[user.name] = (mechanism, isRight)
                break
            }
        }
    }

    /// Forgets the results of the comparison, after the passwords were set.
    public mutating func forgetComparison() { checks = [:] }

    /// - Returns: nil if the listener does not offer the mechanism.
    private static func logsIn(_ configuration: ClientConfiguration) async throws -> Bool? {
        let client = try Client(configuration)
        var failure: ClientError?
        do { _ = try await Admin(client).describeTopics([]) } catch { failure = error }
        await client.close()
        guard let failure else { return true }
        guard case .link(.authenticationFailed(_, _, let reason)) = failure else { throw failure }
        return reason.hasPrefix("the listener has no ") ? nil : false
    }
}
