internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import Security
internal import Settings

/// DescribeConfigs, AlterConfigs and IncrementalAlterConfigs: settings of topics and brokers.
enum ConfigurationHandlers {
    static let served = [
        ServedAPI(0...4, .describeConfigurations) { (request: DescribeConfigsRequest, context) in
            describe(request, context)
        },
        ServedAPI(0...2, .alterConfigurations, [.controller, .namesKeystores]) {
            (request: AlterConfigsRequest, context) in
            replace(request, context)
        },
        ServedAPI(0...1, .alterConfigurations, [.controller, .namesKeystores]) {
            (request: IncrementalAlterConfigsRequest, context) in
            if RootLogger.isOnlySubject(of: request) { return changeLoggers(request, context) }
            change(request, context)
        },
    ]

    // MARK: DescribeConfigs

    private typealias Entry = DescribeConfigsResponse.DescribeConfigsResourceResult
    /// Lists the settings of a resource from a snapshot, on any thread.
    private typealias Listing = @Sendable () -> [Entry]

    private static func describe(_ request: DescribeConfigsRequest, _ context: RequestContext) {
        // A request that names a resource a million times must not get its settings a million times.
        var known: Set<[String]> = []
        let resources = request.resources.filter {
            known.insert(["\($0.resourceType)", $0.resourceName]).inserted
        }
        var listings: [Int: Listing] = [:]
        var response = DescribeConfigsResponse(
            results: resources.enumerated().map { number, resource in
                var result = DescribeConfigsResponse.DescribeConfigsResult(
                    errorMessage: nil, resourceType: resource.resourceType,
                    resourceName: resource.resourceName)
                do throws(CommandRefusal) {
                    try checkAccess(
                        .describeConfigurations, resource.resourceType, resource.resourceName, context)
                    listings[number] = try listing(resource, request, context)
                    result.unknownTaggedFields = DeadLetterAccess.fields(of: resource, in: request, context)
                } catch {
                    result.errorCode = error.code
                    result.errorMessage = error.message
                    TopicHandlers.note("settings not told", resource.resourceName, error, context)
                }
                return result
            })
        context.broker.siblings.first.copyingClusters.serve(
            request, &response, context.core.metadata, now: context.core.lane.now)
        if AskingClusterField.text(in: request.unknownTaggedFields) != nil {
            response.unknownTaggedFields.append(MetadataOffsetField.make(context.core.metadataOffset))
        }
        if UnreadableSettingsQuestionField.isPresent(in: request.unknownTaggedFields) {
            response.unknownTaggedFields.append(
                UnreadableSettingsField.make(text: UnreadableSettings.text(context)))
            response.unknownTaggedFields += LeaderRackProblems.fields(context)
        }
        context.respond(itemCount: listings.count * SettingTable.topicSettings.count) {
            [response, listings] () -> DescribeConfigsResponse in
            var response = response
            for (number, list) in listings {
                let wanted = Set(resources[number].configurationKeys ?? [])
                response.results[number].configs = list().filter {
                    wanted.isEmpty || wanted.contains($0.name)
                }
            }
            return response
        }
    }

    /// Refuses resources whose settings the caller may not describe or alter. Those of brokers and client
    /// metrics belong to the cluster.
    private static func checkAccess(
        _ operation: AccessOperation, _ type: Int8, _ name: String, _ context: RequestContext
    ) throws(CommandRefusal) {
        let isAllowed: Bool
        let code: ErrorCode
        let resource: String
        switch ConfigurationResourceType(rawValue: type) {
        case .topic:
            isAllowed = context.allows(operation, .topic, name)
            (code, resource) = (.topicAuthorizationFailed, "topic \(name)")
        case .group:
            isAllowed = context.allows(operation, .group, name)
            (code, resource) = (.groupAuthorizationFailed, "group \(name)")
        case .broker, .brokerLogger, .clientMetrics:
            isAllowed = context.allowsOnCluster(operation)
            (code, resource) = (.clusterAuthorizationFailed, "the cluster")
        case nil: return
        }
        if !isAllowed { throw CommandRefusal(code, context.denial(of: operation, on: resource)) }
    }

