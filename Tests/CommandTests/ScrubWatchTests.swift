import KafkaProtocol
import Testing

@testable import AdminCommands

@Suite("How long dmq cluster scrub waits")
struct ScrubWatchTests {
    private typealias Node = ScrubResponse.Node

    private static let running = Node(currentTimeMilliseconds: 100, isRunning: true)

    private func watch(_ node: Node, after seconds: Int = 0, first: Node = running) -> (
        waits: Bool, failure: String?
    ) {
        var watch = ScrubWatch(.init([first]))
        return (watch.observe(.init([node]), elapsed: .seconds(seconds)), watch.outcome.failures[0])
    }

    @Test("it waits for passes and first repairs, and only briefly for failed repairs and silent nodes")
    func waiting() {
        #expect(watch(Node()) == (false, nil))
        for node in [Self.running, Node(damage: [.init()])] { #expect(watch(node, after: 9999).waits) }
        for node in [Node(damage: [.init(obstacle: "no copy")]), Node(errorCode: .requestTimedOut)] {
            #expect(watch(node).waits && !watch(node, after: 60).waits)
        }
    }

    @Test("a node that was absent, has restarted, has no scrubber or still runs does not count as scrubbed")
    func failures() {
        let (absent, old) = (Node(errorCode: .brokerNotAvailable), Node(errorCode: .unsupportedVersion))
        #expect(watch(Node(), first: absent) == (false, "it was not reached when the scrub began"))
        #expect(watch(Node(startTimeMilliseconds: 200)) == (false, "it has restarted during its pass"))
        #expect(watch(Node(startTimeMilliseconds: 200, finishedTimeMilliseconds: 150)) == (false, nil))
        #expect(watch(old, first: old).failure?.contains("Kafka, which has no scrubber") == true)
        #expect(watch(Self.running).failure != nil)
    }
}
