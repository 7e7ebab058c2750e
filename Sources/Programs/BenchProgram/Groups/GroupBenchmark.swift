/// What members of groups do all day.
enum GroupPhase: String, CaseIterable {
    case join, heartbeat, commit

    /// How often in a run, so that there is something to measure.
    var roundCount: Int { self == .join ? 1 : 10 }
}

extension Benchmark {
    /// What many members or many groups cost, beside a tenth of them: one member's share is to stay what it
    /// was.
    static func groups(_ phase: GroupPhase, _ shape: GroupShape, _ options: BrokerOptions) -> Benchmark {
        let scaled = shape.groupCount == 1 ? \GroupShape.memberCount : \.groupCount
        var smaller = shape
        smaller[keyPath: scaled] = max(1, shape[keyPath: scaled] / 10)
        let subject =
            shape.groupCount == 1
            ? "\(shape.memberCount) members of a \(shape.usesConsumerProtocol ? "consumer group" : "group")"
            : "\(shape.groupCount) groups of \(shape.memberCount)"
        let rate = Metric("\(phase.rawValue)s", "1/s", isBetterHigh: true, Metric.operations.value)
        let cost = Metric.timePer(phase.rawValue) { $0.operationCount }
        return Benchmark(
            title: "broker, \(phase.rawValue) of \(subject)", baselineName: "\(smaller[keyPath: scaled])",
            settings: options.shown(.durability) + [("rounds", "\(phase.roundCount)")] + options.shown(.set),
            metrics: [rate, cost, .memory], targets: [Target(cost, .ratioAtMost(1.5))]
        ) {
            Sides(shape, beside: smaller) { try phase.measure($0, options) }
        }
    }
}

extension GroupPhase {
    fileprivate func measure(_ shape: GroupShape, _ options: BrokerOptions) throws -> Sample {
        var plan = options.nodes()
        // The initial delay lets all members of a group join the first rebalance. Groups of one get none,
        // because members that share a connection would wait out their delays one after another.
        plan.settings.append("group.initial.rebalance.delay.ms=\(shape.memberCount > 1 ? 500 : 0)")
        plan.settings.append("group.max.size=\(shape.memberCount)")
        let node = try plan.start()
        try node.makeTopic(
            partitionCount: shape.usesConsumerProtocol ? shape.memberCount : options.partitionCount)
        let crowd: any Crowd =
            shape.usesConsumerProtocol
            ? try ConsumerCrowd(port: node.port(of: 0), memberCount: shape.memberCount)
            : try GroupCrowd(port: node.port(of: 0), shape)
        if self != .join {
            try crowd.join()
            try crowd.commit()
        }
        return try node.measured { sample in
            sample.operationCount = UInt64(shape.totalCount * roundCount)
            for _ in 0..<roundCount {
                switch self {
                case .join: try crowd.join()
                case .heartbeat: try crowd.heartbeat()
                case .commit: try crowd.commit()
                }
            }
        }
    }
}
