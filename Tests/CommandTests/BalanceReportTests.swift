import CommandLineKit
import KafkaProtocol
import Testing

@testable import AdminCommands
@_spi(Commands) @testable import DMQClient

@Suite("The output of dmq cluster balance")
struct BalanceReportTests {
    private func report(_ state: String, _ change: (inout BalanceResponse) -> Void = { _ in })
        -> BalanceReport
    {
        var response = BalanceResponse(state: state)
        change(&response)
        return BalanceReport(status: BalanceStatus(response))
    }

    @Test("the first line has the state, the bytes and the time that are left")
    func headline() {
        #expect(report("balanced").summary == ["balanced: nothing needs to move"])
        var moving = report("moving") {
            ($0.moveCount, $0.runningCount, $0.remainingBytes) = (12, 3, 3 << 30)
            ($0.copyBytesPerSecond, $0.remainingMilliseconds) = (40 << 20, 77_000)
        }
        #expect(
            moving.headline
                == "moving: 12 moves left, 3 running, 3.00 GiB to copy at 40.0 MiB/s, about 1m 17s")
        moving.isDryRun = true
        #expect(moving.headline.hasPrefix("dry run: 12 moves, 3.00 GiB to copy"))
    }

    @Test("what holds moves up comes next, with its remedy")
    func blockers() {
        let blocked = report("blocked") {
            $0.blockers = [.init(cause: "no-space", message: "no broker has room", remedy: "add a disk")]
        }
        #expect(
            blocked.summary == [
                "blocked: the balancer needs your help", "held up: no broker has room; add a disk",
            ])
    }

    @Test("brokers show what the plan changes, and empty columns are left out")
    func tables() {
        let shown = report("moving") {
            $0.brokers = [
                .init(
                    brokerID: 3, state: "absent", isDraining: true, replicaCount: 8, plannedReplicaCount: 0)
            ]
            $0.moves = [
                .init(
                    topic: "t", action: "copy", reason: "drain", sourceID: 3, targetID: 4, bytes: 900,
                    remainingBytes: 500, isRunning: true)
            ]
        }
        #expect(
            shown.brokers.lines == [
                "broker  state             leads  replicas  size     in    out",
                "     3  absent, draining      0    8 -> 0   0 B  0 B/s  0 B/s",
            ])
        #expect(shown.moves.lines.last == "t-0        replica 3 -> 4  drain     500 B  running")
    }
}
