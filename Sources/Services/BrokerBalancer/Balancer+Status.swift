internal import Balancing
internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat

/// What the balancer tells operators.
extension Balancer {
    /// Of the moves in one response.
    private static let listedLimit = 10_000

    /// The status according to the latest plan.
    func status(moveLimit: Int) -> BalanceResponse {
        // Without plans, the last one says nothing any more.
        var waiting: ArraySlice<MoveScheduler.Entry> = isOn ? runner.scheduler.waiting : []
        if !runner.beginning.isEmpty { waiting.insert(contentsOf: runner.beginning, at: waiting.startIndex) }
        var blockers = isOn ? outlook?.blockers ?? [] : []
        if isOn, let heldMoves { blockers.append(heldMoves) }
        var response = status(outlook, waiting, blockers, image.balancer, moveLimit: moveLimit)
        // The first plan is still to come, or this one is not carried out yet.
        let isPending = outlook.map { _ in response.state == BalancerState.moving.rawValue && !mayMove }
        if isOn, !image.balancer.isPaused, response.runningCount == 0, isPending ?? !host.quorumMember.isAlone
        {
            response.state = BalancerState.waiting.rawValue
        }
        return response
    }

    /// The status that a dry run has found.
    func status(_ outlook: Outlook, _ steering: BalancerImage, moveLimit: Int) -> BalanceResponse {
        status(outlook, outlook.entries[...], outlook.blockers, steering, moveLimit: moveLimit)
    }

    private func status(
        _ outlook: Outlook?, _ waiting: ArraySlice<MoveScheduler.Entry>, _ planned: [BlockerText],
        _ steering: BalancerImage, moveLimit: Int
    ) -> BalanceResponse {
        runner.copies.measure(reports.table, image, now: now)
        let running = runningMoves
        var blockers = planned
        let unfinished = runner.copies.running.filter(\.value.receivers.isEmpty).keys
        if let example = unfinished.min(by: { ($0.topic, $0.partition) < ($1.topic, $1.partition) }) {
            blockers.append(.unfinishedCopies(count: unfinished.count, example: example))
        }
        let options = settings.options(for: steering.run)
        let isBusy = !waiting.isEmpty || !runner.copies.flowing(image).isEmpty || !reports.insideMoves.isEmpty
        let state: BalancerState =
            if steering.isPaused {
                .paused
            } else if isBusy {
                .moving
            } else if blockers.contains(where: { $0.effect == .blocks }) {
                .blocked
            } else if !running.isEmpty || blockers.contains(where: { $0.effect == .waits }) {
                .waiting
            } else if outlook?.hasWork == true, options.isAutomatic || !steering.drains.isEmpty {
                .moving
            } else {
                options.isAutomatic ? .balanced : .off
            }

        let limit = min(max(moveLimit, 0), Self.listedLimit)
        let remaining = waiting.reduce(running.reduce(Int64(0)) { $0.addingSaturated($1.remainingBytes) }) {
            $0.addingSaturated($1.move.byteCount)
        }
        let rate = runner.copies.rates(reports).reduce(Int64(0)) { $0.addingSaturated($1) }
        let count = running.count + waiting.count
        var milliseconds: Int64 = count == 0 ? 0 : -1
        if count > 0, rate > 0 { milliseconds = remaining.multipliedSaturated(by: 1000) / rate }
        var listed = Array(running.prefix(limit))
        listed += waiting.prefix(max(limit - running.count, 0)).map { describe($0.move) }
        return BalanceResponse(
            state: state.rawValue, includesLoad: options.copiesForLoad, moveCount: Int32(clamping: count),
            runningCount: Int32(clamping: running.count), remainingBytes: remaining,
            remainingMilliseconds: milliseconds,
            copyBytesPerSecond: rate, throttleBytesPerSecond: throttleRate ?? -1,
            placedByHandCount: Int32(clamping: outlook?.placedByHandCount ?? 0),
            moves: listed,
            blockers: blockers.map(\.answer), brokers: outlook?.brokers ?? [])
    }

    /// Nil without copies, or without a limit.
    private var throttleRate: Int64? {
        runner.copies.running.isEmpty
            ? nil : runner.copies.throttle.limit(growth: 0, floor: settings.minimumRate, isRestoring: false)
    }

    private var runningMoves: [BalanceResponse.Move] {
        var moves = reports.insideMoves.values.map { describe($0.move) }
        for (partition, copy) in runner.copies.running {
            moves.append(
                BalanceResponse.Move(
                    topic: partition.topic, partitionIndex: partition.partition, action: "copy",
                    reason: copy.reason.rawValue, sourceID: copy.sources.first ?? -1,
                    targetID: copy.targets.first ?? -1,
                    bytes: (copy.byteCount ?? 0).multipliedSaturated(by: Int64(copy.targets.count)),
                    remainingBytes: copy.remainingByteCount))
        }
        for index in moves.indices { moves[index].isRunning = true }
        return moves.sorted { ($0.topic, $0.partitionIndex) < ($1.topic, $1.partitionIndex) }
    }

    func describe(_ move: Move) -> BalanceResponse.Move {
        var shown = BalanceResponse.Move(
            topic: move.partition.topic, partitionIndex: move.partition.partition,
            reason: move.reason.rawValue,
            bytes: move.byteCount, remainingBytes: move.byteCount)
        switch move.action {
        case .leader(let from, let to): (shown.action, shown.sourceID, shown.targetID) = ("leader", from, to)
        case .copy(let from, let to): (shown.action, shown.sourceID, shown.targetID) = ("copy", from, to)
        case .lane(let broker, let from, let to):
            (shown.action, shown.sourceID, shown.targetID) = ("lane", broker, broker)
            (shown.sourcePlace, shown.targetPlace) = ("\(from)", "\(to)")
        case .directory(let broker, let from, let to):
            let paths = reports.brokers[broker]?.directories.map(\.path) ?? []
            func path(_ number: Int) -> String {
                paths.indices.contains(number) ? paths[number] : "\(number)"
            }
            (shown.action, shown.sourceID, shown.targetID) = ("directory", broker, broker)
            (shown.sourcePlace, shown.targetPlace) = (path(from), path(to))
        }
        return shown
    }
}
