internal import KafkaProtocol

/// The maximum number of partitions on a node. Each partition needs one open file and two memory mappings. If
/// the process ran out of either, existing partitions would go offline. So requests that would exceed the
/// limit are refused.
public struct PartitionLimit: Hashable, Sendable {
    /// The process's limit of open files.
    public let openFileLimit: Int
    /// The process's limit of memory mappings (vm.max_map_count); nil if unknown.
    public let mappingLimit: Int?

    public init(openFileLimit: Int, mappingLimit: Int? = nil) {
        self.openFileLimit = openFileLimit
        self.mappingLimit = mappingLimit
    }

    /// The maximum number of partitions. A quarter of each limit is reserved for connections, reads of older
    /// segments, files being rewritten and the process's own memory.
    public var count: Int { min(countByFiles, countByMappings) }

    private var countByFiles: Int { openFileLimit - openFileLimit / 4 }
    private var countByMappings: Int { mappingLimit.map { ($0 - $0 / 4) / 2 } ?? .max }

    /// Throws if `present` plus `added` partitions exceed the limit.
    func check(_ added: Int, besides present: Int) throws(CommandRefusal) {
        guard present + added > count else { return }
        let (reason, remedy) =
            countByFiles <= countByMappings
            ? ("\(openFileLimit) files open", "the limit of open files (ulimit -n, LimitNOFILE)")
            : ("\(mappingLimit ?? 0) mappings", "vm.max_map_count (sysctl)")
        throw CommandRefusal(
            .policyViolation,
            "\(added) partitions cannot be added to \(present): the broker may have \(reason), which is "
                + "enough for \(count) partitions; raise \(remedy) and restart the broker, or ask for "
                + "fewer partitions"
        )
    }
}
