import Testing

@testable import AdminCommands

/// What `dmq migrate check` makes of the facts of a cluster.
@Suite struct MigrationReviewTests {
    private static func survey(_ change: (inout KafkaSurvey) -> Void = { _ in }) -> KafkaSurvey {
        var survey = KafkaSurvey()
        survey.features = [
            "metadata.version": 33, "group.version": 1, "streams.version": 1, "share.version": 2,
        ]
        let defaults = ["min.insync.replicas": "1", "sasl.enabled.mechanisms": "GSSAPI"]
        survey.brokers = [1, 4].map { KafkaSurvey.Broker(id: $0, defaults: defaults) }
        survey.voters = [2, 3, 1]
        survey.topics = [KafkaSurvey.Topic(name: "t", settings: ["cleanup.policy": "compact"])]
        survey.groups = [("a", "classic"), ("b", "consumer")]
        change(&survey)
        return survey
    }

    private func expect(_ start: String, _ change: (inout KafkaSurvey) -> Void) {
        let usual = MigrationReview(Self.survey()).findings.map(\.line)
        let review = MigrationReview(Self.survey(change))
        let added = review.findings.map(\.line).filter { !usual.contains($0) }
        #expect(added.count == 1 && added[0].hasPrefix(start), "\(added)")
        #expect(review.isBlocked == start.hasPrefix("blocker"))
    }

    @Test("brokers go first, the active controller last, and Kafka's defaults are kept")
    func steps() {
        let survey = Self.survey()
        let steps = MigrationSteps.all(survey, MigrationReview(survey))
        let starts = [
            "On each", "Replace", "Broker 4", "Controller 2", "Controller 3", "Broker and controller 1",
            "When",
        ]
        #expect(steps.elementsEqual(starts) { $0.hasPrefix($1) })
        #expect(steps[2].hasSuffix("--set min.insync.replicas=1"))
    }

    @Test("a listener or a password that was set at run time blocks the move")
    func dynamicListener() {
        expect("blocker: broker 1: listeners was set at run time") {
            $0.brokers[0].dynamicNames = ["listeners", "log.retention.ms"]
        }
        let password = "listener.name.ssl.ssl.keystore.password"
        expect("blocker: broker 1: \(password) was set at run time") {
            $0.brokers[0].dynamicNames = [password]
        }
    }

    @Test("controllers get the settings of replaced brokers, and replicas are checked to the end")
    func lastSteps() {
        var survey = Self.survey()
        survey.brokers = [
            KafkaSurvey.Broker(id: 4, settings: ["min.insync.replicas": "1"], defaults: ["dmq.lanes": "0"])
        ]
        #expect(MigrationSteps.all(survey, MigrationReview(survey))[2].hasSuffix("min.insync.replicas=1"))
        survey.hasKafkaControllers = false
        survey.topics[0].isInSync = false
        #expect(MigrationReview(survey).isBlocked)
    }

    @Test("versions, features and the state of the cluster")
    func cluster() {
        expect("blocker: the cluster has no metadata.version") { $0.features = [:] }
        expect("blocker: metadata.version is 20") { $0.features["metadata.version"] = 20 }
        expect("blocker: metadata.version is 34") { $0.features["metadata.version"] = 34 }
        expect("blocker: other.version is 1") { $0.features["other.version"] = 1 }
        expect("blocker: controllers 2, 3: behind") { $0.laggingVoters = [2, 3] }
        expect("blocker: the cluster could not be inspected") { $0.gaps = ["denied"] }
        expect("note: with fewer than three") { $0.voters = [1] }
    }

    @Test("topics and groups")
    func topics() {
        expect("blocker: topic t: dmq cannot read") {
            $0.topics[0].settings["remote.storage.enable"] = "true"
        }
        expect("blocker: topic t: replicas are out") { $0.topics[0].isInSync = false }
        expect("difference: topic t: one replica") { $0.topics[0].replicaCount = 1 }
        expect("difference: topic t: min.insync") { $0.topics[0].minimumInSync = 3 }
        expect("difference: topic t: dmq ignores") { $0.topics[0].settings["other.key"] = "1" }
        expect("blocker: group s: share groups") { $0.groups = [("s", "share")] }
        expect("blocker: group s: dmq has no later") { $0.groups = [("r", "streams"), ("s", "later")] }
        expect("difference: group b: Kafka 3.9") { $0.features["metadata.version"] = 21 }
    }

    @Test(
        "settings and plug-ins of brokers",
        arguments: [
            ["authorizer.class.name", "com.example.A", "blocker: broker 1: dmq would not start"],
            ["create.topic.policy.class.name", "com.example.P", "blocker: broker 1: dmq would not start"],
            ["listener.name.gone.ssl.client.auth", "required", "blocker: broker 1: dmq would not start"],
            ["config.providers", "file", "blocker: broker 1: dmq does not expand"],
            ["metric.reporters", "com.example.R", "difference: broker 1: dmq does not run"],
            ["transaction.two.phase.commit.enable", "true", "difference: broker 1: transaction.two"],
            ["num.io.threads", "8", "note: broker 1: dmq ignores num.io.threads"],
        ])
    func settings(row: [String]) { expect(row[2]) { $0.brokers[0].settings[row[0]] = row[1] } }
}
