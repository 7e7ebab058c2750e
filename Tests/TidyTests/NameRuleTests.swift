import Testing

/// Modules that see names of clients, and do not make Names visible in all their files. There, `==` would
/// compare by Unicode equivalence.
func hiddenNamesFaults(_ files: [ProjectFile], targets: [String: [String]]) -> [Fault] {
    targets.filter { name, dependencies in
        !Set(dependencies + [name]).isDisjoint(with: ["RecordFormat", "Security"])
            && files.contains { $0.target == name }
    }.keys.sorted().compactMap { name in
        let path = "\(name)/NamesImport.swift"
        let isThere = files.contains {
            $0.pathFromTarget == path && $0.code.contains("@_exported public import Names")
        }
        return isThere
            ? nil : Fault(path: path, line: 0, message: "must re-export Names, as in other modules")
    }
}

/// The modules whose tables may have names of clients as keys, beside those of the broker.
private let modulesWithNames = [
    "Security", "ClusterMetadata", "Coordinators", "RaftController", "AdminHTTP", "DMQClient",
    "DMQProgram", "ClusterRules", "ClusterTools", "ClusterBackup", "ClusterExport", "Mirror", "AdminViews",
    "AdminCommands", "CommandSupport", "RecordCommands", "KafkaTools", "RecordForm", "ClusterDefinition",
]

/// Values of dictionaries whose keys are names of settings, quotas or features. Coordinators have none.
private let valuesOfSettings = [
    "String]", "String?]", "Double]", "Double?]", "Int16]", "ClosedRange<Int16>]",
]

/// Files and folders in Sources that may have strings as keys, by what these keys are.
private let otherKeys: [String: [String]] = [
    "names of settings, quotas or features": [
        "ClusterRules/KafkaBounds.swift", "ClusterMetadata/ClientQuotasImage.swift",
        "Security/TLS/TLSProperties.swift", "ClusterMetadata/MetadataDelta.swift",
        "RaftController/Commands/AlterClientQuotas.swift",
        "RaftController/Commands/AlterConfigurations.swift", "RaftController/Commands/UpdateFeatures.swift",
        "BrokerCore/Quotas/QuotaRules.swift", "DMQClient/ClientProperties.swift",
    ],
    "listeners, hosts and paths from the node's settings": [
        "Broker/", "BrokerCore/Configuration/", "BrokerCore/Disks/", "BrokerCore/Health/DirectoryWatch.swift",
        "BrokerCore/Losses/LossRegister.swift", "BrokerCore/Losses/LossWatch.swift",
        "BrokerCore/Losses/StrayExpiry.swift", "BrokerCore/Controller/BrokerMembership.swift",
        "BrokerCore/Waiting/BlockingWork.swift", "BrokerCore/Lane/LaneMaintenance.swift",
        "BrokerMetrics/NodeMetrics+Logs.swift", "AdminHTTP/AcceptedHosts.swift",
        "Security/Sasl/JAASConfiguration.swift", "DMQProgram/Environment/ImageSecurity.swift",
        "BrokerCore/Losses/DeletedTopicWatch.swift", "BrokerCore/Routing/NodeTLSWatch.swift",
        "DMQProgram/Directories/MountTable.swift", "Security/Kerberos/TicketStore.swift",
        "CommandSupport/JavaOptions.swift", "BrokerMirrors/SourceCredentials.swift",
    ],
    "words of the program itself": [
        "RaftController/Commands/GrowReplicas.swift", "BrokerCore/LaneState/LimitRefusals.swift",
        "AdminHTTP/ConsolePages.swift", "ClusterExport/ClusterRows.swift",
        "ClusterExport/SQLiteDatabase.swift", "RecordCommands/Produce/ProduceCommand.swift",
    ],
    "topics that exist, whose names are ASCII": [
        "DMQClient/Administration/Admin+Replication.swift", "DMQClient/Consuming/", "DMQClient/Producing/",
        "DMQClient/Groups/CoordinatedMember.swift", "ClusterBackup/", "ClusterTools/TopicChoice.swift",
        "AdminCommands/Settings/RetentionWarning.swift",
    ],
    "topics in results of the client's public interface": [
        "DMQClient/Administration/Admin.swift", "AdminCommands/Topic/",
        "AdminCommands/Apply/MutationQuota.swift",
    ],
]

/// Sets and dictionaries with strings as keys, which take equivalent spellings for one.
func stringKeyFaults(_ files: [ProjectFile]) -> [Fault] {
    let exempt = otherKeys.values.joined()
    let declared = /Set<String>|(?:\[String *: |Dictionary<String, )(?<value>[^ ,)]*)/
    let inferred =
        /\b(?:Set\([\w.]+\(|Dictionary\(grouping: [\w.]+, by: )\\\.(?:key\.)?(?:topic|group|groupID|user)\)/
        .wordBoundaryKind(.simple)
    return files.filter { file in
        (file.isOfBroker || modulesWithNames.contains(file.target ?? ""))
            && !exempt.contains { file.pathFromTarget?.hasPrefix($0) == true }
    }.flatMap { file in
        let allowed = file.target == "Coordinators" ? [] : valuesOfSettings
        return file.code.enumerated().compactMap { number, line -> Fault? in
            guard ["String", "Set(", "Dictionary("].contains(where: line.holds) else { return nil }
            let isDeclared = line.matches(of: declared).contains { match in
                !allowed.contains { match.value?.hasPrefix($0) ?? false }
            }
            guard isDeclared || line.contains(inferred) else { return nil }
            return Fault(
                path: file.path, line: number + 1,
                message: "use NameSet or NameDictionary, or list the file in NameRuleTests.swift")
        }
    }
}

@Suite struct NameRuleTests {
    @Test("all modules that see names of clients compare strings by their bytes")
    func visible() {
        expectNone(hiddenNamesFaults(Repository.sources, targets: packageTargets))
        let bare = ProjectFile(path: "Sources/Node/Broker/A.swift", text: "import Names")
        #expect(hiddenNamesFaults([bare], targets: packageTargets).count == 1)
    }

    @Test("no table has names of clients as plain strings for its keys")
    func keys() { expectNone(stringKeyFaults(Repository.sources)) }

    @Test(
        "such a table is found, and others are left alone",
        arguments: [
            ("BrokerCore", "var groups: [String: Group] = [:]", 1), ("BrokerCore", "let ids: Set<String>", 1),
            ("Coordinators", "var instances: [String: String]", 1),
            ("DMQProgram", #"Set(all.map(\.topic))"#, 1),
            ("DMQProgram", #"Dictionary(grouping: commits, by: \.group)"#, 1),
            ("BrokerCore", "var settings: [String: String]", 0), ("Settings", "let names: Set<String>", 0),
            ("DMQProgram", #"NameSet(all.map(\.topic))"#, 0),
        ])
    func findsKeys(module: String, text: String, count: Int) {
        #expect(
            stringKeyFaults([ProjectFile(path: "Sources/Node/\(module)/A.swift", text: text)]).count == count)
    }
}