    /// Kafka lists these only while they are set, and tools conclude from that whether a broker is throttled.
    private static let throttles = [
        BrokerSettings.leaderThrottledRate.name, BrokerSettings.followerThrottledRate.name,
        BrokerSettings.directoryMoveRate.name,
    ]

    private static func listing(
        _ resource: DescribeConfigsRequest.DescribeConfigsResource, _ request: DescribeConfigsRequest,
        _ context: RequestContext
    ) throws(CommandRefusal) -> Listing {
        let name = resource.resourceName
        let core = context.core
        let (settings, version) = (core.settings, context.version)
        switch ConfigurationResourceType(rawValue: resource.resourceType) {
        case .topic:
            let (image, configurations) = (try topic(name, core), core.metadata.configurations)
            return {
                reports(configurations.settings(of: image, broker: settings).reports(), request, version)
            }
        case .broker where name.isEmpty:
            return { reports(settings.reportsForAllBrokers(), request, version) }
        case .broker:
            let own = context.core.nodeID
            guard Int32(name) == own else {
                throw CommandRefusal(
                    .invalidRequest,
                    "this is broker \(own); ask broker \(name) for its settings, or leave the name empty "
                        + "for those of all brokers")
            }
            // Programs that use dmq's client, commands or REST routes expect every setting. The routes ask
            // for documentation.
            let isOwnClient = (context.connection.context as? ConnectionState)?.software?.name == "dmq"
            let namesKeys = resource.configurationKeys?.isEmpty == false
            let optional = isOwnClient || namesKeys || request.includeDocumentation ? [] : throttles
            return {
                let listed = settings.reports().filter { !$0.isDefault || !optional.contains($0.name) }
                return reports(listed, request, version)
            }
        case .clientMetrics where name.isEmpty, .group where name.isEmpty:
            throw CommandRefusal(.invalidRequest, "the resource has no name")
        case .clientMetrics:
            let own = core.metadata.configurations[ConfigurationResource(.clientMetrics, name)]
            return { ofSubscription(own, request) }
        case .group:
            let own = core.metadata.configurations[ConfigurationResource(.group, name)]
            return { ofGroup(own, request, settings) }
        case .brokerLogger:
            let entry = try RootLogger(node: name, core).entry
            return { [entry] }
        case nil:
            throw CommandRefusal(
                .invalidRequest, "resource type \(resource.resourceType) is not known")
        }
    }

    private static func topic(_ name: String, _ core: LaneCore) throws(CommandRefusal) -> TopicImage {
        guard LogLayout.isValidTopic(name) else {
            throw CommandRefusal(.invalidTopicException, "the topic's name is not valid")
        }
        guard let topic = core.metadata.topics[visible: name] else {
            throw CommandRefusal(.unknownTopicOrPartition, "there is no topic \(name)")
        }
        return topic
    }

    private static func reports(
        _ reports: [SettingReport], _ request: DescribeConfigsRequest, _ version: Int16
    ) -> [Entry] {
        reports.map { report in
            var entry = Entry(
                name: report.name, value: report.value, readOnly: report.isReadOnly,
                configSource: report.source.rawValue, isSensitive: report.isSensitive,
                configType: report.descriptor.type.rawValue,
                documentation: request.includeDocumentation ? report.descriptor.meaning : nil)
            if version == 0 { entry.isDefault = report.isDefault }
            if request.includeSynonyms { entry.synonyms = report.synonyms.map(synonym) }
            return entry
        }
    }

    private static func synonym(_ one: SettingReport.Synonym)
        -> DescribeConfigsResponse.DescribeConfigsSynonym
    {
        .init(name: one.name, value: one.value, source: one.source.rawValue)
    }

    /// All settings of a subscription to client metrics, and any others that the first release has stored.
    private static func ofSubscription(
        _ own: [String: String], _ request: DescribeConfigsRequest
    ) -> [Entry] {
        Set(ClientMetricsSettings.all.map(\.name) + own.keys).sorted().map { key in
            let setting = ClientMetricsSettings.descriptor(key)
            let source: SettingSource = own[key] == nil ? .defaults : .clientMetrics
            return Entry(
                name: key, value: own[key] ?? setting?.defaultText, configSource: source.rawValue,
                synonyms: request.includeSynonyms && source != .defaults
                    ? [.init(name: key, value: own[key], source: source.rawValue)] : [],
                configType: (setting?.type ?? .string).rawValue,
                documentation: request.includeDocumentation ? setting?.meaning : nil)
        }
    }

