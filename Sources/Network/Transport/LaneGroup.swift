public import Base
internal import Synchronization
public import SystemIO

/// All lanes (event loops) of a program, each with its own thread. They share the memory for requests.
public final class LaneGroup: @unchecked Sendable {
    // @unchecked: `threads` is accessed only by the caller of `start` and `stop`.

    public let lanes: [Lane]
    private let requestMemory: FrameMemory
    private let responseMemory: BufferPool
    private var threads: [JoinableThread] = []
    private let nextAcceptor = Atomic<Int>(0)
    private let log: Logger

    /// Creates the lanes without starting their threads.
    /// - Throws: if the kernel refuses file descriptors.
    public init(_ settings: LaneSettings, timeSource: any TimeSource, log: Logger) throws(IOError) {
        invariant(settings.laneCount > 0, "\(settings.laneCount) lanes")
        self.log = log
        requestMemory = FrameMemory(
            limitByteCount: settings.requestMemoryByteCount, keptByteCount: settings.keptMemoryByteCount,
            laneCount: settings.laneCount)
        responseMemory = BufferPool(
            limitByteCount: settings.responseMemoryByteCount, keptByteCount: settings.keptMemoryByteCount / 4)
        var lanes: [Lane] = []
        for index in 0..<settings.laneCount {
            lanes.append(
                try Lane(
                    index: index, requestMemory: requestMemory, responseMemory: responseMemory,
                    socketMemoryByteCount: settings.socketMemoryByteCount / settings.laneCount,
                    timeSource: timeSource, log: log))
        }
        self.lanes = lanes
    }

    deinit { invariant(threads.isEmpty, "a group of lanes was let go of without being stopped") }

    /// Frees the buffers that were not needed since the last call. Any thread may call it.
    public func releaseIdleBuffers() {
        requestMemory.pool.releaseIdle()
        responseMemory.releaseIdle()
    }

    /// Starts a thread for each lane.
    /// - Throws: if a thread cannot be created. The threads already started are then stopped.
    public func start() throws(IOError) {
        for lane in lanes {
            do {
                threads.append(try JoinableThread(name: "lane-\(lane.index)") { lane.run() })
            } catch {
                stop()
                throw error
            }
        }
    }

    /// Shuts down gracefully: gives requests in flight up to `drainMilliseconds` to be answered, closes all
    /// connections, and joins the threads.
    ///
    /// Close the listeners first. Do not call this on a lane.
    public func stop(drainMilliseconds: Int64 = 0) {
        // A lane without connections may still owe its part of a request that another lane has to answer.
        let running = lanes.prefix(threads.count)
        let busyCount = Locked(running.count)
        let noteDrained: @Sendable () -> Void = {
            let isLast = busyCount.withLock { count in
                count -= 1
                return count == 0
            }
            if isLast { for lane in running { lane.stop() } }
        }
        for lane in running {
            let isSent = lane.submit { lane.drain(milliseconds: drainMilliseconds, then: noteDrained) }
            if !isSent { noteDrained() }
        }
        for thread in threads { thread.join() }
        threads = []
    }

    /// Picks the lane that accepts connections for a new listener, round-robin.
    func laneForAccepting() -> Lane {
        lanes[nextAcceptor.add(1, ordering: .relaxed).oldValue % lanes.count]
    }
}
