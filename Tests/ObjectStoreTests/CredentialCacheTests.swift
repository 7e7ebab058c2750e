import Base
import SimulationKit
import Testing

@testable import ObjectStore

@Suite struct CredentialCacheTests {
    @Test("credentials are renewed at half of their life, and outlast a source that fails until they expire")
    func renewal() throws {
        let clock = SimulatedClock()
        let (loads, isDown) = (Locked(0), Locked(false))
        let cache = CredentialCache(clock: clock) { () throws(ObjectStoreError) in
            loads.withLock { $0 += 1 }
            if isDown.withLock({ $0 }) { throw ObjectStoreError(.unavailable, "down") }
            var keys = try Credentials(
                keyID: "\(loads.withLock { $0 })", secret: "s", sessionToken: nil, origin: "")
            keys.expiry = clock.wallClockMilliseconds() + 3_600_000
            return keys
        }
        func key(afterMinutes minutes: Int64) -> String? {
            clock.advance(milliseconds: minutes * 60_000)
            return try? cache.current().keyID
        }
        #expect([0, 29, 2].map(key) == ["1", "1", "2"])
        isDown.withLock { $0 = true }
        #expect([31, 0, 30].map(key) == ["2", "2", nil])
        isDown.withLock { $0 = false }
        #expect(key(afterMinutes: 0) == "5")

        let refused = try cache.current()
        #expect(cache.replace(refused) && cache.replace(refused))
        #expect(key(afterMinutes: 0) == "6")
    }
}