    /// All settings that a group may have.
    private static func ofGroup(
        _ own: [String: String], _ request: DescribeConfigsRequest, _ settings: SettingValues
    ) -> [Entry] {
        GroupSetting.all.map { setting in
            let synonyms = settings.synonyms(of: setting, in: own).map(synonym)
            return Entry(
                name: setting.name, value: synonyms[0].value, configSource: synonyms[0].source,
                synonyms: request.includeSynonyms ? synonyms : [],
                configType: setting.type.rawValue,
                documentation: request.includeDocumentation ? setting.meaning : nil)
        }.sorted { $0.name < $1.name }
    }

    // MARK: Changes

    /// The resource that a request names.
    private static func resource(
        _ type: Int8, _ name: String
    ) throws(CommandRefusal) -> ConfigurationResource {
        guard let known = ConfigurationResourceType(rawValue: type) else {
            throw CommandRefusal(.invalidRequest, "resource type \(type) is not known")
        }
        return ConfigurationResource(known, name)
    }

    /// The outcome for a resource, for either response.
    private struct Outcome {
        let type: Int8
        let name: String
        let refusal: CommandRefusal?

        init(_ type: Int8, _ name: String, _ refusal: CommandRefusal?) {
            self.type = type
            self.name = name
            self.refusal = refusal
        }
    }

    /// - Parameter resources: with the keys that the request names for each.
    private static func submit<Command: ControllerCommand>(
        _ command: Command, about resources: [(resource: ConfigurationResource, keys: [String])],
        refused: [Outcome],
        isDraft: Bool, _ context: RequestContext, _ respond: @escaping @Sendable ([Outcome]) -> Void
    ) where Command.Outcome == [ConfigurationOutcome] {
        context.submit(DeadLetterAccess.Signed(command, about: isDraft ? [] : resources, context)) { answer in
            var outcomes = refused
            switch answer.result {
            case .success(let done):
                outcomes += done.map { Outcome($0.resource.type.rawValue, $0.resource.name, $0.refusal) }
                let keys = Dictionary(resources.map { ($0.resource, $0.keys) }, uniquingKeysWith: +)
                for outcome in done where outcome.refusal == nil && !isDraft {
                    audit(outcome.resource, keys: keys[outcome.resource] ?? [], context)
                }
            case .failure(let refusal):
                outcomes += resources.map { Outcome($0.resource.type.rawValue, $0.resource.name, refusal) }
            }
            for outcome in outcomes { note(outcome, isDraft, context) }
            respond(outcomes)
        }
    }

    private static func note(_ outcome: Outcome, _ isDraft: Bool, _ context: RequestContext) {
        if let refusal = outcome.refusal {
            return TopicHandlers.note("settings not changed", outcome.name, refusal, context)
        }
        if isDraft { return }
        context.core.logger.log(
            .info, "settings changed",
            [
                LogField("of", "\(ConfigurationResourceType(rawValue: outcome.type) ?? .broker)"),
                LogField("name", outcome.name), LogField("peer", context.connection.peer),
            ])
    }

    private static func audit(_ resource: ConfigurationResource, keys: [String], _ context: RequestContext) {
        let details = [LogField("keys", keys.map(SettingTable.withoutValue).sorted().joined(separator: ","))]
        switch resource.type {
        case .topic: context.noteChange(.alterConfigurations, .topic, resource.name, details)
        case .group: context.noteChange(.alterConfigurations, .group, resource.name, details)
        case .clientMetrics:
            context.noteClusterChange(
                .alterConfigurations, [LogField("subscription", resource.name)] + details)
        default:
            context.noteClusterChange(.alterConfigurations, [LogField("broker", resource.name)] + details)
        }
    }

