import Foundation
import Testing

/// Kills brokers, and sends them invalid requests, for some seconds. `tools/endure` does so for minutes.
@Suite("Brokers under kills and invalid requests", .serialized)
struct EnduranceTests {
    /// Runs a script again if a signal ended it: librdkafka sometimes crashes while a consumer closes.
    private func run(_ script: String, _ arguments: [String]) throws {
        var outcome = try runOnce(script, arguments)
        for _ in 0..<2 where outcome.status > 128 { outcome = try runOnce(script, arguments) }
        #expect(outcome.status == 0, "\(outcome.output)")
    }

    private func runOnce(_ script: String, _ arguments: [String]) throws -> (status: Int32, output: String) {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-endure-\(UUID())")
        defer {
            try? FileManager.default.removeItem(at: directory)
            let siblings = directory.deletingLastPathComponent()
            for name in (try? FileManager.default.contentsOfDirectory(atPath: siblings.path)) ?? []
            where name.hasPrefix(directory.lastPathComponent + ".") {
                try? FileManager.default.removeItem(at: siblings.appendingPathComponent(name))
            }
        }
        return try ClientScript(name: script).run(
            ["--program", RunningBroker.program.path, "--directory", directory.path] + arguments)
    }

    @Test("a broker that is killed repeatedly keeps each acknowledged record once")
    func kills() throws { try run("kill.py", ["--rounds", "10"]) }

    @Test(
        "groups of several libraries get every record while members and the broker are killed",
        arguments: [
            ["--strategy", "eager"], ["--strategy", "cooperative"], ["--protocol", "consumer"],
            ["--protocol", "mixed"], ["--protocol", "mixed", "--brokers", "3"],
        ])
    func groups(options: [String]) throws {
        try run("groups.py", ["--seconds", "8", "--kill-broker"] + options)
    }

    @Test("a static member that returns keeps its partitions without a rebalance")
    func staticMembers() throws { try run("groups.py", ["--static"]) }

    @Test("every input is in the output once, although workers and the broker are killed")
    func transactions() throws { try run("transactions.py", ["--seconds", "12"]) }

    @Test(
        "a controller that is killed or paused is replaced, and acknowledged topics are kept",
        arguments: [3, 5])
    func controllers(voters: Int) throws {
        try run("cluster.py", ["--rounds", "4", "--voters", "\(voters)"])
    }

    @Test("a committed transaction is complete after one that was aborted without responses")
    func aborts() throws { try run("aborts.py", []) }

    @Test("every input is in the output once on three brokers, any of which is killed")
    func transactionsOfSeveralBrokers() throws {
        try run(
            "transactions.py", ["--seconds", "12", "--brokers", "3", "--libraries", "confluent,version2"])
    }

    @Test("nothing acknowledged is lost while replicated brokers are killed, paused and cut off")
    func failover() throws { try run("failover.py", ["--seconds", "15"]) }

    @Test("three brokers and their clients with TLS and certificates on all connections, killed and paused")
    func failoverWithTLS() throws { try run("failover.py", ["--seconds", "15", "--tls"]) }

    @Test("a broker that is stopped has no record refused: the next leader takes it")
    func handover() throws { try run("interruption.py", ["--rounds", "3", "--signal", "TERM"]) }

    @Test("consumers read from the replica in their rack; lags are reported, and throttles are kept to")
    func replicas() throws { try run("replicas.py", []) }

    @Test(
        "damaged replicas are repaired, and after a crash of all replicas one damaged disk loses no record")
    func outage() throws { try run("outage.py", []) }

    @Test("metrics are those of the documentation, dashboards and alerts, and lags what consumers then read")
    func monitoring() throws {
        let rewrites = ProcessInfo.processInfo.environment["DMQ_REWRITE_PAGES"] != nil
        try run("monitoring.py", rewrites ? ["--rewrite"] : [])
    }

    @Test("a collector gets metrics, spans and the metrics of clients, and cannot delay the broker")
    func telemetry() throws { try run("telemetry.py", []) }

    @Test("the console shows every page of two brokers, searches, moves a partition and elects its leader")
    func consolePages() throws { try run("console_pages.py", []) }

    @Test("leases and keys are linearizable while their three nodes are killed and paused")
    func coordination() throws { try run("coordination.py", ["--seconds", "12"]) }

    @Test("invalid and slow requests neither stop the broker nor delay other clients")
    func hostile() throws { try run("hostile.py", ["--seconds", "10", "--idle", "300"]) }
}
