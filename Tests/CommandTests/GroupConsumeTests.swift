import Foundation
import SimulationKit
import Testing

/// `dmq consume` with several topics, patterns and groups, against a broker that runs.
@Suite("dmq consume with topics and groups")
struct GroupConsumeTests {
    private func broker() throws -> BrokerProcess {
        try BrokerProcess(["group.initial.rebalance.delay.ms=0", "num.partitions=4"])
    }

    /// Writes numbers to all partitions of a topic.
    private func write(_ numbers: ClosedRange<Int>, _ topic: String, _ broker: BrokerProcess) throws {
        let lines = numbers.map { "\($0):\($0)\n" }.joined()
        let written = try broker.dmq("produce", topic, "--key-separator", ":", input: lines)
        #expect(written.status == 0, "\(written.errors)")
    }

    @Test("several topics and patterns are read together")
    func topics() throws {
        let broker = try broker()
        for topic in ["events-1", "events-2", "other"] {
            try broker.dmq("produce", topic, input: "\(topic)\n")
        }
        #expect(try broker.dmq("consume", "events-*", "-e").lines.sorted() == ["events-1", "events-2"])
        #expect(try broker.dmq("consume", "other", "events-?", "-e").lines.count == 3)
        #expect(try broker.dmq("consume", "other", "--from-time", "1h", "-e").lines == ["other"])
        #expect(try broker.dmq("consume", "other", "--from-time", "2100-01-01", "-e").lines.isEmpty)
        let nothing = try broker.dmq("consume", "x*", "-e")
        #expect(nothing.status == 1 && nothing.errors.contains("no topic matches 'x*'"))
    }

    @Test("a group continues after its last record, also with a member of another client")
    func group() throws {
        let broker = try broker()
        try write(1...50, "t", broker)
        let first = try broker.dmq("consume", "t", "--group", "g", "-e")
        #expect(
            first.status == 0 && first.lines.compactMap { Int($0) }.sorted() == Array(1...50),
            "\(first.errors)")
        #expect(try broker.dmq("consume", "t", "--group", "g", "-e").lines.isEmpty)
        try write(51...60, "t", broker)
        #expect(try broker.dmq("consume", "t", "--group", "g", "-n", "3").lines.count == 3)
        // Only what was printed is committed.
        let rest = try broker.kcat(["-G", "g", "-q", "-e", "t"])
        #expect(rest.lines.count == 7, "\(rest.text)")
        let described = try #require(try broker.dmq("group", "describe", "g", "--json").objects().first)
        let offsets = try #require(described["offsets"] as? [NSDictionary])
        #expect(offsets.count == 4 && offsets.allSatisfy { $0["lag"] as? Int == 0 })
        #expect((described["members"] as? [NSDictionary])?.isEmpty == true)
    }

    /// A `dmq consume` that runs until it is told to stop.
    private final class Reader {
        private let process: Process
        let directory = TemporaryDirectory()

        init(_ broker: BrokerProcess, _ arguments: [String]) throws {
            process = Process()
            process.executableURL = URL(fileURLWithPath: "/usr/bin/perl")
            // Threads of tests block signals, and their children would do so too.
            let unblock = "sigprocmask(SIG_UNBLOCK, POSIX::SigSet->new(SIGTERM)); exec @ARGV"
            process.arguments = ["-MPOSIX", "-e", unblock, Programs.built("dmq").path, "consume"] + arguments
            process.standardInput = FileHandle.nullDevice
            process.environment = ["DMQ_BOOTSTRAP": broker.address]
            for name in ["out", "err"] { try Data().write(to: URL(fileURLWithPath: directory / name)) }
            process.standardOutput = try FileHandle(forWritingTo: URL(fileURLWithPath: directory / "out"))
            process.standardError = try FileHandle(forWritingTo: URL(fileURLWithPath: directory / "err"))
            try process.run()
        }

        var numbers: [Int] {
            let text = (try? String(contentsOfFile: directory / "out", encoding: .utf8)) ?? ""
            return text.split(separator: "\n").compactMap { Int($0) }
        }

        /// Stops the program as Ctrl-C does.
        func stop() {
            kill(process.processIdentifier, SIGTERM)
            process.waitUntilExit()
        }

        deinit { if process.isRunning { kill(process.processIdentifier, SIGKILL) } }
    }

    @Test("two members share the partitions; when one stops, the other gets all of them at once")
    func sharing() throws {
        let broker = try broker()
        try broker.dmq("topic", "create", "t")
        func members() throws -> [Int] {
            let described = try broker.dmq("group", "describe", "g", "--members", "--json").objects().first
            return ((described?["members"] as? [NSDictionary]) ?? [])
                .map { ($0["partitions"] as? [String])?.count ?? 0 }.sorted()
        }
        func wait(_ what: String, until isTrue: () throws -> Bool) throws {
            // Each look is a program's run, or takes a file.
            for _ in Attempts() {
                if try isTrue() { return }
                try broker.dmq("topic", "list")
            }
            Issue.record("\(what)")
            throw CancellationError()
        }
        let first = try Reader(broker, ["t", "--group", "g"])
        try wait("the first member has all partitions") { try members() == [4] }
        let second = try Reader(broker, ["t", "--group", "g"])
        try wait("both members have partitions") { try members() == [2, 2] }
        try write(1...100, "t", broker)
        try wait("all records are printed") { (first.numbers + second.numbers).count >= 100 }
        #expect((first.numbers + second.numbers).sorted() == Array(1...100))
        #expect(!first.numbers.isEmpty && !second.numbers.isEmpty)
        first.stop()
        // Without a message of the member the coordinator would wait for its session to end.
        #expect(try members().count == 1)
        try wait("the second member has all partitions") { try members() == [4] }
        let before = second.numbers.count
        try write(101...140, "t", broker)
        try wait("the second member prints them all") { second.numbers.count >= before + 40 }
        #expect(second.numbers.suffix(40).sorted() == Array(101...140))
        second.stop()
        #expect(try broker.dmq("consume", "t", "--group", "g", "-e").lines.isEmpty)
    }
}