    private static func replace(_ request: AlterConfigsRequest, _ context: RequestContext) {
        var refused: [Outcome] = []
        var replacements: [AlterConfigurations.Replacement] = []
        for asked in request.resources {
            do throws(CommandRefusal) {
                var settings: [String: String?] = [:]
                for config in asked.configs
                where settings.updateValue(config.value, forKey: config.name) != nil {
                    throw CommandRefusal(.invalidRequest, "\(config.name) is set twice")
                }
                try checkAccess(.alterConfigurations, asked.resourceType, asked.resourceName, context)
                let resource = try resource(asked.resourceType, asked.resourceName)
                try DeadLetterAccess.check(settings, of: resource, keepsOthers: false, context)
                replacements.append(AlterConfigurations.Replacement(resource, settings))
            } catch {
                refused.append(Outcome(asked.resourceType, asked.resourceName, error))
            }
        }
        submit(
            AlterConfigurations(replacements, validateOnly: request.validateOnly),
            about: replacements.map { ($0.resource, Array($0.settings.keys)) }, refused: refused,
            isDraft: request.validateOnly, context
        ) { outcomes in
            context.respond(
                AlterConfigsResponse(
                    responses: outcomes.map {
                        AlterConfigsResponse.AlterConfigsResourceResponse(
                            errorCode: $0.refusal?.code ?? .none, errorMessage: $0.refusal?.message,
                            resourceType: $0.type, resourceName: $0.name)
                    }))
        }
    }

    private static func change(_ request: IncrementalAlterConfigsRequest, _ context: RequestContext) {
        var refused: [Outcome] = []
        var changes: [IncrementalAlterConfigurations.ResourceChanges] = []
        for asked in request.resources {
            do throws(CommandRefusal) {
                let resource = try resource(asked.resourceType, asked.resourceName)
                try checkAccess(.alterConfigurations, asked.resourceType, asked.resourceName, context)
                var single: [IncrementalAlterConfigurations.Change] = []
                for config in asked.configs {
                    guard let operation = ConfigurationOperation(rawValue: config.configOperation) else {
                        throw CommandRefusal(
                            .invalidRequest,
                            "operation \(config.configOperation) on \(config.name) is not known")
                    }
                    single.append(.init(name: config.name, operation: operation, value: config.value))
                }
                let values = Dictionary(single.map { ($0.name, $0.operation == .set ? $0.value : nil) }) {
                    $1
                }
                try DeadLetterAccess.check(values, of: resource, keepsOthers: true, context)
                changes.append(.init(resource, single))
            } catch {
                refused.append(Outcome(asked.resourceType, asked.resourceName, error))
            }
        }
        submit(
            IncrementalAlterConfigurations(changes, validateOnly: request.validateOnly),
            about: changes.map { ($0.resource, $0.changes.map(\.name)) }, refused: refused,
            isDraft: request.validateOnly, context
        ) { respondToChange($0, context) }
    }

    private static func changeLoggers(_ request: IncrementalAlterConfigsRequest, _ context: RequestContext) {
        let outcomes = request.resources.map { (asked) -> Outcome in
            let (type, name) = (asked.resourceType, asked.resourceName)
            do throws(CommandRefusal) {
                try checkAccess(.alterConfigurations, type, name, context)
                try RootLogger(node: name, context.core).apply(asked.configs, isDraft: request.validateOnly)
            } catch {
                return Outcome(type, name, error)
            }
            if !request.validateOnly {
                audit(ConfigurationResource(.brokerLogger, name), keys: asked.configs.map(\.name), context)
            }
            return Outcome(type, name, nil)
        }
        for outcome in outcomes { note(outcome, request.validateOnly, context) }
        respondToChange(outcomes, context)
    }

    private static func respondToChange(_ outcomes: [Outcome], _ context: RequestContext) {
        context.respond(
            IncrementalAlterConfigsResponse(
                responses: outcomes.map {
                    IncrementalAlterConfigsResponse.AlterConfigsResourceResponse(
                        errorCode: $0.refusal?.code ?? .none, errorMessage: $0.refusal?.message,
                        resourceType: $0.type, resourceName: $0.name)
                }))
    }
}
