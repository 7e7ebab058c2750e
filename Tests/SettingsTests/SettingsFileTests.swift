import Testing

@testable import Settings

/// Files as people save and extend them, and as they come from other releases of Kafka.
@Suite("a broker's file")
struct SettingsFileTests {
    private func utf16(_ text: String, isBigEndian: Bool) -> [UInt8] {
        text.utf16.flatMap { unit in
            let bytes = [UInt8(truncatingIfNeeded: unit >> 8), UInt8(truncatingIfNeeded: unit)]
            return isBigEndian ? bytes : bytes.reversed()
        }
    }

    @Test("the same settings are read however an editor saves the file")
    func encodings() throws {
        let text = "# my settings\nnum.partitions=3\nlog.retention.hours = 100\nlog.dirs=/a,/b\n"
        let crlf = text.replacing("\n", with: "\r\n")
        let files: [[UInt8]] = [
            Array(text.utf8), Array(crlf.utf8), Array(text.replacing("\n", with: "\r").utf8),
            Array(text.dropLast().utf8), Array(text.replacing("\n", with: " \t\n").utf8),
            Array(("\u{FEFF}" + crlf).utf8), Array(text.replacing("\n", with: "\u{A0}\n").utf8),
            Array(text.replacing("\n", with: "\n\u{A0}").utf8),
            Array(text.replacing("\n", with: "\n\u{FEFF}").utf8),
            utf16("\u{FEFF}" + crlf, isBigEndian: false),
            utf16("\u{FEFF}" + crlf, isBigEndian: true), utf16(crlf, isBigEndian: false),
        ]
        for (number, file) in files.enumerated() {
            let values = try SettingValues.starting(file: file).values
            #expect(values[BrokerSettings.partitionCount] == 3, "file \(number)")
            #expect(values[TopicSettings.retentionMilliseconds] == 360_000_000, "file \(number)")
            #expect(
                values.logDirectoryPaths.count == 2 && values.logDirectoryPaths[0] == "/a", "file \(number)")
        }
    }

    @Test("spaces that only look plain do not change a key or a number")
    func spaces() throws {
        #expect(
            try startingValues("\u{A0}num.partitions\u{A0}=\u{A0}3\u{A0}")[BrokerSettings.partitionCount] == 3
        )
    }

    private func warnings(_ file: String) throws -> [String] {
        try SettingValues.starting(file: Array(file.utf8)).warnings.map(\.description)
    }

    @Test("the last of several lines for a key counts, and the others cause a warning where they differ")
    func repeated() throws {
        let file =
            "num.partitions=1\nnum.partitions=4\nlog.retention.ms=x\nlog.retention.ms=5\nnode.id=2\nnode.id=2"
        #expect(try startingValues(file)[BrokerSettings.partitionCount] == 4)
        #expect(
            try warnings(file) == [
                "line 1: num.partitions is set again in line 2, which counts",
                "line 3: log.retention.ms is set again in line 4, which counts",
            ])
    }

    @Test("keys that are not known are left out with a warning that names the nearest known one")
    func unknown() throws {
        let file = "num.partitons=3\nmy.reporter.url=http://a:1\nretention.ms=5\np\u{430}th=1\n"
        let found = try warnings(file)
        #expect(found.count == 4)
        #expect(
            found[0] == "line 1: \"num.partitons\" is not a setting of a broker; did you mean num.partitions?"
        )
        #expect(found[1].hasPrefix("line 2: \"my.reporter.url\" is not a setting of a broker"))
        #expect(
            found[2].hasPrefix(
                "line 3: retention.ms is a setting of topics; for all topics of a broker it is log."))
        #expect(try startingValues(file)[BrokerSettings.partitionCount] == 1)
        #expect(try SettingValues.starting(file: Array(file.utf8)).warnings.allSatisfy(\.isMistake))
    }

    @Test("a file that is no settings at all has a bounded number of messages")
    func foreign() throws {
        let file = (0..<5000).map { "word\($0) text" }.joined(separator: "\n")
        #expect(try warnings(file).count == 50)
    }

    @Test("a setting applies after any number of unknown keys")
    func afterUnknownKeys() throws {
        let file = (0..<60).map { "word\($0)=text\n" }.joined() + "num.partitions=7"
        #expect(try startingValues(file)[BrokerSettings.partitionCount] == 7)
    }

    @Test("keys of older releases, of plug-ins and of what dmq does not have cause warnings")
    func otherKeys() throws {
        let file = """
            broker.id=3
            zookeeper.connect=localhost:2181
            port=9092
            host.name=a
            advertised.host.name=b
            advertised.port=9092
            inter.broker.protocol.version=3.5
            ssl.keystore.location=/k
            sasl.enabled.mechanisms=PLAIN
            listener.name.internal.ssl.client.auth=none
            confluent.metrics.reporter.topic.replicas=1
            metric.reporters=a.B
            create.topic.policy.class.name=
            client.quota.callback.class=a.B
            remote.log.storage.manager.class.name=a.B
            log.message.timestamp.difference.max.ms=5
            quota.producer.default=5
            config.providers=env
            security.inter.broker.protocol=PLAINTEXT
            """
        let (values, warnings) = try SettingValues.starting(file: Array(file.utf8))
        #expect(values[BrokerSettings.nodeID] == 3)
        #expect(warnings.count == 14 && !warnings.contains { $0.isMistake })
        #expect(
            warnings[1].description
                == "line 3: port is ignored: Kafka has ignored it since 3.0; set "
                + "listeners=PLAINTEXT://HOST:PORT"
        )
        #expect(try startingValues("broker.id=-1")[BrokerSettings.nodeID] == 1)
    }

    @Test("a setting that a release has dropped is only a warning, also on a command line")
    func droppedSetting() throws {
        let key = "dmq.huge.pages.enable"
        let (_, warnings) = try SettingValues.starting(
            file: Array("\(key)=true".utf8), commandLine: [(key: key, value: "true")])
        #expect(warnings.map(\.name) == [key, key] && !warnings.contains { $0.isMistake })
    }

    @Test(
        "what would open the broker to clients that the file shuts out stays an error",
        arguments: [
            "authorizer.class.name=a.B",
            "authorizer.class.name=a.B\nsuper.users=User:admin",
            "authorizer.class.name=a.B\nallow.everyone.if.no.acl.found=false",
        ])
    func guarding(file: String) { #expect(throws: SettingErrors.self) { _ = try startingValues(file) } }

    @Test(
        "an authorizer that dmq does not have is replaced if it lets every client in",
        arguments: ["allow.everyone.if.no.acl.found=TRUE", "super.users=User:admin;User:ANONYMOUS"])
    func open(line: String) throws {
        let file = "authorizer.class.name=a.B\n\(line)"
        #expect(try warnings(file).contains { $0.contains("access control lists are enforced") })
        #expect(try startingValues(file)[BrokerSettings.authorizer] == .standard)
    }

    @Test("Kafka's own authorizer is switched on by its name, and then super users are checked")
    func authorizer() throws {
        let name = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        let values = try startingValues(
            name + "super.users= User:admin; User:CN=a,O=b ;\nallow.everyone.if.no.acl.found=yes")
        #expect(values[BrokerSettings.authorizer] == .standard)
        #expect(values.superUserNames == ["User:admin", "User:CN=a,O=b"])
        #expect(!values[BrokerSettings.allowsEveryoneWithoutEntries].isSet)
        #expect(throws: SettingErrors.self) { _ = try startingValues(name + "super.users=admin") }
        // Without an authorizer nothing reads them, as before.
        #expect(try startingValues("authorizer.class.name=\nsuper.users=admin").superUserNames == ["admin"])
    }

    @Test("a value that Kafka would ask a provider for is an error, other dollar signs are text")
    func providers() throws {
        let error = #expect(throws: SettingErrors.self) {
            _ = try startingValues("config.providers=env\nlog.dirs=${env:DATA}")
        }
        #expect(try #require(error).description.contains("write it out"))
        #expect(try startingValues("log.dirs=/a${env:DATA}").logDirectoryPaths == ["/a${env:DATA}"])
    }

    @Test("a value that is refused is quoted as an editor shows it")
    func refused() throws {
        let error = #expect(throws: SettingErrors.self) {
            _ = try startingValues("compression.type=\u{FF5A}std\u{200B}")
        }
        #expect(try #require(error).description.contains("cannot be \"\u{FF5A}std\""))
    }

    @Test("text that is not what it looks like causes a warning, and is what it is in Kafka")
    func misleading() throws {
        #expect(
            try startingValues("log.dirs=/gr\u{F6}\u{DF}e").logDirectoryPaths == [
                "/gr\u{C3}\u{B6}\u{C3}\u{9F}e"
            ])
        #expect(
            try warnings("log.dirs=/gr\u{F6}\u{DF}e")[0].hasPrefix(
                "line 1: log.dirs is \"/gr\u{C3}\u{B6}\u{C3}"))
        #expect(
            try startingValues("\u{FEFF}log.dirs=/gr\u{F6}\u{DF}e").logDirectoryPaths == ["/gr\u{F6}\u{DF}e"])
        #expect(try warnings("\u{FEFF}log.dirs=/gr\u{F6}\u{DF}e") == [])
        #expect(
            try warnings("log.dirs=\"/data\"") == [
                "line 1: log.dirs has quotes, which are a part of the value"
            ])
    }
}
