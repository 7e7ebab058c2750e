internal import Base
internal import RecordFormat

/// The server-side partition assignors of consumer groups, with Kafka's names (`group.consumer.assignors`).
public enum ConsumerAssignor: String, CaseIterable, Sendable {
    /// Spreads partitions as evenly as the subscriptions allow, and moves as few as possible.
    case uniform
    /// Gives each member a contiguous range of each topic's partitions. With equal subscriptions, a member
    /// gets the same partition numbers of all topics that have the same partition count.
    case range

    func assign(_ subject: AssignmentSubject) -> [PartitionSet] {
        switch self {
        case .uniform: UniformAssignment(subject).result
        case .range: RangeAssignment.assign(subject)
        }
    }
}

/// The input of an assignor: members, topics and subscriptions, which refer to each other by array index.
struct AssignmentSubject {
    struct Member {
        let id: String
        let instanceID: String?
        /// The index of the member's subscription in `subscriptions`.
        let subscription: Int
        /// The member's previous target assignment.
        let previous: PartitionSet
    }

    let members: [Member]
    /// The subscribed topics, sorted by topic ID.
    private(set) var topics: [GroupTopic]
    /// The distinct subscriptions, each as ascending indexes into `topics`. Members can share an entry.
    private(set) var subscriptions: [[Int]] = []

    /// - Parameters:
    ///   - topics: the subscribed topics by name.
    ///   - patterns: the topic names that each regular expression matches.
    ///   - hidden: by member, the matching topics that it must not get.
    init(
        _ members: [ConsumerMember], _ topics: NameDictionary<GroupTopic>,
        _ patterns: NameDictionary<NameSet>, hidden: NameDictionary<NameSet> = [:],
        previous: (String) -> PartitionSet
    ) {
        self.topics = topics.values.sorted { $0.id < $1.id }
        let places = NameDictionary(
            uniqueKeysWithValues: self.topics.enumerated().map { ($0.element.name, $0.offset) })
        struct Said: Hashable {
            let names: [String]
            let pattern: String?
            let hidden: NameSet
        }
        var known: [Said: Int] = [:]
        var distinct: [[Int]: Int] = [:]
        var all: [[Int]] = []
        self.members = members.map { member in
            let said = Said(
                names: member.topicNames, pattern: member.pattern, hidden: hidden[member.id] ?? [])
            let number: Int
            if let found = known[said] {
                number = found
            } else {
                let matching = said.pattern.flatMap { patterns[$0] } ?? []
                let names = NameSet(said.names).union(matching.subtracting(said.hidden))
                let own = names.compactMap { places[$0] }.sorted()
                number = distinct[own] ?? all.count
                if number == all.count {
                    distinct[own] = number
                    all.append(own)
                }
                known[said] = number
            }
            return Member(
                id: member.id, instanceID: member.instanceID, subscription: number,
                previous: previous(member.id))
        }
        subscriptions = all
    }

    /// For each topic, the ascending indexes of the members that subscribe to it.
    var readers: [[Int]] {
        var result = Array(repeating: [Int](), count: topics.count)
        for (place, member) in members.enumerated() {
            for topic in subscriptions[member.subscription] { result[topic].append(place) }
        }
        return result
    }
}
