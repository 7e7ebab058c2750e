import Base
package import ClusterRules
internal import ClusterTools
package import DMQClient

/// Finds brokers that run, but advertise an address that this client cannot reach, as in a container whose
/// port is published under another number. A broker that is down has another cause, and is left out.
package struct AddressCheck {
    package private(set) var unreachable: [UnreachableBroker] = []
    /// The nodes that a bootstrap server reaches.
    package private(set) var contacts: [NodeContact] = []

    /// - Parameter milliseconds: for each of two rounds of requests.
    package init(_ cluster: ClusterDescription, _ admin: Admin, milliseconds: Int64) async {
        let bootstrap = admin.bootstrapAddresses
        let online = cluster.brokers.filter { !$0.isFenced }
        let byAddress = Dictionary(grouping: online, by: \.endpoint)
        // At most one broker can respond at an address, and clients cannot tell which one.
        unreachable = online.filter { byAddress[$0.endpoint]?.count != 1 }.map {
            UnreachableBroker(id: $0.id, address: "\($0.endpoint)", reason: "so does another broker")
        }
        if !unreachable.isEmpty { return }
        var brokers = online.filter { !bootstrap.contains($0.endpoint) }
        if brokers.isEmpty { return }
        contacts = (try? await admin.contacts(at: bootstrap, milliseconds: milliseconds) { _ in true }) ?? []
        if let contact = contacts.first {
            brokers = brokers.filter { $0.id == contact.node || contact.peers[$0.id] == .answered }
        } else if brokers.count < online.count {
            return
        }
        let addresses = Set(brokers.map(\.endpoint))
        let results = (try? await admin.clusterIDs(at: addresses, milliseconds: milliseconds)) ?? [:]
        let failed = brokers.compactMap { broker in
            Self.fault(results[broker.endpoint], at: broker.endpoint, cluster).map {
                UnreachableBroker(id: broker.id, address: "\(broker.endpoint)", reason: $0)
            }
        }
        // Kafka does not tell which nodes run, nor does dmq without Describe on the cluster. But one of them
        // has just described the cluster.
        if !contacts.isEmpty || failed.count == online.count { unreachable = failed }
    }

    private static func fault(
        _ result: Result<String?, ClientError>?, at address: NodeAddress, _ cluster: ClusterDescription
    ) -> String? {
        switch result {
        case .success(let id?)? where id != cluster.clusterID: "another cluster responds there"
        case .failure(.link(.unreachable(let attempts)))?:
            attempts.last.map { String($0.trimmingPrefix("\(address): ")) }
        case .failure(.link(.timedOut))?: "no response"
        case .failure(.link(.insecure(_, let reason)))?: reason
        default: nil
        }
    }
}

/// Prints the result of an `AddressCheck` at the first failure to connect to a broker. A producer or consumer
/// would otherwise keep trying for minutes before it says anything.
final class AddressWatch: Sendable {
    private let check = Locked<Task<Void, Never>?>(nil)
    private let admin: Admin
    /// Gets the warning, although the client's thread may start the check.
    private let host = CommandHost.current

    init(_ client: Client) {
        admin = Admin(client)
        admin.onUnreachableBroker { [weak self] in self?.startCheck() }
    }

    /// Does nothing if the check has been started before.
    func startCheck() {
        let (admin, host) = (admin, host)
        check.withLock { task in
            if task != nil { return }
            task = Task(executorPreference: host.executor) {
                await CommandHost.$current.withValue(host) { await Self.warn(admin) }
            }
        }
    }

    /// Waits for a check that has been started.
    func waitForCheck() async { await check.withLock { $0 }?.value }

    private static func warn(_ admin: Admin) async {
        let limit = Admin.contactMilliseconds
        if await admin.knownBrokers().allSatisfy(admin.bootstrapAddresses.contains) { return }
        guard let cluster = try? await admin.within(milliseconds: limit).describeCluster() else { return }
        let brokers = await AddressCheck(cluster, admin, milliseconds: limit).unreachable
        if let finding = UnreachableBroker.finding(brokers) { Terminal.complain(finding.line) }
    }
}
