internal import Balancing
internal import Base
internal import ClusterMetadata
internal import Settings

/// The settings `dmq.balancer.*`, and the times that follow from them. All times are in milliseconds.
struct BalancerSettings: Equatable, Sendable {
    let isEnabled: Bool
    let copiesForLoad: Bool
    let movesLeaders: Bool
    /// Nil: never.
    let lostMilliseconds: Int64?
    let delayMilliseconds: Int64
    let windowMilliseconds: Int64
    let stallMilliseconds: Int64
    let copiesPerBroker: Int
    let minimumRate: Int64

    init(_ values: SettingValues) {
        isEnabled = values[BrokerSettings.balancerEnable]
        copiesForLoad = values[BrokerSettings.balancerLoadCopies]
        movesLeaders = values[BrokerSettings.autoLeaderRebalance]
        let lost = values[BrokerSettings.balancerLostMilliseconds]
        lostMilliseconds = lost < 0 ? nil : lost
        delayMilliseconds = values[BrokerSettings.balancerDelayMilliseconds]
        windowMilliseconds = values[BrokerSettings.balancerWindowMilliseconds]
        stallMilliseconds = values[BrokerSettings.balancerStallMilliseconds]
        copiesPerBroker = values[BrokerSettings.balancerCopyCount]
        minimumRate = values[BrokerSettings.balancerMinimumRate]
    }

    /// How often a lane measures its replicas: 10 s, unless the window is shorter than its default.
    var sampleMilliseconds: Int64 { min(max(windowMilliseconds / 18, 50), 10_000) }

    /// How long a partition that has moved for load stays.
    var restMilliseconds: Int64 { windowMilliseconds.multipliedSaturated(by: 2) }

    /// An operator's run does all that the automatic balancer would, whatever the settings have turned off.
    func options(for run: BalancerImage.Run?) -> PlanOptions {
        var options = PlanOptions()
        options.isAutomatic = isEnabled || run != nil
        options.copiesForLoad = copiesForLoad || run == .load
        options.movesLeaders = movesLeaders || run != nil
        options.lostBrokerMilliseconds = lostMilliseconds
        return options
    }
}

extension MoveReason {
    /// For `Placement.moveReason`. These numbers are stored in the metadata log.
    var code: UInt8 {
        switch self {
        case .lostBroker: 1
        case .rackSpread: 2
        case .drain: 3
        case .diskSpace: 4
        case .newBroker: 5
        case .leaderTraffic: 6
        case .laneTraffic: 7
        case .replicaTraffic: 8
        case .replicaSize: 9
        case .replicaCount: 10
        case .leaderCount: 11
        case .leaderRack: 12
        }
    }

    /// A code of a later release counts as the least urgent reason for a copy.
    init(code: UInt8) { self = Self.allCases.first { $0.code == code } ?? .replicaCount }

    /// Whether the move follows from measurements, which a move itself disturbs.
    var isForLoad: Bool { [.leaderTraffic, .laneTraffic, .replicaTraffic, .replicaSize].contains(self) }
}
