import Balancing
import Testing

struct PlannerTests {
    @Test func anEmptyClusterNeedsNoMoves() {
        #expect(Planner.plan(ClusterState(brokers: [], topics: [])) == Plan())
    }
}
