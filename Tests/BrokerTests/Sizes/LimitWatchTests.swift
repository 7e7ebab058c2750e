import SystemIO
import Testing
import Transport

@testable import Broker
@testable import BrokerCore
@testable import BrokerMetrics

@Suite("Health warns of limits")
struct LimitWatchTests {
    @Test("a limit is named once, from nine tenths on")
    func threshold() {
        func warnings(_ counts: Int...) -> [String] {
            LimitUse.warnings(counts.map { LimitUse($0, of: 100, "groups", setting: "a.b") })
        }
        #expect(warnings(0, 89).isEmpty && warnings(90).count == 1)
        #expect(warnings(90, 95, 3) == ["it has 95 of 100 groups (a.b)"])
    }

    @Test("only a lasting wait for request memory is reported")
    func waiting() throws {
        let fixture = try LaneFixture([("dmq.request.memory.bytes", "1048576")])
        _ = try fixture.listen()
        let broker = try #require(fixture.broker)
        func warnings(afterSeconds seconds: Int) -> [String]? {
            for _ in 0..<seconds { fixture.advance(milliseconds: 1_000) }
            var found: [String]?
            LimitWatch.warnings(of: broker) { found = $0 }
            fixture.settle()
            return found
        }
        let share = fixture.core.lane.requestMemory[.client].all[0]
        withExtendedLifetime(share.takeAlways(byteCount: share.limitByteCount)) {
            share.wait(forByteCount: 1) { _ in }
            #expect(warnings(afterSeconds: LimitWatch.shortageSeconds - 1) == [])
            #expect(warnings(afterSeconds: 3)?.first?.contains("dmq.request.memory.bytes") == true)
        }
        #expect(warnings(afterSeconds: 2) == [])
    }
}
