/// A key of Kafka or of an earlier release that has no effect, with the reason and any replacement.
public struct UnservedKey: Sendable {
    /// Whether setting the key is a warning or an error. In a file, only keys that restrict access are
    /// errors, so that a file written for Kafka starts a broker. Kafka also ignores unknown keys.
    public enum Treatment: Sendable, Equatable {
        /// Always a warning.
        case ignored
        /// An error on a command line, a warning in a file.
        case refused
        /// A warning for these values, which turn the feature off. Other values are treated as `refused`.
        case refusedUnless([String])
        /// A warning for these values. Other values are an error, even in a file: ignoring them would let
        /// clients do what the setting is meant to prevent.
        case guarding(unless: [String])
    }

    /// The complete key, or a prefix of keys if `isPrefix` is true.
    public let name: String
    public let isPrefix: Bool
    public let scope: SettingScope
    public let treatment: Treatment
    /// A phrase for messages: why the key has no effect, and what to do instead.
    public let reason: String

    fileprivate init(
        _ name: String, _ treatment: Treatment, _ reason: String, scope: SettingScope = .broker
    ) {
        isPrefix = name.hasSuffix("*")
        self.name = isPrefix ? String(name.dropLast()) : name
        self.treatment = treatment
        self.reason = reason
        self.scope = scope
    }

    func refuses(_ value: String, inFile: Bool) -> Bool {
        switch treatment {
        case .ignored: false
        case .refused: !inFile
        case .refusedUnless(let values): !inFile && !values.contains(trimmed(value))
        case .guarding(let values): !values.contains(trimmed(value))
        }
    }

    /// Finds the entry for a key. An exact match takes precedence, then the longest matching prefix.
    static func matching(_ name: String, _ scope: SettingScope) -> UnservedKey? {
        // Kafka also accepts these keys per listener, or per mechanism of a listener.
        if name.hasPrefix(ListenerSetting.prefix),
            let key = ofListeners.first(where: { $0.scope == scope && name.hasSuffix("." + $0.name) })
        {
            return key
        }
        var best: UnservedKey?
        for key in all where key.scope == scope {
            if !key.isPrefix && key.name == name { return key }
            if key.isPrefix && name.hasPrefix(key.name) && key.name.utf8.count > best?.name.utf8.count ?? 0 {
                best = key
            }
        }
        return best
    }

    /// All unserved keys, in the order of docs/reference/configuration.md.
    public static let all: [UnservedKey] = guards + machine + security + plugins + past + elsewhere + ofTopics

    private static let ofListeners = guards + security.filter { $0.name.hasSuffix(".class") }

    /// Keys that restrict access. Kafka's built-in classes are accepted, because dmq behaves as they do.
    private static let guards = [
        guarding(
            "principal.builder.class", unless: ["authenticator.DefaultKafkaPrincipalBuilder"],
            "principals are the names of users; remove the key, and use "
                + "sasl.oauthbearer.sub.claim.name for tokens or ssl.principal.mapping.rules for "
                + "certificates"),
        guarding(
            "sasl.server.callback.handler.class",
            unless: [
                "plain.internals.PlainServerCallbackHandler", "scram.internals.ScramServerCallbackHandler",
                "oauthbearer.OAuthBearerValidatorCallbackHandler",
                "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
                "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
                "authenticator.SaslServerCallbackHandler",
            ],
            "checks logins itself; remove the key, and use sasl.oauthbearer.jwks.endpoint.url for "
                + "OAUTHBEARER, dmq user add for SCRAM, or user_NAME options in sasl.jaas.config for "
                + "PLAIN"),
        guarding(
            "sasl.oauthbearer.jwt.validator.class",
            unless: ["oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"],
            "tokens are checked for their signature, times, audience and issuer only; remove the "
                + "key, and use sasl.oauthbearer.jwks.endpoint.url, sasl.oauthbearer.expected.audience "
                + "and sasl.oauthbearer.expected.issuer"),
        guarding(
            "ssl.engine.factory.class", unless: ["ssl.DefaultSslEngineFactory"],
            "certificates are checked with the truststore only; remove the key, and use "
                + "ssl.keystore.location and ssl.truststore.location"),
        UnservedKey(
            "ssl.trustmanager.algorithm", .guarding(unless: ["", "PKIX", "SunPKIX", "SunX509", "X509"]),
            "OpenSSL checks certificates with the truststore only; remove the key, and use "
                + "ssl.truststore.location"),
        guarding(
            "create.topic.policy.class.name",
            "would not check new topics with this one; remove the key, and use dmq.topic.rules"),
        guarding(
            "alter.config.policy.class.name",
            "would not check changes of settings with this one; remove the key, and use dmq.topic.rules"),
    ]

