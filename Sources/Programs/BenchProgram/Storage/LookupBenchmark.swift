import Base
import CBaseline
import LogStorage
import RecordFormat
import SystemIO

extension Benchmark {
    /// Floor searches of an offset index as large as that of a full segment, for offsets at random.
    static func lookup(_ options: StorageOptions) -> Benchmark {
        let entryCount = options.segmentByteCount / Lookups.bytesPerEntry
        return Benchmark(
            title: "lookup", settings: [("entries", "\(entryCount)"), ("lookups", "\(options.lookupCount)")],
            metrics: [.timePerOperation, .operations, .allocations]
        ) {
            let lookups = try Lookups(entryCount: entryCount, options)
            return Sides(ours: lookups.run, baseline: lookups.runBaseline)
        }
    }
}

private final class Lookups {
    static let bytesPerEntry = 4096
    private static let offsetsPerEntry: Int64 = 4
    private static let seed: UInt64 = 7

    private let directory: WorkDirectory
    private let index: OffsetIndex
    private let baselineIndex: OpaquePointer?
    private let lookupCount: UInt64
    private let offsetLimit: UInt64
    /// The sum of the positions that the first run has found.
    private var expectedSum: UInt64?

    init(entryCount: Int, _ options: StorageOptions) throws {
        directory = try WorkDirectory(in: options.suite.directory)
        let path = "\(directory.path)/\(LogLayout.fileName(.offsetIndex, .zero))"
        index = try OffsetIndex.create(
            at: path, baseOffset: .zero, maximumByteCount: entryCount * OffsetIndex.entryByteCount,
            directory.fileSystem)
        for number in 0..<Int64(entryCount) {
            let added = index.append(
                Offset(number * Self.offsetsPerEntry), at: number * Int64(Self.bytesPerEntry))
            guard added else { throw BenchmarkError.wrongResult("entry \(number) was refused") }
        }
        try index.seal()
        lookupCount = UInt64(options.lookupCount)
        offsetLimit = UInt64(Int64(entryCount) * Self.offsetsPerEntry)
        baselineIndex = dmq_index_map(path)
        guard baselineIndex != nil else { throw BenchmarkError.baselineFailed("cannot map \(path)") }
    }

    deinit { dmq_index_unmap(baselineIndex) }

    func run() throws -> Sample {
        try measure { [index, offsetLimit] in
            var generator = SeededGenerator(seed: Self.seed)
            var sum: UInt64 = 0
            for _ in 0..<lookupCount {
                let offset = Offset(Int64(generator.next() % offsetLimit))
                if let found = index.floor(offset: offset) { sum &+= UInt64(found.position) }
            }
            return sum
        }
    }

    func runBaseline() throws -> Sample {
        try measure { dmq_index_search(baselineIndex, lookupCount, Self.seed, offsetLimit) }
    }

    private func measure(_ sumOfPositions: () -> UInt64) throws -> Sample {
        var sample = Sample.measured(.thread) { $0.hash = sumOfPositions() }
        sample.operationCount = lookupCount
        guard exchange(&expectedSum, with: sample.hash) ?? sample.hash == sample.hash else {
            throw BenchmarkError.wrongResult("other positions than the baseline's")
        }
        return sample
    }
}
