import Foundation
import Testing

@testable import dmq_bench

@Suite("The cost of requests")
struct RequestCostTests {
    // A debug build is too slow for valgrind, and allocates more.
    #if !DEBUG
        /// What a request with one record, or one batch read, may cost at most, without other work on the
        /// server. Only to be lowered.
        private struct Limit {
            let request: String
            let allocations: Double
            let references: Double
        }

        private static let limits = [
            Limit(request: "produce", allocations: 6.5, references: 270),
            Limit(request: "fetch", allocations: 12.5, references: 345),
        ]

        @Test("a server in its steady state allocates little, and counts few references")
        func limits() throws {
            let run = try Programs.run(
                Programs.built("dmq-bench"), ["broker", "requests", "--smoke", "--json"])
            #expect(run.status == 0, "\(run.errors)")
            let costs = try run.objects()
            #expect(costs.count == 12)
            for limit in Self.limits {
                let cost = try #require(
                    costs.first {
                        $0["request"] as? String == limit.request && $0["batch"] as? String == "1 record"
                            && $0["partitions"] as? Int == 1
                    })
                #expect(try #require(cost["allocations"] as? Double) <= limit.allocations, "\(cost)")
                #expect(try #require(cost["references"] as? Double) <= limit.references, "\(cost)")
            }
        }
    #endif

    @Test("a profile names a function once, and later by its number")
    func profile() {
        let profile = CallProfile(
            parsing: """
                version: 1
                fn=(1) main
                0 10
                cfn=(7) swift_retain
                calls=3 0
                0 30
                cfn=(8) malloc
                calls=1 0
                0 90
                fn=(7)
                0 30
                cfn=(9) swift_release'2
                calls=2 0
                0 5
                cfn=(8)
                calls=4 0
                0 5
                cfn=(10) swift_beginAccess
                calls=6 0
                totals: 1234
                """)
        #expect(profile.instructions == 1234 && profile.allocations == 5)
        #expect(profile.references == 5 && profile.accessChecks == 6)
    }
}
