public import Base
internal import ClusterMetadata
package import LogStorage
package import NodeLinks
package import RecordFormat
package import Security
public import Settings
package import SystemIO
package import Transport

/// What the parts of a node take of the settings.
extension BrokerConfiguration {
    /// Nil without an authorizer.
    package var accessPolicy: AccessPolicy? {
        guard settings[BrokerSettings.authorizer] == .standard else { return nil }
        return AccessPolicy(
            superUsers: superUsers,
            allowsEveryoneWithoutEntries: settings[BrokerSettings.allowsEveryoneWithoutEntries].isSet)
    }

    package var laneSettings: LaneSettings {
        var result = LaneSettings(laneCount: laneCount)
        result.requestMemoryByteCount = memory.requestByteCount
        result.responseMemoryByteCount = memory.responseByteCount
        result.socketMemoryByteCount = memory.socketByteCount
        result.keptMemoryByteCount = memory.keptByteCount
        return result
    }

    package var appendQueue: AppendQueueChoice {
        switch settings[BrokerSettings.backEnd] {
        case .automatic: .auto
        case .ring: .ioUring
        case .epoll: .epoll
        }
    }

    package var transport: TransportSettings {
        var result = TransportSettings()
        result.maximumFrameByteCount = settings[BrokerSettings.socketRequestMaximumBytes]
        result.requestsInFlightPerConnection = settings[BrokerSettings.queuedMaximumRequests]
        let idle = settings[BrokerSettings.connectionsMaximumIdleMilliseconds]
        result.idleMilliseconds = idle < 0 ? .max : idle
        let stall = settings[BrokerSettings.connectionsMaximumStallMilliseconds]
        result.stallMilliseconds = stall < 0 ? .max : stall
        result.listenBacklog = settings[BrokerSettings.socketListenBacklog]
        let sent = settings[BrokerSettings.socketSendBufferBytes]
        if sent > 0 { result.socket.sendBufferByteCount = sent }
        let received = settings[BrokerSettings.socketReceiveBufferBytes]
        if received > 0 { result.socket.receiveBufferByteCount = received }
        return result
    }

    package var logStore: LogStoreConfiguration {
        var result = LogStoreConfiguration(directoryPaths: allDirectoryPaths)
        result.metadataOnlyPath = metadataOnlyPath
        result.journalPath = journalPath
        result.lostJournalNames = settings[BrokerSettings.lostJournals]
        result.diskTimeoutMilliseconds = settings[BrokerSettings.diskTimeoutMilliseconds]
        result.nodeID = nodeID
        result.newClusterID = newClusterID ?? derivedClusterID
        result.reserveByteCount = settings[BrokerSettings.diskReserveBytes]
        result.recycleByteCount = settings[BrokerSettings.segmentRecycleBytes]
        result.recoveryThreadsPerDirectory = settings[BrokerSettings.recoveryThreads]
        let openSegments = settings[BrokerSettings.maximumOpenSegments]
        if openSegments == 0 { result.descriptorLimit = try? OpenFileLimit.current() }
        result.openSegmentLimit =
            openSegments > 0
            ? openSegments
            : FileBudget.limit(descriptors: result.descriptorLimit, mappings: MappingLimit.current())
        return result
    }

    /// - Parameter settings: the current ones, which may have changed since the start.
    package func cleaner(_ settings: SettingValues) -> CleanerConfiguration {
        var result = CleanerConfiguration()
        result.threadCount = settings[BrokerSettings.cleanerThreads]
        result.dedupeByteCount =
            MemoryBudget(settings, availableByteCount: memory.byteCount).compactionByteCount
        result.loadFactor = settings[BrokerSettings.cleanerLoadFactor]
        result.bufferByteCount = settings[BrokerSettings.cleanerBufferBytes]
        let rate = settings[BrokerSettings.cleanerBytesPerSecond]
        result.bytesPerSecond = rate == .greatestFiniteMagnitude ? nil : rate
        result.backoffMilliseconds = settings[BrokerSettings.cleanerBackoffMilliseconds]
        return result
    }

    /// Whether the settings say how clients reach a listener.
    func isAdvertised(_ listener: String) -> Bool {
        advertised.contains { $0.name == listener }
            || listeners.contains { $0.name == listener && !$0.bind.isWildcard }
    }

    package func securityProtocol(of listener: String) -> SecurityProtocol {
        listeners.first { $0.name == listener }?.securityProtocol ?? .plaintext
    }

