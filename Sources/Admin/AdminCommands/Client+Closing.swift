import DMQClient

extension Client {
    /// Runs `body`, and closes the client afterwards, also after an error.
    func closing<Value>(after body: (Client) async throws -> Value) async throws -> Value {
        do {
            let value = try await body(self)
            await close()
            return value
        } catch {
            await close()
            throw error
        }
    }

    /// Runs `body` with a new client of the same configuration, which does not announce its retries.
    /// - Parameter servers: replace the bootstrap servers.
    func withTwin<Value>(servers: [String]? = nil, _ body: (Admin) async throws -> Value) async throws
        -> Value
    {
        var own = configuration
        (own.bootstrapServers, own.noBrokerReached) = (servers ?? own.bootstrapServers, nil)
        return try await Client(own).closing { try await body(Admin($0)) }
    }
}
