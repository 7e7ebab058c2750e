import Base
internal import ClusterRules
internal import ClusterTools
public import DMQClient
import RecordFormat
import Security
import SystemIO
internal import TextFormats

/// The rows of all tables of an export, read from a running cluster.
public struct ClusterRows {
    private var rows: [String: [[SQLiteValue]]] = [:]
    /// What could not be read, with the reasons.
    public private(set) var missing: [(subject: String, reason: String)] = []

    subscript(table: String) -> [[SQLiteValue]] {
        table == "missing"
            ? missing.map { [.text($0.subject), .text($0.reason)] } : rows[table] ?? []
    }

    /// The number of rows of a table.
    public func rowCount(of table: String) -> Int { self[table].count }

    private mutating func add(_ table: String, _ row: [SQLiteValue]) { rows[table, default: []].append(row) }

    /// Runs a step. A failure only costs the tables that the step fills.
    private mutating func attempt(_ subject: String, _ step: (inout ClusterRows) async throws -> Void) async {
        do {
            try await step(&self)
        } catch let error as ClientError where error.code == .securityDisabled {
            // Without an authorizer there are no entries to miss.
        } catch {
            missing.append((subject, "\(error)"))
        }
    }

    /// - Throws: if the cluster cannot be reached at all.
    public init(_ client: Client) async throws {
        let admin = Admin(sharingTimeoutOf: client)
        let cluster = try await admin.describeCluster(includesFenced: true)
        let topics = try await admin.describeTopics().values.compactMap { try? $0.get() }
            .sorted { $0.name < $1.name }
        add(cluster)
        await attempt("groups") { try await $0.addGroups(client, admin) }
        await addTopics(topics, client, admin)
        await attempt("settings") { try await $0.addSettings(topics, cluster, admin) }
        await attempt("quotas") { try await $0.addQuotas(admin) }
        await attempt("users") { try await $0.addUsers(admin) }
        await attempt("acls") { try await $0.addAccess(admin) }
    }

    private mutating func add(_ cluster: ClusterDescription) {
        let now = SystemClock().wallClockMilliseconds()
        add(
            "cluster",
            [
                .text(cluster.clusterID), .optional(cluster.controllerID),
                .optional(CalendarTime.text(ofMilliseconds: now)), .number(now),
            ])
        for broker in cluster.brokers {
            add(
                "brokers",
                [
                    .number(broker.id), .text(broker.endpoint.host), .number(broker.endpoint.port),
                    .optional(broker.rack), .flag(!broker.isFenced),
                ])
        }
    }

    // MARK: Topics

