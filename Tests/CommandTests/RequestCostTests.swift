import Foundation
import Testing

@testable import BenchProgram

@Suite("The cost of requests")
struct RequestCostTests {
    // A debug build is too slow for valgrind, and allocates more.
    #if !DEBUG
        /// Retains and releases of a request with one record in one partition. Only to be lowered.
        private static let referenceLimits: [String: Double] = [
            "produce": 270, "fetch": 330, "both": 650, "both, session": 665,
        ]

        /// What an idle node allocates in a second. A slower machine has more of it in each request.
        private static let timerAllocations = 30.0

        /// Runs the benchmark, and checks its allocations.
        /// - Parameter tailAllowance: further allocations for each small append to a partition.
        private func costs(_ options: [String] = [], tailAllowance: Double = 0) throws -> [NSDictionary] {
            let run = try Programs.run(
                Programs.built("dmq-bench"), ["broker", "requests", "--smoke", "--json"] + options)
            #expect(run.status == 0, "\(run.errors)")
            let costs = try run.objects()
            #expect(costs.count == 16)
            for cost in costs {
                // The kernel may evict stored batches once they are synced, and loading them allocates.
                let isStored = cost["request"] as? String == "fetch" && cost["batch"] as? String != "1 record"
                if isStored && options.contains("synced") { continue }
                // Six large batches fill a buffer, and the next buffer has an object.
                let fillsBuffer = cost["batch"] as? String != "1 record" && cost["partitions"] as? Int == 6
                var limit = fillsBuffer ? 1.5 : 0.5
                limit += Self.timerAllocations * (try #require(cost["nanoseconds"] as? Double)) / 1e9
                if cost["batch"] as? String == "1 record" && cost["request"] as? String != "fetch" {
                    limit += tailAllowance * Double(try #require(cost["partitions"] as? Int))
                }
                #expect(try #require(cost["allocations"] as? Double) <= limit, "\(cost)")
            }
            return costs
        }

        @Test("requests in the steady state allocate nothing, and count few references")
        func limits() throws {
            let small = try costs().filter {
                $0["batch"] as? String == "1 record" && $0["partitions"] as? Int == 1
            }
            #expect(small.count == Self.referenceLimits.count)
            for cost in small {
                let limit = try #require(Self.referenceLimits[cost["request"] as? String ?? ""])
                #expect(try #require(cost["references"] as? Double) <= limit, "\(cost)")
            }
        }

        /// A tail takes a new buffer when it grows and after each pause, so the count depends on the
        /// machine's speed. One allocation for each request or each append still exceeds the limit.
        @Test("with the defaults, syncs and tails, only the buffers of tails are allocated")
        func defaults() throws { _ = try costs(["--durability", "synced"], tailAllowance: 0.25) }

        /// For each batch, by request and by the lanes of its partitions. Only to be lowered.
        private static let sharedWriteLimits: [String: (references: Double, locksAndAtomics: Double)] = [
            "produce, own lane": (0.75, 1), "fetch, own lane": (0.75, 1),
            "produce, both lanes": (22, 1.5), "fetch, both lanes": (43, 1.5),
        ]

        @Test("a batch that stays on its lane writes no reference count or lock that another lane writes")
        func sharedWrites() throws {
            let script = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
                .appendingPathComponent("../../tools/shared_writes/count.py")
            let run = try Programs.run(
                URL(fileURLWithPath: "/usr/bin/env"), ["python3", script.path, Programs.built("dmq").path])
            #expect(run.status == 0, "\(run.errors)")
            let counts = try run.objects()
            #expect(counts.count == Self.sharedWriteLimits.count)
            for count in counts {
                let load = ["request", "partitions"].compactMap { count[$0] as? String }
                let limit = try #require(Self.sharedWriteLimits[load.joined(separator: ", ")])
                let references = try #require(count["batchReferences"] as? Double)
                let others = try #require(count["batchLocksAndAtomics"] as? Double)
                #expect(references <= limit.references && others <= limit.locksAndAtomics, "\(count)")
                // The inboxes are shared, so a count without them has missed the lanes.
                guard load.last == "both lanes" else { continue }
                #expect(try #require(count["requestLocksAndAtomics"] as? Double) > 4, "\(count)")
            }
        }

        /// Tails are off here, so that the limits need no allowance for them.
        @Test("requests allocate nothing with syncs, and with partitions on other lanes")
        func syncedLanes() throws {
            _ = try costs([
                "--durability", "synced", "--set", "dmq.lanes=2", "--set", "dmq.tail.memory.bytes=0",
            ])
        }
    #endif

    @Test("the benchmark of idle fetches measures both kinds")
    func idleFetches() throws {
        let run = try Programs.run(
            Programs.built("dmq-bench"), ["broker", "idle-fetches", "--smoke", "--json"])
        #expect(run.status == 0, "\(run.errors)")
        #expect(try #require(try run.objects().first?["ratio"] as? Double) > 0)
    }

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
