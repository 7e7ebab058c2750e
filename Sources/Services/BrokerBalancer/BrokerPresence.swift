internal import Base
internal import ClusterMetadata
internal import RecordFormat

/// Since when brokers and their log directories are there or away, in milliseconds of the lane's clock.
struct BrokerPresence {
    private(set) var absentSince: [Int32: Int64]
    /// When the active brokers became so, as far as this controller knows.
    private(set) var activeSince: [Int32: Int64] = [:]
    /// The working log directories of each broker, and since when this controller knows them to be these.
    private(set) var directories: [Int32: (ids: [DirectoryID], since: Int64)] = [:]

    /// After a change of controller, brokers get this long to return before any counts as lost: the whole
    /// cluster may just be starting.
    private static let longestGrace: Int64 = 60_000

    init(fencedMilliseconds: [Int32: Int64], _ settings: BalancerSettings, now: Int64) {
        let longest = settings.lostMilliseconds.map { $0 - min($0 / 4, Self.longestGrace) } ?? .max
        absentSince = fencedMilliseconds.mapValues { now - min($0, longest) }
    }

    mutating func update(_ image: MetadataImage, now: Int64) {
        let brokers = image.brokers.sorted
        func times(_ old: [Int32: Int64], isActive: Bool) -> [Int32: Int64] {
            Dictionary(
                uniqueKeysWithValues: brokers.filter { $0.isActive == isActive }.map {
                    ($0.id, old[$0.id] ?? now)
                })
        }
        absentSince = times(absentSince, isActive: false)
        activeSince = times(activeSince, isActive: true)
        directories = directories.filter { image.brokers[$0.key]?.directories == $0.value.ids }
        for broker in brokers where directories[broker.id] == nil {
            directories[broker.id] = (broker.directories, now)
        }
    }
}
