import Base
import SystemIO

/// The answer of a node to `/metrics`.
struct MetricsPage {
    fileprivate let lines: [ArraySlice<UInt8>]

    /// The samples of a metric, whatever their labels.
    func values(_ name: String) -> [Double] {
        let (space, brace) = (UInt8(ascii: " "), UInt8(ascii: "{"))
        return lines.filter { $0.prefix { $0 != space && $0 != brace }.elementsEqual(name.utf8) }.compactMap {
            $0.split(separator: space).last.flatMap { Double(String(decoding: $0, as: UTF8.self)) }
        }
    }

    func sum(_ name: String) -> Double { values(name).reduce(0, +) }
}

extension TestedCluster {
    func metrics(of node: Int) throws -> MetricsPage {
        MetricsPage(lines: try page("/metrics", of: node).split(separator: UInt8(ascii: "\n")))
    }

    /// The response to a GET request, with its head. `WebRequest` would refuse more than 1 MiB.
    func page(_ route: String, of node: Int) throws -> [UInt8] {
        let socket = try Socket.connect(port: UInt16(clamping: port(of: node)))
        let request = "GET \(route) HTTP/1.0\r\nHost: 127.0.0.1:\(port(of: node))\r\n\r\n"
        try socket.send(BufferSlice(IOBuffer(copying: Array(request.utf8))))
        let buffer = IOBuffer(byteCount: 256 << 10)
        var response: [UInt8] = []
        while case let count = try socket.receive(into: buffer, 0..<buffer.byteCount), count > 0 {
            response += [UInt8](copying: buffer.bytes(0..<count))
        }
        guard response.dropFirst("HTTP/1.1 ".count).starts(with: "200".utf8) else {
            throw BenchmarkError.broker("\(route): \(String(decoding: response.prefix(1000), as: UTF8.self))")
        }
        return response
    }
}
