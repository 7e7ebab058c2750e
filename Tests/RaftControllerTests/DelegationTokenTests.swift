import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Security
import Testing

@testable import RaftController

@Suite("Delegation tokens")
struct DelegationTokenTests {
    private static let options = DelegationTokenOptions(
        maximumMilliseconds: 10_000, renewalMilliseconds: 1_000)
    private static let alice = Principal(name: "alice")
    private static let bob = Principal(name: "bob")

    /// The metadata, and a clock that the test moves.
    private final class Cluster {
        var image = MetadataImage()
        var now: Int64 = 1_000_000

        func run<Command: ControllerCommand>(_ command: Command) throws(CommandRefusal) -> Command.Outcome {
            var context = DecisionContext(
                nextOffset: .zero, now: Timestamp(now), policy: CommandPolicy(rules: .permissive),
                generator: SeededGenerator(seed: UInt64(now)))
            let decision = try command.decide(image, &context)
            for record in decision.records {
                do { try image.apply(record) } catch { Issue.record("\(error)") }
            }
            return decision.outcome
        }

        func create(milliseconds: Int64 = -1) throws -> DelegationTokenRecord {
            try run(
                CreateDelegationToken(
                    owner: alice, requester: alice, renewers: [bob], milliseconds: milliseconds,
                    options: options)
            )
        }

        func refusal(
            _ token: DelegationTokenRecord, _ user: Principal, _ change: MoveDelegationTokenEnd.Change
        )
            -> ErrorCode?
        {
            do throws(CommandRefusal) {
                _ = try run(MoveDelegationTokenEnd(tokenID: token.tokenID, user: user, change))
                return nil
            } catch {
                return error.code
            }
        }
    }

    @Test("a token lasts until it is not renewed, and no longer than its maximum")
    func renewal() throws {
        let cluster = Cluster()
        let token = try cluster.create()
        #expect(token.owner == "User:alice" && token.renewers == ["User:bob"])
        #expect(token.expirationTimestamp == 1_001_000 && token.maxTimestamp == 1_010_000)
        #expect(try cluster.create(milliseconds: 500).expirationTimestamp == 1_000_500)
        let renewal = MoveDelegationTokenEnd.Change.renew(milliseconds: -1, Self.options)
        for now in stride(from: Int64(1_000_900), through: 1_009_900, by: 900) {
            cluster.now = now
            let end = try cluster.run(
                MoveDelegationTokenEnd(tokenID: token.tokenID, user: Self.bob, renewal))
            #expect(end == min(now + 1_000, 1_010_000))
        }
        cluster.now = 1_010_001
        #expect(cluster.refusal(token, Self.alice, renewal) == .delegationTokenExpired)
        #expect(cluster.refusal(token, Self.alice, .expire(milliseconds: 5)) == .delegationTokenExpired)
        #expect(try cluster.run(RemoveExpiredDelegationTokens()) == 2)
        #expect(cluster.image.credentials.isEmpty)
        #expect(cluster.refusal(token, Self.alice, renewal) == .delegationTokenNotFound)
    }

    @Test("only owner and renewers change a token")
    func owners() throws {
        let cluster = Cluster()
        let token = try cluster.create()
        let carol = Principal(name: "carol")
        #expect(cluster.refusal(token, carol, .expire(milliseconds: -1)) == .delegationTokenOwnerMismatch)
        #expect(
            cluster.refusal(token, carol, .renew(milliseconds: 1, Self.options))
                == .delegationTokenOwnerMismatch
        )
        #expect(cluster.refusal(token, Self.bob, .expire(milliseconds: 100)) == nil)
        #expect(cluster.image.credentials.delegationToken(token.tokenID)?.expirationTimestamp == 1_000_100)
        #expect(cluster.refusal(token, Self.alice, .expire(milliseconds: -1)) == nil)
        #expect(cluster.image.credentials.delegationTokenCount == 0)
    }

    @Test("older metadata versions have no tokens")
    func version() throws {
        let cluster = Cluster()
        try cluster.image.apply(
            .featureLevel(FeatureLevelRecord(name: "metadata.version", featureLevel: 13)))
        #expect(throws: CommandRefusal.self) { try cluster.create() }
    }
}
