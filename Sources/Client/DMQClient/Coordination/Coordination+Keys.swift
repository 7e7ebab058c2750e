internal import KafkaProtocol
internal import RecordFormat

extension Coordination {
    /// Creates or changes a key.
    ///
    /// With `expectedVersion` the key must have this version; 0 means that it must not exist. With `session`
    /// a new key is deleted when the session ends.
    /// - Throws: `versionConflict`, or `keyUncertain` if the response was lost.
    @discardableResult
    public func setKey(
        _ name: String, to value: String, expectedVersion: Int64? = nil, session: CoordinationSession? = nil
    ) async throws(ClientError) -> CoordinationKey {
        let request = CoordinateRequest(
            sessionID: session?.id ?? .zero, name: name, value: value, expectedVersion: expectedVersion ?? -1)
        return CoordinationKey(try first(of: try await ask(.putKey, request).keys))
    }

    /// Deletes a key; with `expectedVersion` only if it has this version.
    /// - Returns: the deleted key; nil if there was none.
    /// - Throws: `versionConflict`, or `keyUncertain` if the response was lost.
    @discardableResult
    public func deleteKey(
        _ name: String, expectedVersion: Int64? = nil
    ) async throws(ClientError) -> CoordinationKey? {
        do throws(ClientError) {
            let request = CoordinateRequest(name: name, expectedVersion: expectedVersion ?? -1)
            return try await ask(.deleteKey, request).keys.first.map(CoordinationKey.init)
        } catch {
            if error.code == .resourceNotFound { return nil }
            throw error
        }
    }

    /// Reads a key; nil if it does not exist.
    public func key(_ name: String) async throws(ClientError) -> CoordinationKey? {
        try await ask(.readKey, CoordinateRequest(name: name)).keys.first.map(CoordinationKey.init)
    }

    /// Reads keys, ordered by name. More than 1000 keys or 1 MiB are read in parts, at different moments.
    public func keys(prefix: String = "") async throws(ClientError) -> [CoordinationKey] {
        try await pages(.readKeys, CoordinateRequest(name: prefix)) { $0.keys.last?.name }
            .flatMap(\.keys).map(CoordinationKey.init)
    }

    /// A key as it is now and after changes; nil while it does not exist.
    public func watchKey(_ name: String) -> KeyWatch<CoordinationKey?> {
        KeyWatch(coordination: self, operation: .readKey, name: name) { $0.first }
    }

    /// The keys with a prefix, as they are now and after changes.
    public func watchKeys(prefix: String) -> KeyWatch<[CoordinationKey]> {
        KeyWatch(coordination: self, operation: .readKeys, name: prefix) { $0 }
    }
}