    /// - Parameter classes: the accepted class names, relative to org.apache.kafka.common.security.
    private static func guarding(
        _ name: String, unless classes: [String] = [], _ behaviour: String
    ) -> UnservedKey {
        UnservedKey(
            name, .guarding(unless: [""] + classes.map { "org.apache.kafka.common.security." + $0 }),
            "dmq runs no Java classes, and \(behaviour)")
    }

    private static let lanes = "dmq serves everything on its lanes; dmq.lanes says how many"
    private static let machine = [
        UnservedKey("num.network.threads", .ignored, lanes),
        UnservedKey("num.io.threads", .ignored, lanes),
        UnservedKey("background.threads", .ignored, lanes),
        UnservedKey("num.replica.alter.log.dirs.threads", .ignored, lanes),
        UnservedKey("group.coordinator.threads", .ignored, lanes),
        UnservedKey("group.coordinator.background.threads", .ignored, lanes),
        UnservedKey("group.coordinator.append.linger.ms", .ignored, "appends share syncs without a delay"),
        UnservedKey("group.coordinator.cached.buffer.max.bytes", .ignored, "dmq has no such cache"),
        UnservedKey("offsets.load.buffer.size", .ignored, "offsets are loaded in reads of a fixed size"),
        UnservedKey(
            "transaction.state.log.load.buffer.size", .ignored, "states are loaded in reads of a fixed size"),
        UnservedKey(
            "add.partitions.to.txn.retry.backoff.ms", .ignored,
            "a waiting transaction continues as soon as the previous one has ended"),
        UnservedKey("fetch.purgatory.purge.interval.requests", .ignored, "waiting requests need no purging"),
        UnservedKey(
            "producer.purgatory.purge.interval.requests", .ignored, "waiting requests need no purging"),
        UnservedKey(
            "delete.records.purgatory.purge.interval.requests", .ignored, "waiting requests need no purging"),
        UnservedKey(
            "share.fetch.purgatory.purge.interval.requests", .ignored, "waiting requests need no purging"),
        UnservedKey(
            "producer.id.expiration.check.interval.ms", .ignored, "it follows producer.id.expiration.ms"),
        UnservedKey("unclean.leader.election.interval.ms", .ignored, "elections need no such tuning"),
        UnservedKey("controller.quorum.fetch.max.bytes", .ignored, "the quorum sizes its fetches itself"),
        UnservedKey(
            "controller.quorum.fetch.snapshot.max.bytes", .ignored, "the quorum sizes its fetches itself"),
        UnservedKey("internal.metadata.*", .ignored, "it is for Kafka's own tests"),
        UnservedKey("log.initial.task.delay.ms", .ignored, "background work begins with the node"),
        UnservedKey("replica.socket.receive.buffer.bytes", .ignored, "the kernel sizes these buffers"),
        UnservedKey("controller.socket.timeout.ms", .ignored, "the quorum's time-outs apply"),
        UnservedKey("socket.connection.setup.timeout.ms", .ignored, "the quorum's time-outs apply"),
        UnservedKey("socket.connection.setup.timeout.max.ms", .ignored, "the quorum's time-outs apply"),
        UnservedKey("request.timeout.ms", .ignored, "the quorum's time-outs apply"),
        UnservedKey("controller.performance.*", .ignored, "dmq has its own metrics"),
        UnservedKey("server.max.startup.time.ms", .ignored, "startup has no time limit"),
    ]

