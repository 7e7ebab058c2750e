internal import Base
package import DMQClient
internal import KafkaProtocol
internal import Settings

/// Checks the topics that are to take dead letters.
package enum LetterTopic {
    /// Why a topic cannot take dead letters; nil if it can, or if the user may not look.
    package static func problem(of topic: String, _ admin: Admin) async -> String? {
        let flag = TopicSettings.takesDeadLetters.name
        do throws(ClientError) {
            let value = try await admin.describeSettings(of: .topic(topic), names: [flag]).first?.value
            if value?.lowercased() == "true" { return nil }
            return "topic \(topic) takes no dead letters; set \(flag)=true with dmq config set --topic"
        } catch {
            guard error.code == .unknownTopicOrPartition else { return nil }
            return "the dead-letter topic \(topic) does not exist; create it with \(flag)=true"
        }
    }

    /// A line for each queue whose dead letters have nowhere to go, as far as the user may look.
    package static func warnings(_ admin: Admin) async -> [String] {
        var lines: [String] = []
        for case .group(let group) in (try? await admin.listConfigResources()) ?? [] {
            let entries = try? await admin.describeSettings(
                of: .group(group), names: [GroupSetting.deadLetterTopic.name])
            guard let topic = entries?.first?.value, !topic.isEmpty,
                let problem = await problem(of: topic, admin)
            else { continue }
            lines.append("warning: queue \(group): \(problem)")
        }
        return lines.sorted()
    }
}
