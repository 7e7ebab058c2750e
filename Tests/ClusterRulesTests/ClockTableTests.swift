import Base
import ClusterRules
import Testing

@Suite("The clocks of a cluster")
struct ClockTableTests {
    private let right: Int64 = 1_800_000_000_000
    private let day: Int64 = 86_400_000

    private func reading(_ node: Int32, days: Int64) -> ClockReading {
        ClockReading(node: node, shown: right + days * day, trusted: right + days * day)
    }

    /// The table of node 1 of three, at the monotonic time 0.
    private func table(days: Int64 = 0) -> ClockTable {
        var table = ClockTable(node: 1, wall: right + days * day, monotonic: 0, waitMilliseconds: 1000)
        table.expect([1, 2, 3])
        return table
    }

    @Test("the earliest clock decides, and goes on while its node is down")
    func earliest() {
        var table = table(days: 30)
        table.noteResponse([reading(2, days: 30), reading(3, days: 0)])
        table.observe(wall: right + 31 * day, monotonic: day)
        #expect(table.time.forExpiry == right + day && !table.time.isAgreed)
        #expect(Finding.ofClocks(table.readings, offline: []).map(\.nodes) == [[3]])
        table.expect([1, 2])
        #expect(table.time == ClusterTime(right + 31 * day))
    }

    @Test("the summary gives the table's time, or none", arguments: [-9, 0, 9], [-9, 0, 9])
    func summary(peerDays: Int64, jumpDays: Int64) {
        var table = table()
        #expect(table.steadyClocks == nil)
        table.noteResponse([reading(2, days: peerDays), reading(3, days: 0)])
        let wall = right + 501 + jumpDays * day
        let time = table.steadyClocks?.time(wall: wall, monotonic: 500)
        table.observe(wall: wall, monotonic: 500)
        #expect(time == (peerDays <= 0 && jumpDays == 0 ? table.time : nil))
        #expect(table.steadyClocks?.time(wall: wall, monotonic: 500) ?? table.time == table.time)
    }

    @Test("only a majority changes the timestamps of records")
    func timestamps() {
        var table = table()
        table.noteResponse([reading(2, days: 9), reading(3, days: 0)])
        #expect(table.time.forRecords == right && table.time.latest == right + 9 * day)
        table.noteResponse([reading(2, days: 9), reading(3, days: 5)])
        #expect(table.time.forRecords == right + 5 * day)
    }

    @Test("an unknown clock is awaited for a time, and not under a controller that knows no clocks")
    func waiting() {
        var (patient, mixed) = (table(), table())
        patient.noteResponse([reading(2, days: 0)])
        #expect(patient.awaited == [3] && patient.time.forExpiry == 0)
        patient.observe(wall: right + 1000, monotonic: 1000)
        #expect(patient.time.forExpiry == right + 1000)
        mixed.noteResponse([reading(2, days: -1)])
        mixed.noteResponse([])
        #expect(mixed.time == ClusterTime(right))
    }

    @Test("what a broker has heard of others only fills gaps")
    func relayed() {
        var table = table()
        let stale = [reading(2, days: 0), reading(3, days: -1)]
        table.noteHeartbeat(stale, of: 2)
        #expect(table.time.forExpiry == right - day)
        table.noteHeartbeat([reading(3, days: 0)], of: 3)
        table.noteHeartbeat(stale, of: 2)
        #expect(table.time.forExpiry == right)
    }

    @Test("a jump of all clocks counts after the wait, and a correction at once")
    func jumps() {
        var table = table(days: -1)
        table.noteResponse([2, 3].map { ClockReading(node: $0, shown: right + day, trusted: right) })
        table.observe(wall: right, monotonic: 0)
        #expect(table.time.forExpiry == right)
        table.observe(wall: right + day, monotonic: 0)
        #expect(table.readings[0].trusted == right)
        #expect(Set(Finding.ofClocks(table.readings, offline: []).map(\.code)) == [.clockJumped])
        table.observe(wall: right + day + 1000, monotonic: 1000)
        #expect(table.readings[0].trusted == right + day + 1000)
    }

    @Test("a long stop is doubted until the wait ends, another node confirms it, or the clock is set back")
    func longStop() {
        var table = ClockTable(node: 1, wall: right + 2 * day, monotonic: 50, waitMilliseconds: 1000)
        table.resume(from: right)
        table.observe(wall: right + 2 * day, monotonic: 50)
        #expect(table.time.forExpiry == right)
        var (waited, confirmed) = (table, table)
        waited.observe(wall: right + 2 * day + 1000, monotonic: 1050)
        #expect(waited.time.forExpiry == right + 2 * day + 1000)
        confirmed.noteResponse([reading(2, days: 2)])
        confirmed.observe(wall: right + 2 * day, monotonic: 50)
        #expect(confirmed.time.forExpiry == right + 2 * day)
        // An hour is an ordinary stop, but a jump for a node that runs.
        for wall in [right + day / 24, right + day / 12] {
            table.observe(wall: wall, monotonic: 50)
            #expect(table.time.forExpiry == right + day / 24)
        }
    }

    @Test("the doubt of a node that is down ends with that of the others")
    func doubtOfAbsentNode() {
        var table = table()
        table.observe(wall: right + day, monotonic: 0)
        table.noteHeartbeat([ClockReading(node: 3, shown: right + day, trusted: right)], of: 3)
        table.observe(wall: right + day + 1000, monotonic: 1000)
        table.noteHeartbeat([reading(2, days: 1)], of: 2)
        #expect(table.time.forExpiry == right + day)
    }

    @Test("a refusal fails the health check only if another clock supports the producer")
    func refusals() {
        let severities = [0, -1, 1].map {
            Finding.ofRefusedTimestamp(lead: day, [reading(1, days: 0), reading(2, days: $0)]).severity
        }
        #expect(severities == [.advice, .advice, .broken])
    }
}
