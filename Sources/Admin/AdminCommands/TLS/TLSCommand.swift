internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import SystemIO

/// `dmq tls`: certificates for tests and first steps with TLS.
enum TLSCommand {
    private enum Action: String, CommandAction {
        case makeTestCertificates = "make-test-certificates"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        switch action {
        case .makeTestCertificates: try makeTestCertificates(command)
        }
    }

    private static func makeTestCertificates(_ command: ParsedCommand) throws -> Int32 {
        let directory = try absolute(command.arguments.first ?? defaultDirectory)
        let certificates = try TestCertificates(
            directory: directory, hosts: command.texts("host"), user: command.text("user"),
            days: command.integer("days"))
        try certificates.write()
        let output = Output()
        try output.line("\(directory):")
        for (name, meaning) in certificates.files { try output.line("  \(name)  \(meaning)") }
        try output.flush()
        return 0
    }

    private static let defaultDirectory = "certificates"

    private static let description = CommandDescription(
        name: "tls", summary: "Makes certificates for tests.",
        subcommands: [
            CommandDescription(
                name: "make-test-certificates",
                summary: "Makes a CA, a certificate for nodes, one for a client, and their properties.",
                options: [
                    CommandOption(
                        "host", .text, placeholder: "NAME", repeats: true,
                        summary:
                            "a name or address of the nodes, for the certificate [localhost and this machine]"
                    ),
                    CommandOption(
                        "user", .text, placeholder: "NAME", default: "client",
                        summary: "the name in the client's certificate; its principal is User:CN=NAME"),
                    CommandOption(
                        "days", .integer(1...3650), default: "365", summary: "how long certificates are valid"
                    ),
                ],
                arguments: CommandArguments(
                    "DIRECTORY", count: 0...1, "where the files go [\(defaultDirectory)]"),
                examples: [
                    CommandExample("dmq tls make-test-certificates", "for nodes on this machine"),
                    CommandExample(
                        "dmq tls make-test-certificates certs --host node1 --host node2", "for two nodes"),
                ],
                notes: [
                    "If the directory has a CA already, it issues the new certificates. The keys have no "
                        + "password: use your own CA for anything that matters."
                ])
        ])

    private static func absolute(_ path: String) throws -> String {
        if path.hasPrefix("/") { return path }
        guard let here = Machine.currentDirectory else {
            throw CommandFailure("the current directory is not known; name the directory with its whole path")
        }
        return "\(here)/\(path)"
    }
}
