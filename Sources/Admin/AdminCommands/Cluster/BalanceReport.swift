import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
internal import TextFormats

/// The status of the balancer for people and as JSON. The first line has the state, the next ones the
/// blockers, and tables with the details follow.
struct BalanceReport {
    let status: BalanceStatus
    /// The status is a plan that was not started.
    var isDryRun = false

    /// The state, with what is left to do.
    var headline: String {
        let moves = counted(status.moveCount, "move")
        if isDryRun {
            return "dry run: " + (status.moveCount == 0 ? "nothing would move" : moves + remainder)
        }
        let running = status.runningCount > 0 ? ", \(status.runningCount) running" : ""
        let left = status.moveCount > 0 ? "; \(moves) left\(running)\(remainder)" : ""
        return switch status.state {
        case .balanced: "balanced: nothing needs to move"
        case .moving: "moving: \(moves) left\(running)\(remainder)"
        case .waiting: "waiting: the balancer goes on by itself\(left)"
        case .blocked: "blocked: the balancer needs your help\(left)"
        case .paused: "paused: dmq cluster balance --resume goes on\(left)"
        case .off: "off: dmq.balancer.enable is false, and dmq cluster balance --start balances once\(left)"
        }
    }

    /// `, 1.20 GiB to copy at 40.0 MiB/s, about 31.0 s`
    var remainder: String {
        guard status.remainingByteCount > 0 else { return "" }
        var text = ", \(ByteCountText.format(status.remainingByteCount)) to copy"
        if status.runningCount > 0, status.copyBytesPerSecond > 0 {
            text += " at \(Self.rate(status.copyBytesPerSecond))"
        }
        if let milliseconds = status.remainingMilliseconds {
            let nanoseconds = UInt64.nanoseconds(milliseconds: max(milliseconds, 1000))
            text += ", about \(DurationText.format(nanoseconds: nanoseconds))"
        }
        return text
    }

    /// What holds moves up, each with its remedy.
    var blockerLines: [String] {
        // In a balanced cluster they are only about moves that the operator has chosen to do without.
        let label = status.state == .balanced ? "note" : "held up"
        return status.blockers.map { "\(label): \($0.message)" + ($0.remedy.isEmpty ? "" : "; \($0.remedy)") }
    }

    /// For a line of progress: the first blocker if nothing moves, otherwise `remainder`.
    var outlook: String {
        guard status.state != .moving, let blocker = status.blockers.first else { return remainder }
        return "; \(blocker.message)"
    }

    /// The headline, what holds moves up, and what limits them.
    var summary: [String] {
        var lines = [headline] + blockerLines
        if status.runningCount > 0, let limit = status.throttleBytesPerSecond {
            lines.append("note: to protect producers, each broker receives at most \(Self.rate(limit))")
        }
        if status.includesLoad {
            lines.append("note: replicas are also copied to even out traffic and sizes")
        }
        if status.placedByHandCount > 0 {
            lines.append(
                "note: \(counted(status.placedByHandCount, "partition")) placed by hand; "
                    + "--release leaves them to the balancer")
        }
        return lines
    }

    /// Columns without any content are left out.
    var brokers: TextTable {
        func change(_ now: String, _ planned: String) -> String {
            now == planned ? now : "\(now) -> \(planned)"
        }
        typealias Column = (
            title: String, alignment: TextTable.Alignment, cell: (BalanceStatus.Broker) -> String
        )
        let all: [Column] = [
            ("broker", .right, { "\($0.id)" }), ("rack", .left, { $0.rack ?? "" }),
            (
                "state", .left,
                { $0.state.rawValue + ($0.isDraining && $0.state != .draining ? ", draining" : "") }
            ),
            ("leads", .right, { change("\($0.leaderCount)", "\($0.plannedLeaderCount)") }),
            ("replicas", .right, { change("\($0.replicaCount)", "\($0.plannedReplicaCount)") }),
            (
                "size", .right,
                { change(ByteCountText.format($0.byteCount), ByteCountText.format($0.plannedByteCount)) }
            ),
            ("in", .right, { Self.rate($0.bytesInPerSecond) }),
            ("out", .right, { Self.rate($0.bytesOutPerSecond) }), ("note", .left, { $0.detail ?? "" }),
        ]
        let columns = all.filter { column in status.brokers.contains { !column.cell($0).isEmpty } }
        var table = TextTable(columns: columns.map { ($0.title, $0.alignment) })
        for broker in status.brokers { table.append(columns.map { $0.cell(broker) }) }
        return table
    }

    var moves: TextTable {
        var table = TextTable(columns: [
            ("partition", .left), ("move", .left), ("reason", .left), ("to copy", .right), ("state", .left),
        ])
        for move in status.moves {
            table.append([
                "\(move.partition)", Self.words(move), move.reason,
                move.byteCount > 0 ? ByteCountText.format(move.remainingByteCount) : "-",
                move.isRunning ? "running" : "planned",
            ])
        }
        return table
    }

    private static func words(_ move: BalanceStatus.Move) -> String {
        if let source = move.sourcePlace, let target = move.targetPlace {
            return "\(move.action) \(source) -> \(target) on broker \(move.source)"
        }
        return "\(move.action == "copy" ? "replica" : move.action) \(move.source) -> \(move.target)"
    }

    private static func rate(_ bytesPerSecond: Int64) -> String {
        "\(ByteCountText.format(bytesPerSecond))/s"
    }

    func writeText(_ output: Output) throws {
        for line in summary { try output.line(line) }
        if !status.brokers.isEmpty { try output.write(Array(("\n" + brokers.shown).utf8)) }
        if status.moves.isEmpty { return }
        try output.write(Array(("\n" + moves.shown).utf8))
        let more = status.moveCount - status.moves.count
        if more > 0 { try output.line("and \(more) more; --moves N lists more") }
    }
}
