/// The steps that remain until dmq runs all nodes of a cluster.
enum MigrationSteps {
    /// Empty when the move is complete.
    static func all(_ survey: KafkaSurvey, _ review: MigrationReview) -> [String] {
        var steps: [String] = []
        if review.isBlocked {
            steps.append("Resolve the blockers and check again. If one must stay, see dmq mirror --help.")
        }
        let nodes = nodeSteps(survey)
        if nodes.isEmpty || survey.metadataVersion == nil { return steps }
        steps.append("On each node that Kafka runs: dmq server --check --config server.properties")
        steps.append(
            "Replace one node at a time, in this order. After each, wait until dmq migrate check finds no "
                + "blocker. To go back, stop dmq in order and start Kafka on the same directories.")
        return steps + nodes + [
            "When you have decided to stay: dmq config set --broker all dmq.balancer.enable=true, and "
                + "follow the advice of dmq cluster health."
        ]
    }

    /// Brokers go first, so that Kafka's controllers manage the cluster for as long as possible.
    private static func nodeSteps(_ survey: KafkaSurvey) -> [String] {
        let brokers = survey.kafkaBrokers
        var steps = brokers.filter { !survey.voters.contains($0.id) }.map {
            "Broker \($0.id): \(replacement(like: $0))"
        }
        for id in survey.voters {
            if let broker = brokers.first(where: { $0.id == id }) {
                steps.append("Broker and controller \(id): \(replacement(like: broker))")
            } else if survey.hasKafkaControllers, !survey.brokers.contains(where: { $0.id == id }) {
                steps.append(
                    "Controller \(id), if Kafka still runs it: stop Kafka, then start dmq with the "
                        + "same file and the --set options of the brokers")
            }
        }
        return steps
    }

    private static func replacement(like broker: KafkaSurvey.Broker) -> String {
        let kept = MigrationReview.keptDefaults(of: broker).map { " --set \($0.name)=\($0.kafka)" }
        return "stop Kafka, then dmq server --config server.properties --set dmq.balancer.enable=false"
            + kept.joined()
    }
}
