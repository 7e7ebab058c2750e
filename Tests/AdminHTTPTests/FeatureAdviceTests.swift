import AdminViews
import ClusterMetadata
import Testing

@Suite("Advice about feature levels")
struct FeatureAdviceTests {
    private func commands(_ levels: [String: Int16], brokers: Int = 3) -> [String] {
        FeatureAdvice.all(levels: levels, brokerCount: brokers).map(\.command)
    }

    @Test("an older cluster is told the commands that give it the levels of a new one")
    func older() {
        let transactions = "dmq cluster features --set transaction.version=2"
        #expect(
            commands(InitialFeatures.kafka39.levels) == [
                "dmq cluster features --set metadata.version=25 --set eligible.leader.replicas.version=1",
                transactions,
            ])
        #expect(commands(InitialFeatures.kafka39.levels, brokers: 1) == [transactions])
        // The metadata version is never lowered.
        #expect(
            commands(["metadata.version": 33, "transaction.version": 2]) == [
                "dmq cluster features --set eligible.leader.replicas.version=1"
            ])
    }

    @Test("there is none for a new cluster, or while the levels are not known")
    func none() {
        #expect(commands(InitialFeatures.kafka40.levels).isEmpty)
        #expect(commands(["metadata.version": 0]).isEmpty)
    }
}
