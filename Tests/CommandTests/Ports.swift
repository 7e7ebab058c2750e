import Foundation

/// Keeps test processes that run at the same time from choosing the same ports.
enum Ports {
    /// The first of three ports that stay reserved until this process ends. Connections to them are refused
    /// unless a node listens there. The kernel gives outgoing connections higher ones.
    static func reserve() throws -> Int {
        for first in stride(from: 20_000, to: 32_000, by: 3) where (first..<first + 3).allSatisfy(hold) {
            return first
        }
        throw POSIXError(.EADDRINUSE)
    }

    /// The bind is exclusive. SO_REUSEADDR is set after it, so that a server with that option can listen.
    private static func hold(_ port: Int) -> Bool {
        let socket = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        address.sin_port = UInt16(port).bigEndian
        let result = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(socket, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        var isOn: Int32 = 1
        if result == 0, setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &isOn, 4) == 0 { return true }
        close(socket)
        return false
    }
}
