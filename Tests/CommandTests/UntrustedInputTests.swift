import Foundation
import Testing

@Suite("Pipes, endless input and hostile names on the command line")
struct UntrustedInputTests {
    /// Runs a line of bash, in which `$0` is `dmq`.
    private func shell(_ line: String, _ broker: BrokerProcess? = nil) throws -> Finished {
        try Programs.run(
            URL(fileURLWithPath: "/bin/bash"), ["-c", line, Programs.built("dmq").path],
            environment: broker.map { ["DMQ_BOOTSTRAP": $0.address] } ?? [:])
    }

    @Test("settings, topologies and client properties are read from pipes")
    func pipes() throws {
        let wrong = try shell(#""$0" server --check --config <(echo num.partitions=banana)"#)
        #expect(wrong.status == 1 && wrong.text.contains("banana"), "\(wrong.text)")
        // An empty text would be refused for its first column.
        let topology = try shell(#""$0" server --check --set node.id=1 --topology <(echo '{"a": banana}')"#)
        #expect(topology.errors.contains("line 1, column 7"), "\(topology.errors)")
        let client = try shell(#""$0" user list --timeout 1s --config <(echo security.protocol=banana)"#)
        #expect(client.status == 2 && client.errors.contains("BANANA"), "\(client.errors)")
    }

    @Test("a keystore and a truststore are read from pipes, though two listeners use them")
    func keys() throws {
        let directory = TemporaryDirectory()
        let checked = try shell(
            """
            cd \(directory.path) && "$0" tls make-test-certificates keys > /dev/null && "$0" server --check \
            --set listeners=A://127.0.0.1:1,B://127.0.0.1:2 --set listener.security.protocol.map=A:SSL,B:SSL \
            --set inter.broker.listener.name=A --set ssl.keystore.type=PEM --set ssl.truststore.type=PEM \
            --set ssl.keystore.location=<(cat keys/node.pem) --set ssl.truststore.location=<(cat keys/ca.pem)
            """)
        #expect(checked.status == 0, "\(checked.text) \(checked.errors)")
    }

    @Test("a password is the first line of a pipe, whose end is not waited for")
    func openPipe() throws {
        let broker = try BrokerProcess()
        // The shell keeps the pipe open for writing.
        let added = try shell(
            """
            cd \(broker.directory.path) && mkfifo pipe && exec 3<>pipe && echo wonder >&3 &&
            timeout -s KILL 30 "$0" user add alice --password-file pipe
            """, broker)
        #expect(added.status == 0, "\(added.errors)")
        #expect(try broker.dmq("user", "list").text.contains("alice"))
    }

    @Test("endless input is refused at the limit")
    func endless() throws {
        let broker = try BrokerProcess()
        // A sanitizer cannot start with limited memory.
        let canLimit = try shell(#"ulimit -d 2000000; "$0" --help"#, broker).status == 0
        // Without the limit the command ends for lack of memory, with another message.
        for (line, words) in [
            ("server --check --config /dev/zero", "more than 1"),
            ("user list --config /dev/zero", "too large"),
            ("user add alice --password-file /dev/zero", "longer than 4096 bytes"),
            ("user add alice < /dev/zero", "longer than 4096 bytes"),
            ("produce t --whole-file --file /dev/zero", "longer than 64"),
            ("produce t < <(echo first; cat /dev/zero)", "longer than 64"),
        ] {
            let refused = try shell((canLimit ? "ulimit -d 2000000; " : "") + #""$0" "# + line, broker)
            #expect(refused.status != 0 && refused.errors.contains(words), "\(line): \(refused.errors)")
        }
        #expect(try broker.dmq("consume", "t", "--exit").lines == ["first"])
    }

    @Test("control characters in names are escaped in tables, lines and errors")
    func escapes() throws {
        let broker = try BrokerProcess(["offsets.topic.num.partitions=1"])
        let (name, shown) = ("a\nb\u{1B}[31m", #"a\nb\u001b[31m"#)
        try broker.dmq("topic", "create", "t")
        try broker.dmq("group", "reset-offsets", name, "-t", "t", "--to-earliest", "--execute")
        for arguments in [
            ["group", "list"], ["group", "describe", name], ["group", "delete", name],
            ["user", "remove", name],
        ] {
            let finished = try broker.dmq(arguments)
            let all = finished.text + finished.errors
            #expect(all.contains(shown) && !all.contains("\u{1B}"), "\(arguments): \(all)")
        }
    }
}
