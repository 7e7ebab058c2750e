internal import BrokerCore
internal import Settings
internal import SystemIO
internal import Transport

/// Binds the configured listeners to their ports.
struct ListenerBinding {
    /// Creates the listener of a name at an address.
    let listen: (String, SocketAddress) throws(IOError) -> Transport.Listener

    private static let portWaits = 40
    private static let portWaitNanoseconds: UInt64 = 50_000_000

    func bind(_ configured: [Settings.Listener]) throws(BrokerStartError) -> [Transport.Listener] {
        var bound: [Transport.Listener] = []
        for listener in configured {
            let addresses: [SocketAddress]
            do throws(IOError) {
                addresses = try SocketAddress.resolve(
                    host: listener.bind.host, port: listener.bind.port)
            } catch {
                throw .unresolved(host: listener.bind.host, error)
            }
            guard let address = addresses.first else { continue }
            do throws(IOError) {
                bound.append(try bind(listener.name, at: address))
            } catch {
                throw .listener(
                    name: listener.name, address: "\(address)",
                    holder: error.errno == .addressInUse ? PortHolder.describe(port: address.port) : nil,
                    error)
            }
        }
        return bound
    }

    private func bind(_ name: String, at address: SocketAddress) throws(IOError) -> Transport.Listener {
        var waits = Self.portWaits
        while true {
            do throws(IOError) {
                return try listen(name, address)
            } catch {
                // The kernel may close the sockets of a killed process only after its descriptors have gone.
                // Until then the port is in use, and no process holds it.
                guard error.errno == .addressInUse, waits > 0, PortHolder.describe(port: address.port) == nil
                else { throw error }
                waits -= 1
                Pause().wait(nanoseconds: Self.portWaitNanoseconds)
            }
        }
    }
}
