import Settings

/// The defaults that differ from those of the release before, for `dmq server --check`.
struct ChangedDefaults {
    static let release = "0.8.0"

    /// The node's settings from all sources, by key.
    private let texts: [String: String]
    private let listensLocally: Bool

    /// - Parameter listensLocally: whether the node serves only this machine because no setting names a host.
    init(_ settings: SettingValues, listensLocally: Bool) {
        texts = settings.texts(in: .file).merging(settings.texts(in: .commandLine)) { $1 }
        self.listensLocally = listensLocally
    }

    /// A sentence with the upgrade step for each change that concerns the node.
    var sentences: [String] {
        let hasKerberos: Bool = texts.contains {
            $0.key.hasSuffix("sasl.jaas.config") && $0.value.contains("Krb5LoginModule")
        }
        let hasPeers: Bool = has("controller.quorum.voters") || has("controller.quorum.bootstrap.servers")
        let table: [(concernsNode: Bool, sentence: String)] = [
            (
                listensLocally,
                "only this machine is served; for all addresses, set listeners=PLAINTEXT://:9092, or give "
                    + "--listen :PORT"
            ),
            (
                !has("authorizer.class.name"),
                "without authorizer.class.name, the node does not start if its cluster has ACLs or an "
                    + "authorizer; set the key, or set it empty"
            ),
            (
                lacksExpectation(of: "issuer"),
                "a key set needs the issuer of its tokens; set sasl.oauthbearer.expected.issuer"
            ),
            (
                lacksExpectation(of: "audience"),
                "a key set needs the audience of its tokens; set sasl.oauthbearer.expected.audience"
            ),
            (
                hasPeers && has("sasl.jaas.config") && !has("controller.listener.names")
                    && !has("super.users"),
                "only nodes may read the metadata log; if nodes log in as different users, add them to "
                    + "super.users"
            ),
            (
                hasKerberos && !has("sasl.enabled.mechanisms"),
                "a listener with Kerberos takes no passwords; to allow them, set sasl.enabled.mechanisms"
            ),
            (
                !has("offsets.retention.minutes"),
                "offsets last at least as long as the default retention; for 7 days, set "
                    + "offsets.retention.minutes=10080"
            ),
            (
                !has("dmq.set.aside.ms"),
                "set-aside records last at least as long as the default retention; to limit that, set "
                    + "dmq.set.aside.ms"
            ),
            (
                !has("log.cleaner.max.compaction.lag.ms"),
                "compacted topics are compacted after segment.ms, also without new records; a large "
                    + "log.cleaner.max.compaction.lag.ms postpones that"
            ),
            (
                !has("dmq.record.validation"),
                "compressed batches are validated, which takes CPU time; dmq.record.validation=uncompressed "
                    + "skips that"
            ),
            (true, "new files and directories are private; run tools that read them as the node's user"),
        ]
        return table.filter(\.concernsNode).map(\.sentence)
    }

    private func lacksExpectation(of claim: String) -> Bool {
        has("sasl.oauthbearer.jwks.endpoint.url") && !has("sasl.oauthbearer.expected.\(claim)")
            && !has("sasl.oauthbearer.allow.unverified.\(claim)")
    }

    /// Whether a key is set for the node, or for one of its listeners.
    private func has(_ key: String) -> Bool { texts.keys.contains { $0 == key || $0.hasSuffix("." + key) } }
}
