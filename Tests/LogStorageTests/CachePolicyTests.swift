import Base
import RecordFormat
import SystemIO
import Testing

@testable import LogStorage

@Suite("When records leave the page cache")
struct CachePolicyTests {
    private static let second: UInt64 = 1_000_000_000

    private func policy(gigabytes: Double, megabytesPerSecond all: Double, led: Double) -> CachePolicy? {
        CachePolicy(cacheByteCount: Int(gigabytes * 1e9), rates: (all * 1e6, led * 1e6), CacheLimits())
    }

    @Test(
        "followers drop records below a horizon of ten minutes, and busy leaders below five",
        arguments: [
            (22, 20, 20, nil), (22, 36, 36, nil), (0, 0.05, 0, nil), (256, 400, 400, nil),
            (22, 37, 37, false), (1, 45, 45, false), (22, 210, 70, false), (0, 1, 0, false),
            (22, 75, 75, true), (1, 150, 50, true),
        ] as [(Double, Double, Double, Bool?)])
    func horizons(gigabytes: Double, all: Double, led: Double, dropsOnLeaders: Bool?) {
        #expect(
            policy(gigabytes: gigabytes, megabytesPerSecond: all, led: led)?.dropsOnLeaders == dropsOnLeaders)
    }

    @Test("the window is a tenth of the horizon, and at least a second")
    func window() {
        #expect(policy(gigabytes: 20, megabytesPerSecond: 100, led: 0)?.windowNanoseconds == 20 * Self.second)
        #expect(policy(gigabytes: 0.1, megabytesPerSecond: 100, led: 0)?.windowNanoseconds == Self.second)
    }

    @Test("the rate is that of all lanes, ignores a short burst, and falls when the writes end")
    func rate() {
        let demand = CacheDemand { PageCacheSize(byteCount: 6_000_000_000) }
        var now = Self.second
        func second(megabytes: Int, lanes: Int) -> CachePolicy? {
            now += Self.second
            let reports = (0..<lanes).map { _ in
                demand.report(byteCount: megabytes * 1_000_000, ledByteCount: 0, now: now)
            }
            return reports.last ?? nil
        }
        for _ in 0..<30 { #expect(second(megabytes: 4, lanes: 1) == nil) }
        #expect(second(megabytes: 20, lanes: 1) == nil)
        for _ in 0..<10 { _ = second(megabytes: 4, lanes: 3) }
        #expect(second(megabytes: 4, lanes: 3) != nil)
        for _ in 0..<2 { _ = second(megabytes: 0, lanes: 3) }
        #expect(second(megabytes: 0, lanes: 3) == nil)
    }

    @Test("the cache is measured again only while records are written, and a smaller one counts")
    func measurements() {
        let size = Locked(1 << 40)
        let demand = CacheDemand { PageCacheSize(byteCount: size.withLock { $0 }) }
        func write(at seconds: UInt64) -> CachePolicy? {
            demand.report(byteCount: 100 << 20, ledByteCount: 0, now: seconds * Self.second)
        }
        #expect(!demand.claimMeasurement(now: 100 * Self.second))
        _ = write(at: 100)
        #expect(demand.claimMeasurement(now: 100 * Self.second))
        size.withLock { $0 = 1 << 30 }
        #expect(write(at: 101) == nil)
        #expect(!demand.claimMeasurement(now: 101 * Self.second))
        demand.measure()
        #expect(write(at: 102) != nil)
        #expect(demand.claimMeasurement(now: 160 * Self.second))
    }

    @Test("a burst drops nothing while half of the cache is free, which is measured when it may have changed")
    func halfFree() {
        let free = Locked(800 << 20)
        let demand = CacheDemand { PageCacheSize(byteCount: 1000 << 20, freeByteCount: free.withLock { $0 }) }
        var measurementCount = 0
        let drops = (1...8).map { (seconds: UInt64) in
            free.withLock { $0 -= 100 << 20 }
            let policy = demand.report(byteCount: 100 << 20, ledByteCount: 0, now: seconds * Self.second)
            if demand.claimMeasurement(now: seconds * Self.second) {
                measurementCount += 1
                demand.measure()
            }
            return policy != nil
        }
        #expect(drops == [false, false, false, true, true, true, true, true] && measurementCount == 1)
    }

    @Test("a load that has written half of the cache's size drops records although memory stays free")
    func lastingLoad() {
        let demand = CacheDemand { PageCacheSize(byteCount: 1000 << 20, freeByteCount: 1000 << 20) }
        var now = Self.second
        func drops(mebibytes: Int, seconds: Int) -> [Bool] {
            (0..<seconds).map { _ in
                now += Self.second
                return demand.report(byteCount: mebibytes << 20, ledByteCount: 0, now: now) != nil
            }
        }
        #expect(drops(mebibytes: 100, seconds: 7) == [false, false, false, false, false, true, true])
        _ = drops(mebibytes: 0, seconds: 30)
        #expect(!drops(mebibytes: 100, seconds: 4).contains(true))
    }

    @Test("two readers at the same offset stay two, and each fetch moves only its own")
    func readers() {
        var readers = KnownReaders()
        #expect(readers.slowestOffset(visibleEndOffset: Offset(50), now: 0) == nil)
        for id: UInt64 in [1, 2] { readers.noteFetch(by: id, from: Offset(10)) }
        readers.noteFetch(by: 1, from: Offset(40))
        #expect(readers.slowestOffset(visibleEndOffset: Offset(50), now: 0) == Offset(10))
        readers.noteFetch(by: 2, from: Offset(45))
        #expect(readers.slowestOffset(visibleEndOffset: Offset(50), now: 0) == Offset(40))
    }

    @Test("a reader is forgotten a minute after it has left records unread, but never at the end of the log")
    func patience() {
        var readers = KnownReaders()
        func slowest(end: Int64, at seconds: UInt64) -> Offset? {
            readers.slowestOffset(visibleEndOffset: Offset(end), now: seconds * Self.second)
        }
        readers.noteFetch(by: 1, from: Offset(10))
        for seconds: UInt64 in [0, 3_600] { #expect(slowest(end: 10, at: seconds) == Offset(10)) }
        for seconds: UInt64 in [4_000, 4_059] { #expect(slowest(end: 20, at: seconds) == Offset(10)) }
        readers.noteFetch(by: 1, from: Offset(10))
        for seconds: UInt64 in [4_060, 4_119] { #expect(slowest(end: 20, at: seconds) == Offset(10)) }
        #expect(slowest(end: 20, at: 4_120) == nil)
    }

    @Test(
        "a reader that has not fetched since another came is forgotten after 15 s", arguments: [false, true])
    func rebalance(fetchesAgain: Bool) {
        var readers = KnownReaders()
        for id: UInt64 in fetchesAgain ? [1, 2, 1] : [1, 2] { readers.noteFetch(by: id, from: Offset(10)) }
        readers.noteFetch(by: 2, from: Offset(20))
        let found = [0, 14, 15].map {
            readers.slowestOffset(visibleEndOffset: Offset(20), now: $0 * Self.second)
        }
        #expect(found == [Offset(10), Offset(10), Offset(fetchesAgain ? 10 : 20)])
    }

    @Test("readers beyond the limit do not displace the slowest")
    func manyReaders() {
        var readers = KnownReaders()
        for id in 0..<UInt64(3 * KnownReaders.limit) {
            readers.noteFetch(by: id, from: Offset(id == 5 ? 7 : 100 + Int64(id)))
        }
        #expect(readers.slowestOffset(visibleEndOffset: Offset(1_000), now: 0) == Offset(7))
    }
}
