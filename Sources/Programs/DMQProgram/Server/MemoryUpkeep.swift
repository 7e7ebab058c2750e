import Base
import Broker
import Settings
import SystemIO

/// Looks after the memory of a serving node, on a thread that serves no requests.
struct MemoryUpkeep {
    /// The time between two calls of `run`.
    static let intervalNanoseconds: UInt64 = 1_000_000_000

    private let node: BrokerNode
    private var hugePages: HugePages?
    private var callCount = 0
    private var cpuSeconds = ProcessUsage.ofProcess().cpuSeconds

    private static let callsPerRelease = 60
    /// A node that uses less of a core gains nothing from huge pages, and keeps its memory small instead.
    private static let busyShare = 0.1

    init(_ node: BrokerNode) {
        self.node = node
        if node.configuration.settings[BrokerSettings.usesHugePages] { hugePages = HugePages() }
    }

    mutating func run() {
        // The first call returns the lists of all partitions that recovery has freed.
        if callCount % Self.callsPerRelease == 0 {
            node.releaseIdleMemory()
            hugePages?.startOver()
        }
        callCount += 1
        let before = exchange(&cpuSeconds, with: ProcessUsage.ofProcess().cpuSeconds)
        if cpuSeconds - before >= Self.busyShare { hugePages?.gather() }
    }
}
