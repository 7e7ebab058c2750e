import Base
import LogStorage
import SystemIO

/// The benchmarks that each subcommand of `dmq-bench storage` runs.
struct StorageSuite {
    private let options: StorageOptions

    init(_ options: StorageOptions) { self.options = options }

    /// In the steady state there are none, which a test shows; a whole run also rolls segments and grows
    /// indexes.
    private static let allocationsOfGrowth = 0.01

    func benchmarks(_ action: StorageCommand.Action) throws -> [Benchmark] {
        switch action {
        case .append: [try .append(options)]
        case .recover: [.recover(options)]
        case .library: [try .library(options)]
        case .all: try all()
        // These compare nothing, and their command runs them itself.
        case .endure, .check, .libraryEndure: []
        }
    }

    private func all() throws -> [Benchmark] {
        let growth = Target(.allocations, .atMost(Self.allocationsOfGrowth))
        let asFast = Target(.throughput, .ratioAtLeast(0.9))
        let pageCache = [asFast, Target(.processorTime, .ratioAtMost(1.2)), growth]
        let synced = [
            Target(.throughput, .ratioAtLeast(0.8)), Target(.operationsPerSync, .atLeast(16)), growth,
        ]
        return [
            try .append(appending(.pageCache, recycles: false)).expecting(pageCache),
            try .append(appending(.pageCache, recycles: true)).expecting(pageCache),
            try .append(appending(.synced, recycles: false)).expecting(synced),
            try .append(appending(.synced, recycles: true)).expecting(synced),
            .recover(options),
        ]
    }

    private func appending(_ durability: AckDurability, recycles: Bool) -> StorageOptions {
        var options = options
        options.durability = durability
        options.recycles = recycles
        options.partitionCount = 1
        options.appenderCount = durability == .synced ? 64 : 1
        return options
    }
}
