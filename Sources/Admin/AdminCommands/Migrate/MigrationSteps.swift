/// The steps that remain until dmq runs all nodes of a cluster.
enum MigrationSteps {
    /// Empty when the move is complete.
    static func all(_ survey: KafkaSurvey, _ review: MigrationReview) -> [String] {
        var steps: [String] = []
        if review.isBlocked {
            steps.append("Resolve the blockers and check again. If one must stay, see dmq mirror --help.")
        }
        let nodes = nodeSteps(survey)
        if survey.metadataVersion == nil { return steps }
        if nodes.isEmpty {
            let isBalancerOff = survey.brokers.contains { $0.value("dmq.balancer.enable") == "false" }
            return isBalancerOff ? steps + [lastStep] : steps
        }
        steps.append("On each node that Kafka runs: dmq server --check --config server.properties")
        steps.append(
            "Replace one node at a time, in this order. After each, wait until dmq migrate check finds no "
                + "blocker. To go back, stop dmq in order and start Kafka on the same directories.")
        return steps + nodes + [lastStep]
    }

    private static let lastStep =
        "When you have decided to stay: dmq config set --broker all dmq.balancer.enable=true, and follow "
        + "the advice of dmq cluster health."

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
                let command = replacement(like: brokers.first ?? survey.brokers.first, isController: true)
                steps.append("Controller \(id), if Kafka still runs it: \(command)")
            }
        }
        return steps
    }

    private static func replacement(like broker: KafkaSurvey.Broker?, isController: Bool = false) -> String {
        var command = "stop Kafka, then dmq server --config server.properties --set dmq.balancer.enable=false"
        guard let broker else { return command }
        let kept = MigrationReview.keptDefaults(of: broker)
        for (name, _) in MigrationReview.noticeableDefaults where !isController || name != "log.dir" {
            // A broker that is replaced already has Kafka's defaults as settings.
            let given: String? = broker.settings[name] ?? nil
            let value: String? = broker.runsKafka ? kept.first(where: { $0.name == name })?.kafka : given
            if let value { command += " --set \(name)=\(value)" }
        }
        return command
    }
}