    private mutating func addTopics(_ topics: [TopicDescription], _ client: Client, _ admin: Admin) async {
        var sizes: [ReplicaPlace: (bytes: Int64, directory: String)] = [:]
        await attempt("replicas") { rows in
            let answers = try await admin.describeLogDirectories()
            for directory in answers.found {
                for replica in directory.replicas where !replica.isFuture {
                    sizes[ReplicaPlace(partition: replica.partition, broker: directory.broker)] = (
                        replica.byteCount, directory.path
                    )
                }
            }
            for (broker, error) in answers.failures {
                rows.missing.append(("replicas of broker \(broker)", "\(error)"))
            }
        }
        let all = topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partition) }
        }
        let starts = await offsets(all, .earliest, client)
        let ends = await offsets(all, .latest, client)
        for topic in topics {
            add(
                "topics",
                [
                    .text(topic.name), .text("\(topic.id)"), .flag(topic.isInternal),
                    .number(topic.partitions.count),
                ])
            for partition in topic.partitions {
                let place = TopicPartition(topic: topic.name, partition: partition.partition)
                add(
                    "partitions",
                    [
                        .text(topic.name), .number(partition.partition), .optional(partition.leader),
                        .number(partition.leaderEpoch.rawValue), .optional(starts[place]),
                        .optional(ends[place]),
                    ])
                for (number, broker) in partition.replicas.enumerated() {
                    let size = sizes[ReplicaPlace(partition: place, broker: broker)]
                    add(
                        "replicas",
                        [
                            .text(topic.name), .number(partition.partition), .number(broker),
                            .flag(number == 0), .flag(partition.inSyncReplicas.contains(broker)),
                            .flag(!partition.offlineReplicas.contains(broker)), .optional(size?.bytes),
                            .optional(size?.directory),
                        ])
                }
            }
        }
    }

    private struct ReplicaPlace: Hashable {
        let partition: TopicPartition
        let broker: Int32
    }

    /// Offsets of the partitions that are available.
    private mutating func offsets(
        _ partitions: [TopicPartition], _ query: OffsetQuery, _ client: Client
    ) async -> [TopicPartition: Int64] {
        var found: [TopicPartition: Int64] = [:]
        await attempt("offsets") { rows in
            var unavailable = Unavailable()
            let answers = try await client.availableOffsets(partitions, query)
            found = unavailable.separateErrors(answers).mapValues(\.offset.rawValue)
            if query != .latest { return }
            for (partition, error) in unavailable.errors.sorted(by: { "\($0.key)" < "\($1.key)" }) {
                rows.missing.append(("offsets of \(partition)", error.cause))
            }
        }
        return found
    }

    // MARK: Groups

    private mutating func addGroups(_ client: Client, _ admin: Admin) async throws {
        let groups = try await admin.listGroups()
        for (broker, error) in groups.failures { missing.append(("groups of broker \(broker)", "\(error)")) }
        var committed: [(group: String, offsets: [TopicPartition: GroupOffset])] = []
        for group in groups.found {
            add(
                "groups",
                [
                    .text(group.id), .text(group.state), .text(group.type), .text(group.protocolType),
                    .number(group.coordinator),
                ])
            await attempt("offsets of group \(group.id)") { _ in
                let offsets = try await admin.offsets(of: group.id, isShareGroup: group.isShareGroup)
                committed.append((group.id, offsets))
            }
        }
        // The ends are read after the committed offsets, so that a lag is never too small.
        let partitions = Set(committed.flatMap(\.offsets.keys)).inOrder()
        let existing = try await ExistingPartitions(partitions, admin).existing
        let ends = await offsets(existing, .latest, client)
        for (group, offsets) in committed {
            for partition in offsets.keys.inOrder() {
                guard let offset = offsets[partition] else { continue }
                add(
                    "group_offsets",
                    [
                        .text(group), .text(partition.topic), .number(partition.partition),
                        .number(offset.offset.rawValue), .optional(ends[partition]),
                        .optional(
                            ends[partition].map {
                                GroupLag.recordCount(committed: offset.offset, end: Offset($0))
                            }),
                        .text(offset.metadata),
                    ])
            }
        }
    }

    // MARK: Settings, quotas, users and permissions

    private mutating func addSettings(
        _ topics: [TopicDescription], _ cluster: ClusterDescription, _ admin: Admin
    ) async throws {
        var resources: [(type: String, name: String, resource: ConfigResource)] = cluster.brokers
            .filter { !$0.isFenced }.map { ("broker", "\($0.id)", .broker($0.id)) }
        resources += topics.map { ("topic", $0.name, .topic($0.name)) }
        for (type, name, resource) in resources {
            await attempt("settings of \(resource)") { rows in
                for entry in try await admin.describeSettings(of: resource) {
                    rows.add(
                        "settings",
                        [
                            .text(type), .text(name), .text(entry.name),
                            entry.isSensitive ? .null : .optional(entry.value), .flag(entry.isDefault),
                            .text(entry.source),
                        ])
                }
            }
        }
    }

    private mutating func addQuotas(_ admin: Admin) async throws {
        for quota in try await admin.describeQuotas() {
            func part(_ kind: QuotaEntity.Kind) -> SQLiteValue {
                switch quota.entity.parts[kind] {
                case .named(let name): .text(name)
                case .defaults: .text("<default>")
                case nil: .null
                }
            }
            for (name, value) in quota.values.sorted(by: { $0.key < $1.key }) {
                add("quotas", [part(.user), part(.clientID), part(.ip), .text(name), .real(value)])
            }
        }
    }

    private mutating func addUsers(_ admin: Admin) async throws {
        for user in try await admin.describeUsers() {
            for (mechanism, iterations) in user.credentials.sorted(by: { $0.key.rawValue < $1.key.rawValue })
            {
                add("users", [.text(user.name), .text(mechanism.name), .number(iterations)])
            }
        }
    }

    private mutating func addAccess(_ admin: Admin) async throws {
        for entry in try await admin.describeAccess() {
            add(
                "acls",
                [
                    .text("\(entry.principal)"), .text(entry.host.text),
                    .text(entry.isDenial ? "Deny" : "Allow"), .text(entry.operation?.name ?? "All"),
                    .text(entry.pattern.type.name), .text(entry.pattern.name),
                    .text(entry.pattern.kind == .prefixed ? "Prefixed" : "Literal"),
                ])
        }
    }
}
