import Foundation
import Testing

@testable import SystemIO

@Suite("Rings")
struct SubmissionRingTests {
    /// Takes all completions there are.
    func drain(_ ring: SubmissionRing) -> [RingCompletion] {
        let room = UnsafeMutableBufferPointer<RingCompletion>.allocate(capacity: SubmissionRing.drainBatch)
        defer { room.deallocate() }
        var all: [RingCompletion] = []
        while true {
            let count = ring.drain(into: room)
            if count == 0 { return all }
            all += room[..<count]
        }
    }

    @Test("This kernel takes the best mode")
    func mode() throws {
        #expect(try SubmissionRing(entries: 8).mode == "deferred")
    }

    @Test("Every completion carries the number of its request")
    func userData() throws {
        let ring = try SubmissionRing(entries: 64)
        for number in 0..<64 { #expect(ring.prepareNothing(userData: UInt64(number) << 40)) }
        #expect(!ring.prepareNothing(userData: 0), "the queue is full")
        #expect(ring.spaceLeft == 0 && ring.outstanding == 64)
        #expect(try ring.submit())
        #expect(ring.spaceLeft == 64)
        #expect(drain(ring).map(\.userData) == (0..<64).map { UInt64($0) << 40 })
        #expect(ring.outstanding == 0)
    }

    @Test("Completions that do not fit into their queue are not lost")
    func overflow() throws {
        let ring = try SubmissionRing(entries: 8)
        var made = 0
        // Many times what the completion queue holds, without taking any off.
        while made < ring.completionCapacity * 10 {
            while made < ring.completionCapacity * 10, ring.prepareNothing(userData: UInt64(made)) {
                made += 1
            }
            if !(try ring.submit()) { break }
        }
        #expect(made > ring.completionCapacity)
        var all: [RingCompletion] = []
        while ring.outstanding > 0 {
            _ = try ring.submitAndWait(nanoseconds: nil)
            all += drain(ring)
        }
        #expect(all.map(\.userData) == (0..<made).map(UInt64.init))
    }

    @Test("A wait with nothing to come ends with its time")
    func timeout() throws {
        let ring = try SubmissionRing(entries: 8)
        #expect(try ring.submitAndWait(nanoseconds: 1_000_000))
        #expect(try ring.submitAndWait(nanoseconds: 0))
        #expect(drain(ring).isEmpty)
    }

    @Test("Another thread wakes a ring through an event descriptor")
    func waking() throws {
        let ring = try SubmissionRing(entries: 8)
        let event = try EventDescriptor()
        for round in 0..<100 {
            #expect(ring.prepareReadable(event.descriptor, userData: UInt64(round)))
            let thread = Thread { event.signal() }
            thread.start()
            _ = try ring.submitAndWait(nanoseconds: nil)
            let completions = drain(ring)
            #expect(completions.map(\.userData) == [UInt64(round)])
            #expect(completions.allSatisfy { $0.result > 0 })
            event.clear()
        }
    }

    @Test("Each completion signals the event, the only outstanding one just once", arguments: [1, 2])
    func sparing(count: Int) throws {
        let ring = try SubmissionRing(entries: 8)
        let event = try EventDescriptor()
        try ring.signalCompletions(to: event)
        func takeSignal() -> Bool {
            var signals: UInt64 = 0
            return read(event.descriptor, &signals, 8) == 8
        }
        // Twice, because the signals must be on again after one was spared.
        for _ in 0..<2 {
            let gates = try (0..<count).map { _ in try EventDescriptor() }
            for gate in gates { #expect(ring.prepareReadable(gate.descriptor, userData: 1)) }
            #expect(try ring.submit())
            for gate in gates {
                gate.signal()
                // The kernel puts off the signal for this kind of request.
                var watched = pollfd(fd: event.descriptor, events: Int16(POLLIN), revents: 0)
                while poll(&watched, 1, 60_000) < 0 {}
                #expect(takeSignal())
                #expect(try ring.submit(sparing: event))
                #expect(takeSignal() == (ring.outstanding > 1))
                #expect(drain(ring).count == 1)
            }
        }
    }

    @Test("A second thread is refused")
    func secondThread() async throws {
        await #expect(processExitsWith: .success) {
            let ring = try SubmissionRing(entries: 8)
            _ = try ring.submitAndWait(nanoseconds: 0)
            nonisolated(unsafe) let shared = ring
            let thread = try PosixThread(name: "other") {
                do throws(IOError) {
                    _ = shared.prepareNothing(userData: 1)
                    _ = try shared.submit()
                    exit(1)
                } catch {
                    precondition(error.errno == .alreadyExists)
                }
            }
            thread.join()
        }
    }
}