    /// What the cluster is told of this node's addresses, for the listeners that are to be told of.
    /// - Parameter port: that the listener of a name was bound to.
    package func endpoints(hostName: String, port: (String) -> UInt16?) -> [ListenerAddress] {
        listeners.filter { !$0.isController }.compactMap { listener in
            listener.advertised.map { told in
                ListenerAddress(
                    name: listener.name,
                    address: HostAndPort(
                        host: told.host.isEmpty ? hostName : told.host,
                        port: told.port == 0 ? port(listener.name) ?? 0 : told.port))
            }
        }
    }
}

/// The other nodes of the cluster.
extension BrokerConfiguration {
    /// Of the connections to brokers.
    package var links: LinkConfiguration {
        var result = commonLinks
        result.login = security.brokers
        result.tls = security.tls.brokers
        return result
    }

    /// Of the connections to controllers.
    package var controllerLinks: LinkConfiguration {
        var result = commonLinks
        result.login = security.controllers
        result.tls = security.tls.controllers
        return result
    }

    private var commonLinks: LinkConfiguration {
        var result = LinkConfiguration(clientID: Self.clientIDPrefix + "\(nodeID)")
        result.connectMilliseconds = 2_000
        result.requestMilliseconds = 5_000
        // Others wait for votes and metadata, so reconnect quickly to a node that returns.
        result.backoffMilliseconds = 10
        result.longestBackoffMilliseconds = 250
        return result
    }

    private static let clientIDPrefix = "dmq-node-"

    /// The node that calls itself so when it asks others; nil for clients.
    static func nodeID(ofClient name: String?) -> Int32? {
        guard let name, name.hasPrefix(clientIDPrefix) else { return nil }
        return Int32(name.dropFirst(clientIDPrefix.count))
    }

    /// The listener to which this node connects on controllers.
    var controllerListenerName: String { quorumListeners.first ?? "CONTROLLER" }

    /// Where the other members of the quorum reach this node, for each of its controller listeners (KIP-853):
    /// as `advertised.listeners` says, else as `controller.quorum.voters` does, else where it listens.
    /// - Parameter port: that the listener of a name was bound to.
    package func controllerEndpoints(hostName: String, port: (String) -> UInt16?) -> [KRaftVoter.Endpoint] {
        let named = quorumListeners.compactMap { name in listeners.first { $0.name == name } }
        let own = named.isEmpty ? Array(listeners.prefix(1)) : named
        let configured = voters.first { $0.nodeID == nodeID }?.address
        let meant = configured.flatMap { address in own.first { $0.hasPort(address.port) } } ?? own.first
        return own.map { listener in
            let isSaid = advertised.contains { $0.name == listener.name }
            let told =
                (isSaid || listener != meant ? nil : configured) ?? listener.advertised ?? listener.bind
            let isAnyHost = told.host.isEmpty || told.isWildcard
            let machine = listener == meant ? hostName : configured?.host ?? hostName
            return KRaftVoter.Endpoint(
                name: listener.name, host: isAnyHost ? machine : told.host,
                port: told.port == 0 ? port(listener.name) ?? 0 : told.port)
        }
    }

    /// Where the settings say that controllers are. The metadata log says it too, but not of voters that have
    /// moved while this node was away.
    var knownControllers: [(nodeID: Int32?, address: HostAndPort)] {
        bootstrapServers.map { (nil, $0) }
            + voters.filter { $0.nodeID != nodeID && $0.address.port != 0 }.map { ($0.nodeID, $0.address) }
    }

    /// As one of `knownControllers` a node has an ID that no node has.
    static func knownControllerID(_ number: Int) -> Int32 { -2 - Int32(clamping: number) }

    func knownController(_ id: Int32) -> (nodeID: Int32?, address: HostAndPort)? {
        if id > -2 { return nil }
        let (known, number) = (knownControllers, Int(-2 - id))
        return known.indices.contains(number) ? known[number] : nil
    }

    /// What a new cluster of several nodes is called, on which they agree without having met: by its voters.
    /// Nil: each draws one of its own.
    var derivedClusterID: String? {
        if voters.count < 2 { return nil }
        let text = voters.sorted { $0.nodeID < $1.nodeID }.map { "\($0.nodeID)@\($0.address)" }
            .joined(separator: ",")
        var halves: [UInt64] = [0xCBF2_9CE4_8422_2325, 0x8422_2325_CBF2_9CE4]
        // FNV-1a, twice from different beginnings.
        for byte in text.utf8 {
            for half in halves.indices { halves[half] = (halves[half] ^ UInt64(byte)) &* 0x100_0000_01B3 }
        }
        return UniqueID(high: halves[0], low: halves[1]).description
    }
}

extension LogLevelChoice {
    /// As loggers take it.
    public var level: LogLevel {
        switch self {
        case .debug: .debug
        case .info: .info
        case .warn: .warn
        case .error: .error
        }
    }
}
