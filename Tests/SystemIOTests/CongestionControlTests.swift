import CLinux
import Foundation
import Testing

@testable import SystemIO

@Suite("Congestion control")
struct CongestionControlTests {
    private func algorithm(of socket: Socket) throws -> String {
        var name = [UInt8](repeating: 0, count: 16)
        var length = socklen_t(name.count)
        try #require(getsockopt(socket.descriptor, Int32(IPPROTO_TCP), TCP_CONGESTION, &name, &length) == 0)
        return String(decoding: name.prefix { $0 != 0 }, as: UTF8.self)
    }

    @Test("Both ends of a loopback connection use Reno")
    func loopback() throws {
        let listener = try Socket.listen()
        let client = try Socket.connect(port: try listener.port())
        #expect(try algorithm(of: client) == "reno")
        #expect(try algorithm(of: try listener.accept()) == "reno")
    }

    @Test("Sockets for other addresses keep the system's choice", arguments: ["0.0.0.0", "192.0.2.127"])
    func otherAddresses(host: String) throws {
        let address = SocketAddress(try #require(HostAddress(host)), port: 0)
        let unconnected = try Socket.open(address, isBlocking: true)
        let system = try String(contentsOfFile: "/proc/sys/net/ipv4/tcp_congestion_control", encoding: .utf8)
        #expect(try algorithm(of: unconnected) + "\n" == system)
    }

    @Test("Loopback addresses are ::1 and 127.0.0.0/8")
    func loopbackAddresses() {
        let hosts = ["127.0.0.1", "127.9.8.7", "::1", "::ffff:127.0.0.1", "128.0.0.1", "::", "::7f00:1"]
        #expect(hosts.filter { HostAddress($0)?.isLoopback == true } == Array(hosts.prefix(4)))
    }
}
