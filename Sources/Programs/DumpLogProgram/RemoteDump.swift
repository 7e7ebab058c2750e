internal import ObjectStore
import RecordFormat
internal import RemoteLog
import SystemIO

/// A segment in the bucket of tiered storage.
struct RemoteDump {
    let segment: RemoteSegment
    private let keys: PartitionKeys
    private let store: any ObjectStore

    /// The committed segments at the URL of a store, or of a folder or an object in its `segments`.
    static func all(at url: String, _ options: DumpOptions) throws -> [RemoteDump] {
        let parts = url.split(separator: "/", omittingEmptySubsequences: false)
        // Neither the bucket nor the last part of a prefix is that folder.
        let cut =
            parts.dropFirst(3).dropLast(url.hasSuffix("/") ? 2 : 1).lastIndex(of: "segments") ?? parts.count
        let wanted = parts[cut...].filter { !$0.isEmpty }
        let settings = try ObjectStores.settings(file: options.storeFile, pairs: options.storeSettings)
        let store = try ObjectStores.open(parts[..<cut].joined(separator: "/"), settings)
        let reader = BucketReader(store)
        var seen: Set<PartitionKeys> = []
        var found: [RemoteDump] = []
        for topic in try reader.clusters().flatMap(\.topics) where options.topic ?? topic.name == topic.name {
            for keys in topic.partitionKeys where options.partition ?? keys.partition == keys.partition {
                guard keys.segmentPrefix.split(separator: "/").starts(with: wanted.prefix(3)),
                    seen.insert(keys).inserted, let manifest = try reader.manifest(of: keys)
                else { continue }
                for segment in manifest where keys.key(of: segment).split(separator: "/").starts(with: wanted)
                {
                    found.append(RemoteDump(segment: segment, keys: keys, store: store))
                }
            }
        }
        if found.isEmpty { throw ObjectStoreError(.notFound, "\(store.url) has no such segments") }
        return found
    }

    var path: String { "\(store.url)/\(keys.key(of: segment))" }

    /// Whether the partition's manifest no longer has the segment, as after retention.
    var isDeleted: Bool {
        do { return try BucketReader(store).manifest(of: keys)?.contains(segment) != true } catch {
            return false
        }
    }

    func reaches(_ start: DumpOptions.Start) -> Bool {
        switch start {
        case .beginning: true
        case .offset(let offset): segment.endOffset > offset
        case .timestamp(let time): segment.newestMilliseconds >= time.rawValue
        }
    }

    func run(
        _ options: DumpOptions, _ fileSystem: any FileSystem, _ output: DumpOutput, _ counts: VerifiedCounts,
        _ progress: inout DumpProgress
    ) throws(DumpFailure) {
        let key = keys.key(of: segment)
        var position: Int64 = 0
        do throws(ObjectStoreError) {
            position = try self.position(of: options.start)
        } catch {
            guard error.kind == .damaged else {
                return isDeleted ? output.skip(path) : output.unreadable("\(error)")
            }
            try DumpFailure.writing { () throws(IOError) in
                try output.damage(
                    path, position: segment.byteCount, byteCount: segment.indexByteCount, "\(error)")
            }
        }
        let object = ObjectReader(store, [.init(key: key, positions: 0..<segment.byteCount)])
        let reader = SegmentReader(path, byteCount: segment.byteCount) { target, position throws(IOError) in
            do throws(ObjectStoreError) {
                return try object.read(at: position, into: target)
            } catch {
                throw IOError(.read, "\(error)", .inputOutput)
            }
        }
        // After DeleteRecords the first batch may begin before the segment.
        let extent = LogExtent(baseOffset: .zero, isLast: false)
        if options.verifies {
            try BatchFileCheck(path, extent, nextBaseOffset: segment.endOffset, fileSystem, output, counts)
                .run(reader, &progress) { (_, _, _) throws(DumpFailure) in }
        }
        if !options.verifies || options.printsRecords {
            try LogDump(options, fileSystem, output, reportsDamage: !options.verifies)
                .show(reader, extent, from: position, &progress)
        }
    }

    /// Reads the index, and finds the chunk to begin with.
    private func position(of start: DumpOptions.Start) throws(ObjectStoreError) -> Int64 {
        let chunks = try BucketReader(store).index(of: segment, keys).chunks
        switch start {
        case .beginning: return 0
        case .offset(let offset): return chunks.first { $0.endOffset > offset }?.position ?? 0
        case .timestamp(let time): return chunks.first { $0.largestTimestamp >= time }?.position ?? 0
        }
    }
}