    private static let tokenOptions =
        "a node has clientId, clientSecret and scope in listener.name.NAME.oauthbearer.sasl.jaas.config"
    private static let openSSL = "OpenSSL needs no such setting"
    private static let security = [
        UnservedKey(
            "early.start.listeners", .ignored, "no listener serves clients before the metadata are known"),
        UnservedKey("security.providers", .ignored, "OpenSSL computes all hashes"),
        UnservedKey("ssl.provider", .ignored, openSSL),
        UnservedKey("ssl.keymanager.algorithm", .ignored, openSSL),
        UnservedKey("ssl.secure.random.implementation", .ignored, openSSL),
        UnservedKey("ssl.allow.san.changes", .ignored, "new certificates may have any names"),
        UnservedKey(
            "sasl.jaas.config", .ignored,
            "a node has one for each listener: listener.name.NAME.MECHANISM.sasl.jaas.config"),
        UnservedKey("sasl.kerberos.*", .ignored, "a node renews its tickets itself, as its JAAS entry says"),
        UnservedKey("sasl.oauthbearer.jwt.*", .ignored, "dmq runs no Java classes"),
        UnservedKey(
            "sasl.oauthbearer.assertion.*", .ignored, "nodes get tokens with clientId and clientSecret"),
        UnservedKey("sasl.oauthbearer.client.credentials.*", .ignored, tokenOptions),
        UnservedKey("sasl.oauthbearer.scope", .ignored, tokenOptions),
        UnservedKey(
            "sasl.login.callback.handler.class", .ignored,
            "nodes get their tokens from sasl.oauthbearer.token.endpoint.url"),
        UnservedKey(
            "oauth.*", .ignored,
            "it belongs to Strimzi; use sasl.oauthbearer.jwks.endpoint.url and the other "
                + "sasl.oauthbearer settings"),
        UnservedKey(
            "strimzi.authorization.*", .ignored,
            "permissions come from access control lists only; see dmq acl add"),
        UnservedKey("sasl.login.*", .ignored, "logins need no such setting"),
        UnservedKey("sasl.client.callback.handler.class", .ignored, "dmq runs no Java classes"),
        UnservedKey("password.encoder.*", .ignored, "dmq keeps no passwords"),
        UnservedKey(
            "listener.name.*", .ignored, "the key cannot be set per listener, or has no effect in dmq"),
    ]

    private static let plugins = [
        UnservedKey(
            "client.quota.callback.class", .refusedUnless([""]),
            "dmq runs no Java classes; remove the key, and use dmq quota set"),
        UnservedKey(
            "config.providers", .refusedUnless([""]), "variables are not expanded; write the values out"),
        UnservedKey("config.providers.*", .ignored, "variables are not expanded"),
        UnservedKey("metric.reporters", .ignored, "dmq runs no Java classes; scrape /metrics"),
        UnservedKey("metrics.*", .ignored, "dmq has its own metrics"),
        UnservedKey("auto.include.jmx.reporter", .ignored, "there is no Java virtual machine"),
        UnservedKey("kafka.metrics.*", .ignored, "dmq has its own metrics"),
        UnservedKey("confluent.*", .ignored, "it belongs to another product"),
    ]

    private static let format = "dmq writes record batches of version 2, as Kafka does since 0.11"
    private static let zookeeper = "dmq keeps its metadata itself"
    private static let past = [
        UnservedKey(
            "zookeeper.metadata.migration.enable", .refusedUnless(["false"]),
            "migrate the cluster to KRaft with Kafka first"),
        UnservedKey("zookeeper.*", .ignored, zookeeper),
        UnservedKey("broker.id.generation.enable", .ignored, "set node.id"),
        UnservedKey("reserved.broker.max.id", .ignored, "node.id may be any number"),
        UnservedKey("control.plane.listener.name", .ignored, "see controller.listener.names"),
        UnservedKey("inter.broker.protocol.version", .ignored, "nodes agree on versions by themselves"),
        UnservedKey("log.message.format.version", .ignored, format),
        UnservedKey("log.message.downconversion.enable", .ignored, format),
        UnservedKey(
            "log.message.timestamp.difference.max.ms", .refused,
            "set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"),
        UnservedKey(
            "host.name", .refused, "Kafka has ignored it since 3.0; set listeners=PLAINTEXT://HOST:PORT"),
        UnservedKey("port", .refused, "Kafka has ignored it since 3.0; set listeners=PLAINTEXT://HOST:PORT"),
        UnservedKey(
            "advertised.host.name", .refused,
            "Kafka has ignored it since 3.0; set advertised.listeners=PLAINTEXT://HOST:PORT"),
        UnservedKey(
            "advertised.port", .refused,
            "Kafka has ignored it since 3.0; set advertised.listeners=PLAINTEXT://HOST:PORT"),
        UnservedKey("quota.producer.default", .refused, "set the quota of all clients instead"),
        UnservedKey("quota.consumer.default", .refused, "set the quota of all clients instead"),
        UnservedKey("dmq.huge.pages.enable", .ignored, "the kernel's settings decide about huge pages"),
    ]

