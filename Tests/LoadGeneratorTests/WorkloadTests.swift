import Base
import DMQClient
import RecordFormat
import Testing

@testable import LoadGenerator

@Suite("Workload and driver files")
struct WorkloadTests {
    private func workload(_ bytes: [UInt8]) throws(LoadError) -> Workload {
        try WorkloadFile(YAMLMapping(bytes, path: "w.yaml")).workload()
    }

    private func refusal(_ body: () throws -> Void) -> String {
        #expect(throws: LoadError.self, performing: body)?.description ?? ""
    }

    @Test(
        "each built-in workload is a valid file with a rate of its own, whose properties have an effect",
        arguments: BuiltInWorkload.all.map(\.name))
    func builtIn(name: String) throws {
        let workload = try WorkloadFile.read(name)
        #expect(workload.name == name && !workload.findsRate && workload.reads)
        var settings = ClientSettings(access: ClientConfiguration(bootstrapServers: []))
        #expect(try settings.set(workload.clientProperties, readsQueue: false).isEmpty)
    }

    @Test("a file is read however an editor has saved it")
    func savedForms() throws {
        let text =
            "# note\r\nname: \"größe\"\r\n\r\nmessageSize: 1_024 # bytes\r\nproducerRate: 0\r\npayloadFile:"
        let wide = text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        for bytes in [Array(text.utf8), [0xEF, 0xBB, 0xBF] + text.utf8, [0xFF, 0xFE] + wide, wide] {
            let read = try workload(bytes)
            #expect(read.name == "größe" && read.payload.meanByteCount == 1024 && read.findsRate)
        }
    }

    @Test(
        "what is wrong is named with its line",
        arguments: [
            (
                "partitionPerTopic: 3",
                "line 3: unknown key \"partitionPerTopic\"; did you mean partitionsPerTopic?"
            ),
            ("topics: many", "line 3: topics is \"many\", but it must be a whole number from 1"),
            ("keyDistributor: RANDOM", "line 3: keyDistributor is \"RANDOM\", but it must be one of NO_KEY"),
            ("backlogDrainRatio: nan", "line 3: backlogDrainRatio"),
            ("messageSize: 200", "line 3: \"messageSize\" is already set in line 2"),
            ("topics: [1, 2]", "line 3: a list or a mapping"), ("topics: 1: 2", "line 3: mapping values"),
            ("name: \u{1}", "line 3: control characters"), ("payloadFile: /nowhere", "line 3: payloadFile"),
            ("keyCount: 5", "line 3: keyCount"), ("driverClass: a", "give it with --driver"),
            ("expectsTLS: maybe", "line 3: expectsTLS is \"maybe\", but it must be true or false"),
            ("clientConfig: |\n  acks=1\n  linger.ms=\\u12", "line 5: "),
        ])
    func faults(line: String, message: String) {
        let found = refusal { _ = try workload(Array("# head\nmessageSize: 100\n\(line)\n".utf8)) }
        #expect(found.contains(message), "\(found)")
    }

    @Test("a changed file is read or refused", arguments: 1...3 as ClosedRange<UInt64>)
    func mutations(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let alphabet = Array("0123456789-.e: \n&*[]{}|>\"'#!?".utf8) + [0, 0xFF]
        let outcomes = (0..<300).map { _ in
            let place = Int(random.next() % UInt64(BuiltInWorkload.all.count))
            var bytes = Array(BuiltInWorkload.all[place].text.utf8)
            for _ in 0...random.next() % 3 {
                bytes.insert(
                    alphabet[Int(random.next() % UInt64(alphabet.count))],
                    at: Int(random.next() % UInt64(bytes.count)))
            }
            return (try? workload(bytes)) != nil
        }
        #expect(outcomes.contains(true) && outcomes.contains(false))
    }

    @Test("a driver's properties have their effect, or are named with their lines")
    func driver() throws {
        let text = """
            producerConfig: |
              compression.zstd.level=7
              compression.type=zstd
              linger.ms=3
              retries=2
            commonConfig: |
              linger.ms=9
            consumerConfig: |
              enable.auto.commit=false
              isolation.level=strict
            """
        let properties = try DriverFile(YAMLMapping(Array(text.utf8), path: "d.yaml")).properties
        var settings = ClientSettings(access: ClientConfiguration(bootstrapServers: []))
        let warnings = try settings.set(properties.dropLast(), readsQueue: false)
        #expect(warnings == ["d.yaml, line 5: retries has no effect"])
        #expect(settings.producer.compressionLevel == 7 && settings.producer.lingerMilliseconds == 3)
        #expect(settings.group.commitMilliseconds == 100)
        #expect(
            refusal { _ = try settings.set(properties, readsQueue: false) }.hasPrefix(
                "d.yaml, line 10: isolation.level"))
    }

    @Test("a workload's properties keep their lines, and --set replaces all of them")
    func clientProperties() throws {
        let text = "messageSize: 100\nclientConfig: |\n  acks=1\n  compression.type=lz4\n"
        func properties(_ changes: String...) throws -> [String] {
            let changes = try changes.map { try GivenValue(pair: $0, option: "--set") }
            let file = try WorkloadFile(YAMLMapping(Array(text.utf8), path: "w.yaml"), changes: changes)
            return try file.workload().clientProperties.map { "\($0.origin): \($0.name) \($0.text)" }
        }
        #expect(try properties() == ["w.yaml, line 3: acks 1", "w.yaml, line 4: compression.type lz4"])
        #expect(try properties("clientConfig=linger.ms=7") == ["--set: linger.ms 7"])
        #expect(try properties("clientConfig=").isEmpty)
    }

    @Test("the lists and rates of Kafka's tools become options")
    func habits() {
        let line = "--throughput -1 --producer-props a=1 b=2 --date-format y --topic t --throughput=50.0"
        let habits = KafkaHabits(line.split(separator: " ").map(String.init))
        #expect(habits.arguments == ["-X", "a=1", "-X", "b=2", "--topic", "t", "--rate", "50"])
        #expect(habits.warnings == ["--date-format has no effect"])
    }

    @Test("every partition has a reader, and every reader a partition", arguments: 1...9, 1...9)
    func shares(partitionCount: Int, consumerCount: Int) {
        let partitions = (0..<partitionCount).map { TopicPartition(topic: "t", partition: Int32($0)) }
        let shares = (0..<consumerCount).map {
            LoadedConsumer.share(of: partitions, place: $0, count: consumerCount)
        }
        #expect(Set(shares.flatMap { $0 }) == Set(partitions))
        #expect(shares.allSatisfy { !$0.isEmpty })
        if consumerCount <= partitionCount { #expect(shares.reduce(0) { $0 + $1.count } == partitionCount) }
    }
}
