public import LogStorage
public import RaftController
public import SystemIO

/// Why a node does not start.
public enum BrokerStartError: Error, CustomStringConvertible {
    case directories(LogStoreError)
    /// The port is in use, or the address is none of this machine's.
    case listener(name: String, address: String, holder: String?, IOError)
    case unresolved(host: String, IOError)
    case system(IOError)
    /// The store of tiered storage refuses this node, or its settings are wrong.
    case objectStore(String)
    case metadata(ControllerError)

    public var description: String {
        switch self {
        case .directories(let error): "\(error)"
        case .listener(let name, let address, let holder, let error):
            "listener \(name) cannot listen on \(address): \(error)"
                + (holder.map { "; \($0) listens there" } ?? "")
                + (error.errno == .addressInUse ? "; stop it, or choose another port with --listen" : "")
        case .unresolved(let host, let error): "the host \(host) of a listener is not known: \(error)"
        case .objectStore(let reason): "tiered storage cannot be used: \(reason)"
        case .system(let error): "\(error)"
        case .metadata(let error): "\(error)"
        }
    }
}
