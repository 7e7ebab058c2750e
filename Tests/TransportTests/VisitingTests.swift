import Base
import SimulationKit
import Synchronization
import SystemIO
import Testing

@testable import Transport

@Suite("Lanes that visit others")
struct VisitingTests {
    func lane(clock: any TimeSource = SystemClock()) throws -> Lane {
        try Lane(
            index: 0, requestMemory: FrameMemory(limitByteCount: 16 << 20),
            responseMemory: BufferPool(limitByteCount: 16 << 20), timeSource: clock, log: .silent)
    }

    /// A lane of its own thread, and one that the test turns by hand.
    final class Pair {
        let (sender, receiver): (Lane, Lane)
        let thread: JoinableThread
        let receiversIdentity: UInt

        init(_ sender: Lane, _ receiver: Lane) throws {
            self.sender = sender
            self.receiver = receiver
            thread = try JoinableThread(name: "lane") { receiver.run() }
            let identity = Locked<UInt>(0)
            #expect(receiver.submit { identity.withLock { $0 = JoinableThread.currentIdentity } })
            while identity.withLock({ $0 }) == 0 {}
            receiversIdentity = identity.withLock { $0 }
        }

        deinit {
            receiver.stop()
            thread.join()
        }

        /// Hands over the work, in one turn of the sender, when the receiver sleeps or is about to.
        func handOver(_ works: [(mayVisit: Bool, work: @Sendable () -> Void)]) {
            while !receiver.mustBeWoken {}
            let (sender, receiver) = (sender, receiver)
            let isTaken = sender.submit {
                for (mayVisit, work) in works {
                    #expect(receiver.submit(from: sender, mayVisit: mayVisit, work))
                }
            }
            #expect(isTaken)
            sender.turn(waitNanoseconds: 0)
        }
    }

    /// Which thread did what.
    final class Trace: Sendable {
        let steps = Locked<[(number: Int, thread: UInt)]>([])

        func note(_ number: Int) {
            steps.withLock { $0.append((number, JoinableThread.currentIdentity)) }
        }

        var count: Int { steps.withLock { $0.count } }
    }

    @Test("After a long visit the other lanes are woken")
    func longVisit() throws {
        let clock = SimulatedClock()
        let sender = try lane(clock: clock)
        let pairs = try (0..<3).map { _ in try Pair(sender, try lane(clock: clock)) }
        let own = JoinableThread.currentIdentity
        for _ in 0..<20 {
            let trace = Trace()
            for receiver in pairs.map(\.receiver) {
                while !receiver.mustBeWoken {}
                _ = sender.submit {
                    _ = receiver.submit(from: sender, mayVisit: true) {
                        clock.advance(nanoseconds: Lane.visitingNanoseconds)
                        trace.note(0)
                    }
                }
            }
            sender.turn(waitNanoseconds: 0)
            while trace.count < pairs.count {}
            #expect(trace.steps.withLock { $0.filter { $0.thread == own }.count } <= 1)
        }
    }

