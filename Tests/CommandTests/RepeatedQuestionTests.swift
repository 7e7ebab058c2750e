import DMQClient
import Testing

@testable import AdminCommands

@Suite("Commands that wait for a node")
struct RepeatedQuestionTests {
    /// The first two calls return their numbers, and the third one fails.
    private func ask(failingWith error: ClientError) async throws -> Int {
        var count = 0
        return try await ClusterCommand.repeated(for: .seconds(1), pause: {}) {
            count += 1
            if count == 3 { throw error }
            return (count, false)
        }
    }

    @Test("the last answer stands if the cluster is unreachable when the time is over")
    func retriable() async throws {
        #expect(try await ask(failingWith: .link(.unreachable(attempts: []))) == 2)
    }

    @Test("an error that a retry cannot cure is reported")
    func permanent() async {
        let refusal = ClientError.refused(
            broker: "1", api: .describeQuorum, subject: "the quorum", code: .clusterAuthorizationFailed,
            message: nil)
        let error = await #expect(throws: ClientError.self) { try await ask(failingWith: refusal) }
        #expect(error?.code == .clusterAuthorizationFailed)
    }
}
