import Base
internal import ClusterTools
import Settings
internal import TextFormats

/// A cluster as a JSON file describes it, the same file for all nodes:
///
///     {"services": {
///         "metadata-services": [{"id": 1, "host": "10.0.0.1", "port": 9093, "url": "http://10.0.0.1:9093"}],
///         "storage-services": [{"id": 1, "host": "10.0.0.1", "port": 9092, "url": "http://10.0.0.1:9092"}]}}
///
/// Metadata services are controllers, storage services brokers. A node in both lists has both roles.
struct Topology {
    struct Service {
        let id: Int32
        let address: HostAndPort
    }

    let controllers: [Service]
    let brokers: [Service]
    /// The settings for `controller.electionTimeoutMs`, which apply unless another source has them.
    private(set) var defaults: [(key: String, value: String)] = []
    /// Sentences about the keys that have no effect.
    private var remarks: [String] = []

    private static let electionKey = "controller.electionTimeoutMs"
    private static let lists = ["metadata-services", "storage-services"]

    init(_ bytes: [UInt8], path: String) throws {
        let root: OrderedJSON
        do throws(JSONError) {
            root = try OrderedJSON.parseDocument(bytes)
        } catch {
            throw CommandFailure("\(path) is not JSON: \(error)")
        }
        func read(_ name: String) throws -> [Service] {
            guard let list = root["services"]?[name]?.array else {
                throw CommandFailure("\(path) has no list services.\(name)")
            }
            return try list.enumerated().map { number, entry in
                guard let id = Self.number(entry["id"]).flatMap({ Int32(exactly: $0) }), id >= 0,
                    let host = entry["host"]?.text, !host.isEmpty,
                    let port = Self.number(entry["port"]).flatMap({ UInt16(exactly: $0) }), port > 0
                else {
                    throw CommandFailure(
                        "\(path): services.\(name)[\(number)] needs an id, a host and a port from 1 to 65535")
                }
                return Service(id: id, address: HostAndPort(host: host, port: port))
            }
        }
        controllers = try read("metadata-services")
        brokers = try read("storage-services")
        if controllers.isEmpty { throw CommandFailure("\(path): services.metadata-services is empty") }
        review(root, at: [])
    }

    /// Applies the election time-out, and notes each key that is not read. Values are not shown, because
    /// such files have secrets too.
    private mutating func review(_ value: OrderedJSON, at keys: [String]) {
        let name = keys.joined(separator: ".")
        if name == Self.electionKey {
            guard let number = Self.number(value), number >= 1, number <= Int32.max else {
                return remarks.append("\(name) has no effect: it must be 1 to \(Int32.max) milliseconds")
            }
            // Raft's one time-out is two in Kafka: for a silent leader, and for an election without a winner.
            defaults = [BrokerSettings.quorumFetchMilliseconds, BrokerSettings.quorumElectionMilliseconds]
                .map { ($0.name, "\(number)") }
        } else if name == "metadata.sync.syncTimeoutMs" {
            remarks.append(
                "\(name) has no effect: brokers follow the metadata log all the time; see "
                    + "\(BrokerSettings.sessionMilliseconds.name) and "
                    + BrokerSettings.registrationMilliseconds.name)
        } else if case .object(let fields) = value {
            for (key, field) in fields.sorted(by: { $0.key < $1.key }) { review(field, at: keys + [key]) }
        } else if keys.count == 2, keys[0] == "services", Self.lists.contains(keys[1]) {
            let unused = NameSet((value.array ?? []).flatMap(Self.unusedKeys))
            remarks += unused.sorted().map {
                "\(name)[].\($0) has no effect: a service is its id, host and port"
            }
        } else {
            remarks.append("\(name) has no effect: give other settings with --config or --set")
        }
    }

    /// A `url` that repeats the host and the port is true, and needs no remark.
    private static func unusedKeys(of service: OrderedJSON) -> [String] {
        guard case .object(let fields) = service else { return [] }
        let url = "http://\(fields["host"]?.text ?? ""):\(number(fields["port"]) ?? 0)"
        let used = ["id", "host", "port"] + (fields["url"]?.text == url ? ["url"] : [])
        return fields.map(\.key).filter { !used.contains($0) }
    }

    /// A whole number. Templates of deployment tools often put quotes around it, and some programs write 1.0.
    private static func number(_ value: OrderedJSON?) -> Int64? {
        switch value {
        case .number(let digits): Int64(digits) ?? Double(digits).flatMap { Int64(exactly: $0) }
        case .text(let text): Int64(text)
        default: nil
        }
    }

    /// The settings of one node.
    ///
    /// A node listens on its host where that is an address of the machine, such as 127.0.0.1. Names are for
    /// others: on many machines their own name stands for a loopback address.
    ///
    /// - Parameter isLocal: whether the machine has an address.
    /// - Returns: the settings, and remarks for the log.
    func settings(
        of nodeID: Int32, path: String, isLocal: (String) -> Bool
    ) throws -> (settings: [(key: String, value: String)], notes: [String]) {
        let controller = controllers.first { $0.id == nodeID }
        let broker = brokers.first { $0.id == nodeID }
        guard controller != nil || broker != nil else {
            let known = Set((controllers + brokers).map(\.id)).sorted().map { "\($0)" }.joined(
                separator: ", ")
            throw CommandFailure("\(path) has no service with the id \(nodeID); it has \(known)")
        }
        var listeners: [(name: String, address: HostAndPort)] = []
        if let broker { listeners.append(("PLAINTEXT", broker.address)) }
        // With one port for both, requests for the controller use the brokers' listener.
        let isShared = controller?.address == broker?.address
        if let controller, !isShared { listeners.append(("CONTROLLER", controller.address)) }
        var notes: [String] = []
        let binds = listeners.map { name, address in
            let host = address.host == "localhost" ? "127.0.0.1" : address.host
            if isLocal(host) { return "\(name)://\(HostAndPort(host: host, port: address.port))" }
            if host.allSatisfy({ $0.isNumber || $0 == "." }) || host.contains(":") {
                notes.append("\(host) is not an address of this machine: \(name) listens on all addresses")
            }
            return "\(name)://:\(address.port)"
        }
        let roles = [broker.map { _ in "broker" }, controller.map { _ in "controller" }].compactMap { $0 }
        let voters = controllers.map { "\($0.id)@\($0.address)" }
        var result = [
            (key: BrokerSettings.nodeID.name, value: "\(nodeID)"),
            (BrokerSettings.processRoles.name, roles.joined(separator: ",")),
            (BrokerSettings.quorumVoters.name, voters.joined(separator: ",")),
            (BrokerSettings.listeners.name, binds.joined(separator: ",")),
            (
                BrokerSettings.advertisedListeners.name,
                listeners.map { "\($0.name)://\($0.address)" }.joined(separator: ",")
            ),
        ]
        if listeners.contains(where: { $0.name == "CONTROLLER" }) {
            result.append((BrokerSettings.controllerListenerNames.name, "CONTROLLER"))
        }
        return (result, notes + remarks.map { "\(path): \($0)" })
    }
}
