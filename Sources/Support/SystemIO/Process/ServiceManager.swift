internal import CLinux
internal import Glibc

/// The manager that has started this process as a service of `Type=notify`; see sd_notify(3).
public struct ServiceManager: Sendable {
    /// A path, or with `@` an abstract name.
    private let address: String

    /// Fails if no manager listens.
    public init?() {
        guard let text = ProcessEnvironment.value("NOTIFY_SOCKET"),
            text.hasPrefix("/") || text.hasPrefix("@"),
            text.utf8.count < MemoryLayout.size(ofValue: sockaddr_un().sun_path)
        else { return nil }
        address = text
    }

    /// Ends the manager's wait for the start. A later call only replaces the status, a line for people.
    public func noteReady(status: String) throws(IOError) { try send("READY=1\nSTATUS=\(status)\n") }

    /// Says that the process has begun to end by itself.
    public func noteStopping() throws(IOError) { try send("STOPPING=1\nSTATUS=stopping\n") }

    private func send(_ message: String) throws(IOError) {
        var target = sockaddr_un()
        target.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &target.sun_path) { path in
            path.copyBytes(from: address.utf8)
            if address.hasPrefix("@") { path[0] = 0 }
        }
        let length = socklen_t(MemoryLayout<sa_family_t>.size + address.utf8.count)
        let kind = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
        let descriptor = try SystemCall.run(.open, address) { socket(AF_UNIX, kind, 0) }
        defer { close(descriptor) }
        _ = try SystemCall.run(.write, address) {
            withUnsafeBytes(of: target) { bytes in
                let name = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
                return sendto(descriptor, message, message.utf8.count, Int32(MSG_NOSIGNAL), name, length)
            }
        }
    }
}
