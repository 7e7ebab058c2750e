import Base
import Foundation
import KafkaProtocol
import SimulationKit
import SystemIO
import Testing
import Transport

@testable import Broker
@testable import BrokerCore
@testable import NodeLinks

/// A name server whose answers the test decides.
private final class NameServer: Sendable {
    let answer = Locked<Result<[SocketAddress], IOError>>(.success([SocketAddress(.ipv4Loopback, port: 0)]))
    /// Look-ups of these names wait for `release`.
    let silentNames = Locked<Set<String>>([])
    let asked = Locked<[String]>([])
    let release = WorkersDone(count: 1)

    func resolver() -> NameResolver {
        NameResolver { [self] host throws(IOError) in
            asked.withLock { $0.append(host) }
            if silentNames.withLock({ $0.contains(host) }) { release.wait() }
            return try answer.withLock { $0 }.get()
        }
    }
}

@Suite("Work that hangs delays no other work")
struct SlowWorkTests {
    private final class Answers {
        var all: [[SocketAddress]?] = []
    }

    private let loopback = [SocketAddress(.ipv4Loopback, port: 9092)]

    private func ask(_ resolver: NameResolver, _ host: String, _ fixture: LaneFixture, _ answers: Answers) {
        resolver.resolve(NodeAddress(host: host, port: 9092), fixture.core.lane) {
            answers.all.append(try? $0.get())
        }
    }

    private func awaitCount(_ count: Int, of answers: Answers, _ fixture: LaneFixture) throws {
        for _ in 0..<3_000 where answers.all.count < count {
            fixture.core.lane.turn(waitNanoseconds: 10_000_000)
        }
        try #require(answers.all.count == count)
    }

    @Test("a name is resolved while the look-up of another hangs, which all its callers share")
    func silentName() throws {
        let (fixture, server, slow, fast) = (try LaneFixture(), NameServer(), Answers(), Answers())
        let resolver = server.resolver()
        defer { resolver.finish() }
        server.silentNames.withLock { $0 = ["gone"] }
        for _ in 0..<100 { ask(resolver, "gone", fixture, slow) }
        ask(resolver, "well", fixture, fast)
        try awaitCount(1, of: fast, fixture)
        #expect(fast.all == [loopback] && slow.all.isEmpty)
        server.release.finishOne()
        try awaitCount(100, of: slow, fixture)
        #expect(server.asked.withLock { $0.sorted() } == ["gone", "well"])
    }

    @Test("a name keeps its last address while the name server fails, until it is reported as unknown")
    func lastAddress() throws {
        let (fixture, server, answers) = (try LaneFixture(), NameServer(), Answers())
        let resolver = server.resolver()
        defer { resolver.finish() }
        for errno: Errno? in [nil, .connectionTimedOut, .noSuchFile, .connectionTimedOut] {
            if let errno { server.answer.withLock { $0 = .failure(IOError(.resolve, "peer", errno)) } }
            let count = answers.all.count
            ask(resolver, "peer", fixture, answers)
            try awaitCount(count + 1, of: answers, fixture)
        }
        #expect(answers.all == [loopback, loopback, nil, nil])
    }

    @Test("a silent name server delays neither a name that was resolved before nor the end")
    func silentServer() throws {
        let (fixture, server, answers) = (try LaneFixture(), NameServer(), Answers())
        let resolver = server.resolver()
        ask(resolver, "peer", fixture, answers)
        try awaitCount(1, of: answers, fixture)
        server.silentNames.withLock { $0 = ["peer"] }
        ask(resolver, "peer", fixture, answers)
        fixture.advance(milliseconds: NameResolver.staleAnswerMilliseconds + 1)
        #expect(answers.all == [loopback, loopback])
        resolver.finish()
        server.release.finishOne()
    }

    @Test("the checkpoints of a log directory are written while the disk of another hangs")
    func hangingDisk() throws {
        let home = try TemporaryDirectory()
        let (slow, fast) = (home.path + "/slow", home.path + "/fast")
        let node = try TestNode([("num.partitions", "2")], in: home, directories: [slow, fast])
        let client = try node.client()
        try client.metadata(["events"])
        for partition: Int32 in 0..<2 {
            try client.produce("events", TestBatches.batch(), partition: partition)
        }
        let workers = node.node.lanes.first.workers
        func settle(_ path: String) {
            // A checkpoint goes to its thread twice, and has leader epochs written as file work in between.
            for _ in 0..<6 {
                node.advance(milliseconds: 10)
                node.node.fireDueTimers()
                for resource in [BlockingResource.maintenance(of: path), .logFiles(of: path)] {
                    BlockingCall.wait { done in _ = workers.submit(for: resource) { done(()) } }
                }
            }
        }
        func isCheckpointed(_ path: String) -> Bool {
            let text = try? String(
                contentsOfFile: path + "/recovery-point-offset-checkpoint", encoding: .utf8)
            return text?.contains("events") ?? false
        }
        let release = WorkersDone(count: 1)
        #expect(workers.submit(for: .maintenance(of: slow)) { release.wait() })
        node.advance(milliseconds: 61_000)
        settle(fast)
        #expect(isCheckpointed(fast) && !isCheckpointed(slow))
        release.finishOne()
        settle(slow)
        #expect(isCheckpointed(slow))
    }
}
