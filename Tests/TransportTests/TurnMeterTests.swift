import Base
import SimulationKit
import SystemIO
import Testing

@testable import Transport

@Suite struct TurnMeterTests {
    private let millisecond: UInt64 = 1_000_000

    @Test("a turn is long by its CPU time, and its cause is the innermost long step")
    func causes() {
        var meter = TurnMeter(now: 0, cpu: 0)
        #expect(meter.read(cpu: 10 * millisecond, at: 900 * millisecond) == nil)
        meter.noteStep(from: 910 * millisecond, to: 970 * millisecond) { "inner" }
        meter.noteStep(from: 900 * millisecond, to: 980 * millisecond) { "outer" }
        let turn = meter.read(cpu: 90 * millisecond, at: 980 * millisecond)
        #expect(turn == .init(nanoseconds: 80 * millisecond, cause: "inner"))
        meter.noteStep(from: 980 * millisecond, to: 985 * millisecond) { "short" }
        let next = meter.read(cpu: 150 * millisecond, at: 1_040 * millisecond)
        #expect(next == .init(nanoseconds: 60 * millisecond, cause: nil))
        #expect(meter.longCount == 2)
    }

    @Test("the longest turn is kept for one to two minutes")
    func window() {
        var meter = TurnMeter(now: 0, cpu: 0)
        let kept = [59, 119, 120].map { (seconds: UInt64) in
            _ = meter.read(cpu: 7, at: seconds * 1_000 * millisecond)
            return meter.longestNanoseconds
        }
        #expect(kept == [7, 7, 0])
    }

    @Test("a running lane logs the timer that kept it busy")
    func logged() throws {
        let sink = RecordingLogSink()
        let lane = try Lane(
            index: 0, requestMemory: FrameMemory(limitByteCount: 16 << 20),
            responseMemory: BufferPool(limitByteCount: 16 << 20), timeSource: SystemClock(),
            log: sink.logger())
        lane.schedule(afterMilliseconds: 0) {
            let end = ProcessUsage.ofThread().cpuSeconds + 0.07
            while ProcessUsage.ofThread().cpuSeconds < end {}
            _ = lane.submit { lane.stop() }
        }
        lane.run()
        #expect(
            sink.lines(containing: "long turn", "timer of TransportTests/TurnMeterTests.swift").count == 1)
    }
}
