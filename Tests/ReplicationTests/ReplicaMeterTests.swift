import Testing

@testable import Replication

@Suite struct ReplicaMeterTests {
    private func take(_ meter: inout ReplicaMeter, at seconds: Int, size: Int64 = 0, isExact: Bool = false)
        -> ReplicaLoad?
    {
        let found = ReplicaLoad(byteCount: size, directory: 0, isMoving: false)
        return meter.takeChange(found, isLeader: true, isExact: isExact, now: .seconds(seconds))
    }

    @Test("steady traffic and idleness are each reported once")
    func changes() {
        var meter = ReplicaMeter()
        var rates: [Int64?] = []
        for (step, byteCount) in [7, 1_000_000, 1_020_000, 2_000_000, 100, 0].enumerated() {
            meter.bytesIn += byteCount
            rates.append(take(&meter, at: step * 10)?.bytesInPerSecond)
        }
        #expect(rates == [-1, 100_000, nil, 200_000, 0, nil])
    }

    @Test("a small change of the size is reported for a copy only")
    func sizes() {
        var meter = ReplicaMeter()
        _ = take(&meter, at: 0, size: 1 << 30)
        let small = take(&meter, at: 0, size: 1 << 30 + 1000)
        let exact = take(&meter, at: 0, size: 1 << 30 + 1000, isExact: true)
        let large = take(&meter, at: 0, size: 1 << 31)
        #expect(small == nil && exact != nil && large != nil)
    }
}