    private static let paced = "the size of a group decides how often its assignment is computed"
    private static let builtIn = "tiered storage is built in; see dmq.remote.storage.url"
    private static let untuned = "share groups need no such tuning"
    private static let elsewhere = [
        UnservedKey("remote.log.storage.manager.*", .ignored, builtIn),
        UnservedKey("remote.log.metadata.*", .ignored, builtIn),
        UnservedKey("remote.log.index.file.*", .ignored, builtIn),
        UnservedKey("remote.log.manager.thread.pool.size", .ignored, builtIn),
        UnservedKey("remote.log.manager.follower.thread.pool.size", .ignored, builtIn),
        UnservedKey("remote.log.manager.task.retry.*", .ignored, builtIn),
        UnservedKey("remote.log.manager.copy.quota.*", .ignored, builtIn),
        UnservedKey("remote.log.manager.fetch.quota.*", .ignored, builtIn),
        UnservedKey("remote.log.reader.max.pending.tasks", .ignored, builtIn),
        UnservedKey("follower.fetch.last.tiered.offset.enable", .ignored, builtIn),
        UnservedKey("remote.fetch.max.wait.ms", .ignored, builtIn),
        UnservedKey("group.share.assignors", .ignored, untuned),
        UnservedKey("group.share.assignor.offload.enable", .ignored, untuned),
        UnservedKey("group.share.assignment.interval.ms", .ignored, untuned),
        UnservedKey("group.share.min.assignment.interval.ms", .ignored, untuned),
        UnservedKey("group.share.max.assignment.interval.ms", .ignored, untuned),
        UnservedKey("group.share.enable", .ignored, untuned),
        UnservedKey("group.share.max.groups", .ignored, untuned),
        UnservedKey("group.share.persister.class.name", .ignored, untuned),
        UnservedKey("group.share.dlq.manager.class.name", .ignored, untuned),
        UnservedKey("group.share.initialize.retry.interval.ms", .ignored, untuned),
        UnservedKey("share.coordinator.threads", .ignored, untuned),
        UnservedKey("share.coordinator.load.buffer.size", .ignored, untuned),
        UnservedKey("share.coordinator.append.linger.ms", .ignored, untuned),
        UnservedKey("share.coordinator.cached.buffer.max.bytes", .ignored, untuned),
        UnservedKey("share.coordinator.state.topic.compression.codec", .ignored, untuned),
        UnservedKey("share.coordinator.state.topic.prune.interval.ms", .ignored, untuned),
        UnservedKey("share.coordinator.cold.partition.snapshot.interval.ms", .ignored, untuned),
        UnservedKey("group.streams.*", .ignored, "there is one assignor, and no plug-in is loaded"),
        UnservedKey("group.consumer.assignment.interval.ms", .ignored, paced),
        UnservedKey("group.consumer.min.assignment.interval.ms", .ignored, paced),
        UnservedKey("group.consumer.max.assignment.interval.ms", .ignored, paced),
        UnservedKey("group.consumer.assignor.offload.enable", .ignored, paced),
        UnservedKey("group.consumer.regex.refresh.interval.ms", .ignored, "patterns follow topics at once"),
        UnservedKey(
            "transaction.two.phase.commit.enable", .refusedUnless(["false"]),
            "transactions cannot be prepared; remove the key"),
        UnservedKey(
            "controller.quorum.auto.join.enable", .refusedUnless(["false"]), "add voters by a command"),
        UnservedKey("eligible.leader.replicas.enable", .ignored, "see `dmq cluster features`"),
        UnservedKey("replication.quota.window.*", .ignored, "throttles work without windows"),
        UnservedKey(
            "alter.log.dirs.replication.quota.window.*", .ignored, "throttles work without windows"),
        UnservedKey("unstable.*", .ignored, "only released versions are served"),
    ]

    private static let ofTopics = [
        UnservedKey("message.format.version", .ignored, format, scope: .topic),
        UnservedKey("message.downconversion.enable", .ignored, format, scope: .topic),
        UnservedKey(
            "message.timestamp.difference.max.ms", .refused,
            "set message.timestamp.before.max.ms and message.timestamp.after.max.ms", scope: .topic),
        UnservedKey("confluent.*", .ignored, "it belongs to another product", scope: .topic),
    ]
}
