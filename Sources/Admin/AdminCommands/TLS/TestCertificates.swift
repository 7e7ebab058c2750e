import Base
internal import CommandSupport
import SystemIO

/// The files of `dmq tls make-test-certificates`.
struct TestCertificates {
    let directory: String
    let hosts: [String]
    let user: String
    let days: Int

    init(directory: String, hosts: [String], user: String, days: Int) throws {
        self.directory = directory
        self.user = user
        self.days = days
        if hosts.isEmpty {
            let own = ["localhost", "127.0.0.1", "::1"]
            self.hosts = own + (own.contains(Machine.hostName) ? [] : [Machine.hostName])
        } else {
            self.hosts = hosts
        }
    }

    /// Names and meanings, for people.
    var files: [(name: String, meaning: String)] {
        [
            ("ca.pem                ", "the CA, which all sides trust"),
            ("ca.key                ", "its private key"),
            ("node.pem              ", "certificate and key of nodes: \(hosts.joined(separator: ", "))"),
            ("client.pem            ", "certificate and key of the client \(user)"),
            ("node.properties       ", "settings of TLS, to be added to server.properties"),
            ("client.properties     ", "for dmq --config and Kafka's tools"),
            ("librdkafka.properties ", "for kcat -F and other clients with librdkafka"),
        ]
    }

    func write() throws {
        try PosixFileSystem().createDirectory(directory)
        let authority = try authority()
        let node = try authority.issue(hosts[0], .node(hosts: hosts), days: days)
        let client = try authority.issue(user, .client, days: days)
        try write("ca.pem", authority.pem.certificate)
        try write("ca.key", authority.pem.key)
        try write("node.pem", node.certificate + node.key)
        try write("client.pem", client.certificate + client.key)
        try write(
            "node.properties",
            stores("node.pem") + "# Clients without a certificate are let in; required keeps them out.\n"
                + "ssl.client.auth=requested\n")
        try write("client.properties", "security.protocol=SSL\n" + stores("client.pem"))
        try write(
            "librdkafka.properties",
            """
            security.protocol=SSL
            ssl.ca.location=\(directory)/ca.pem
            ssl.certificate.location=\(directory)/client.pem
            ssl.key.location=\(directory)/client.pem

            """)
    }

    private func stores(_ name: String) -> String {
        """
        ssl.keystore.type=PEM
        ssl.keystore.location=\(directory)/\(name)
        ssl.truststore.type=PEM
        ssl.truststore.location=\(directory)/ca.pem

        """
    }

    /// The CA of an earlier call, or a new one.
    private func authority() throws -> CertificateAuthority {
        let paths = ["ca.pem", "ca.key"].map { "\(directory)/\($0)" }
        let files = PosixFileSystem()
        guard try paths.allSatisfy({ try files.attributes(of: $0) != nil }) else {
            return try CertificateAuthority(name: "dmq test CA", days: 3650)
        }
        let sources = try paths.map { try TLSSource(setting: "the CA", path: $0, bytes: SmallFile.read($0)) }
        return try CertificateAuthority(certificate: sources[0], key: sources[1])
    }

    /// Only the owner can read the file, as most hold keys.
    private func write(_ name: String, _ text: String) throws {
        try SmallFile.write("\(directory)/\(name)", Array(text.utf8), isPrivate: true)
    }
}