    @Test("The work of a lane that sleeps is done by who brings it, to the end of a turn")
    func visit() throws {
        let pair = try Pair(try lane(), try lane())
        let receiver = pair.receiver
        let (trace, ends) = (Trace(), Trace())
        let isReady = Locked(false)
        #expect(
            receiver.submit {
                receiver.turnEnded = { if trace.count > 0 { ends.note(trace.count) } }
                isReady.withLock { $0 = true }
            })
        while !isReady.withLock({ $0 }) {}
        let rounds = 200
        for round in 0..<rounds {
            pair.handOver([
                (
                    true,
                    {
                        #expect(receiver.isCurrent)
                        trace.note(round)
                    }
                )
            ])
            // Where it was only about to sleep it is woken, and does it itself.
            while trace.count <= round {}
        }
        let steps = trace.steps.withLock { $0 }
        #expect(steps.map(\.number) == Array(0..<rounds))
        let own = JoinableThread.currentIdentity
        #expect(steps.allSatisfy { $0.thread == own || $0.thread == pair.receiversIdentity })
        #expect(steps.contains { $0.thread == own })
        #expect(!receiver.isCurrent)
        // Each visit has ended a turn.
        let visits = steps.filter { $0.thread == own }.count
        #expect(ends.steps.withLock { $0.filter { $0.thread == own }.count } >= visits)
    }

    @Test("What is for a lane's own thread is done there, and what came with it in its order")
    func ownThread() throws {
        let pair = try Pair(try lane(), try lane())
        let trace = Trace()
        for round in 0..<100 {
            pair.handOver((0..<3).map { piece in (piece != round % 3, { trace.note(3 * round + piece) }) })
            while trace.count < 3 * (round + 1) {}
        }
        let steps = trace.steps.withLock { $0 }
        #expect(steps.map(\.number) == Array(0..<300))
        #expect(steps.allSatisfy { $0.thread == pair.receiversIdentity })
    }

    @Test("A visitor leaves work for the lane's own thread that arrives as the visit begins")
    func lateArrival() throws {
        let (receiver, early, late) = (try lane(), Trace(), Trace())
        receiver.visitChanged = { [unowned receiver] begins in
            if begins { #expect(receiver.performOnOwnThread { late.note(0) }) }
        }
        let pair = try Pair(try lane(), receiver)
        while late.count < 20 {
            let round = early.count
            pair.handOver([(true, { early.note(round) })])
            while early.count <= round {}
        }
        #expect(late.steps.withLock { $0.allSatisfy { $0.thread == pair.receiversIdentity } })
    }

    @Test("A timer that a visitor sets is kept by the lane that was visited")
    func timer() throws {
        let pair = try Pair(try lane(), try lane())
        let (receiver, trace) = (pair.receiver, Trace())
        for round in 0..<20 {
            pair.handOver([(true, { receiver.schedule(afterMilliseconds: 1) { trace.note(round) } })])
            while trace.count <= round {}
        }
        #expect(trace.steps.withLock { $0.allSatisfy { $0.thread == pair.receiversIdentity } })
    }

    @Test(
        "Lanes that visit each other never do two things at once for one lane, and lose nothing",
        arguments: [2, 3, 5])
    func crowd(_ laneCount: Int) throws {
        // Without a lock of its own: the lanes' doors are what keeps threads from it.
        final class Count: @unchecked Sendable {
            var isBusy = false
            var value = 0

            func add() {
                #expect(!isBusy)
                isBusy = true
                value += 1
                isBusy = false
            }
        }
        let lanes = try (0..<laneCount).map { _ in try lane() }
        let counts = lanes.map { _ in Count() }
        let threads = try lanes.map { lane in try JoinableThread(name: "lane") { lane.run() } }
        let arrivals = Locked(0)
        let (walkCount, hopCount) = (40, 250)
        @Sendable func hop(_ place: Int, _ left: Int, _ step: Int) {
            counts[place].add()
            guard left > 0 else { return arrivals.withLock { $0 += 1 } }
            let next = (place + step) % laneCount
            // Now and then a lane has something to do that no visitor may.
            let mayVisit = (left + step) % 7 != 0
            #expect(
                lanes[next].submit(from: lanes[place], mayVisit: mayVisit) { hop(next, left - 1, step) })
        }
        for walk in 0..<walkCount {
            let (place, step) = (walk % laneCount, 1 + walk % (laneCount - 1))
            #expect(lanes[place].submit { hop(place, hopCount, step) })
            // Some walk alone, among lanes that sleep.
            if walk % 3 == 0 { while arrivals.withLock({ $0 }) <= walk {} }
        }
        while arrivals.withLock({ $0 }) < walkCount {}
        for lane in lanes { lane.stop() }
        for thread in threads { thread.join() }
        #expect(counts.reduce(0) { $0 + $1.value } == walkCount * (hopCount + 1))
    }

    @Test("Connections are answered and ended by visitors of their lane")
    func connections() throws {
        let known = Locked<[Int: [Connection]]>([:])
        /// Answers by way of the next lane; ends a connection of that lane where the frame says so.
        final class Handler: FrameHandler {
            let (lane, known): (Lane, Locked<[Int: [Connection]]>)
            init(_ lane: Lane, _ known: Locked<[Int: [Connection]]>) {
                (self.lane, self.known) = (lane, known)
            }

            func connectionOpened(_ connection: Connection) {
                known.withLock { $0[lane.index, default: []].append(connection) }
            }

            func frameArrived(_ frame: BufferSlice, _ ticket: ResponseTicket) {
                let (lane, known) = (lane, known)
                let ends = frame.bytes.unsafeLoad(as: UInt8.self) == 1
                guard let next = known.withLock({ $0[1 - lane.index]?.last }) else {
                    return ticket.complete(copying: frame.bytes)
                }
                let isTaken = next.lane.submit(from: lane, mayVisit: true) {
                    if ends { next.close(because: "the test says so") }
                    let isTaken = lane.submit(from: next.lane, mayVisit: true) {
                        ticket.complete(copying: frame.bytes)
                    }
                    #expect(isTaken)
                }
                #expect(isTaken)
            }

            func connectionClosed(_ connection: Connection, _ reason: CloseReason) {
                known.withLock { $0[lane.index]?.removeAll { $0 === connection } }
            }
        }
        let tests = GroupTests()
        let server = try GroupTests.RunningServer(lanes: 2) { Handler($0, known) }
        let client = try Socket.connect(port: server.listener.address.port)
        #expect(try tests.exchange(client, [0, 7]) == [0, 7])
        for round in 0..<30 {
            let other = try Socket.connect(port: server.listener.address.port)
            #expect(try tests.exchange(other, [0, 8]) == [0, 8])
            for number in 0..<10 {
                #expect(try tests.exchange(client, [0, UInt8(number)]) == [0, UInt8(number)])
            }
            #expect(try tests.exchange(client, [1, UInt8(round)]) == [1, UInt8(round)])
            #expect(try tests.receiveFrame(other) == nil)
        }
        known.withLock { $0 = [:] }
    }
}
