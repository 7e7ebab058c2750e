import Foundation
import Testing

/// A broker on machines that differ from the one that runs the tests: `clients/host.py`.
@Suite("Brokers on other kinds of machines", .serialized)
struct HostTests {
    @Test("kernel TLS is not used where the kernel offers it")
    func kernelTLS() throws { try run("kernel-tls") }

    @Test("the truststore for an issuer replaces the system's authorities")
    func truststore() throws { try run("truststore") }

    @Test("a silent issuer delays no login at another listener")
    func silentIssuer() throws { try run("silent-issuer") }

    private func run(_ name: String) throws {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-host-\(UUID())")
        defer { try? FileManager.default.removeItem(at: directory) }
        let (status, output) = try ClientScript(name: "host.py").run([
            name, "--program", RunningBroker.program.path, "--directory", directory.path,
        ])
        #expect(status == 0, "\(output)")
    }
}
