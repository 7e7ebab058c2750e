internal import Base
internal import SystemIO

// Long turns are counted and logged. Only `run` switches that on, so simulations stay deterministic.
extension Lane {
    /// Runs a step that may take long. If it makes the turn long, the log names `cause`.
    public func attribute(to cause: @autoclosure () -> String, _ step: () -> Void) {
        guard turnMeter != nil, log.threshold.level <= .info else { return step() }
        let start = timeSource.monotonicNanoseconds()
        step()
        turnMeter?.noteStep(from: start, to: timeSource.monotonicNanoseconds(), cause)
    }

    func startTurnMeter() {
        turnMeter = TurnMeter(now: timeSource.monotonicNanoseconds(), cpu: Self.cpuNanoseconds())
    }

    func readTurnMeter() {
        let (now, requestCount) = (now, counters.requests.value)
        let earlierCount = exchange(&meteredRequestCount, with: requestCount)
        guard let turn = turnMeter?.read(cpu: Self.cpuNanoseconds(), at: now), log.threshold.level <= .info
        else { return }
        longTurns.write(
            .info, "long turn", now: now,
            [
                LogField("lane", index), LogField("milliseconds", turn.nanoseconds / 1_000_000),
                LogField("cause", turn.cause ?? "short steps"),
                LogField("requests", requestCount - earlierCount),
            ])
    }

    private static func cpuNanoseconds() -> UInt64 { UInt64(ProcessUsage.ofThread().cpuSeconds * 1e9) }
}
