internal import Base

/// The value and origin of one setting, as DescribeConfigs and `dmq config list` report them.
public struct SettingReport: Sendable {
    /// A value from one key and source, which may be overridden by another.
    public struct Synonym: Sendable, Equatable {
        public let name: String
        /// The value; nil if it is a secret.
        public let value: String?
        public let source: SettingSource
    }

    public let descriptor: SettingDescriptor
    /// The effective value; nil if there is none or if it is a secret.
    public let value: String?
    public let source: SettingSource
    /// Whether the setting cannot be changed while the broker runs.
    public let isReadOnly: Bool
    /// All keys and sources that have a value, beginning with the effective one.
    public let synonyms: [Synonym]

    public var name: String { descriptor.name }
    public var isSensitive: Bool { descriptor.isSensitive }
    public var isDefault: Bool { source == .defaults }

    /// - Parameter source: nil for the source of the first synonym.
    init(
        _ descriptor: SettingDescriptor, value: String?, source: SettingSource? = nil, isReadOnly: Bool,
        synonyms: [Synonym]
    ) {
        self.descriptor = descriptor
        self.value = descriptor.isSensitive ? nil : value
        self.source = source ?? synonyms.first?.source ?? .defaults
        self.isReadOnly = isReadOnly
        self.synonyms = synonyms
    }
}

extension SettingValues {
    /// Reports all broker settings, including per-listener ones that are set, sorted by name.
    public func reports() -> [SettingReport] {
        let ofListeners = Set(SettingLayer.allCases.flatMap { texts(in: $0).keys })
            .compactMap { ListenerSetting.descriptor($0) }
        return (SettingTable.brokerSettings + ofListeners).sorted { $0.name < $1.name }.map(report)
    }

    /// Reports one setting; nil if there is no setting of that name.
    public func report(_ name: String) -> SettingReport? {
        SettingTable.descriptor(name, .broker).map(report)
    }

    /// Reports the dynamic settings that are stored for all brokers, sorted by name.
    public func reportsForAllBrokers() -> [SettingReport] {
        texts(in: .allBrokers).keys.sorted().compactMap { name in
            SettingTable.descriptor(name, .broker).map { descriptor in
                SettingReport(
                    descriptor, value: texts(in: .allBrokers)[name],
                    isReadOnly: descriptor.updateMode == .readOnly,
                    synonyms: places(of: descriptor).filter { $0.source == .dynamicAllBrokers })
            }
        }
    }

    /// The values of a setting for a group with the settings `own`, highest precedence first. Never empty.
    public func synonyms(of setting: GroupSetting, in own: [String: String]) -> [SettingReport.Synonym] {
        let name = setting.name
        var found = SettingTable.descriptor("group." + name, .broker).map(places) ?? []
        if found.isEmpty { found = [.init(name: name, value: setting.standard(self), source: .defaults)] }
        if let value = own[name] { found.insert(.init(name: name, value: value, source: .group), at: 0) }
        return found
    }

    /// A key that another one overrides reports the effective value in its own unit. If that is no whole
    /// number, the key is reported as not set.
    private func report(_ descriptor: SettingDescriptor) -> SettingReport {
        let name = descriptor.name
        // An older name, such as `log.dir`, does not list the key that overrides it.
        let family =
            SettingTable.withSynonyms.first { $0.synonyms.contains { $0.name == name } && isSet(named: name) }
            ?? descriptor
        let places = places(of: family)
        var value = text(name)
        if value != nil, let effective = places.first, effective.name != name, let text = effective.value,
            let given = family.synonyms.first(where: { $0.name == effective.name })
        {
            value = family.synonyms.first { $0.name == name }?.inOwnUnit(given.converted(text))
        }
        return SettingReport(
            descriptor, value: value, source: value == nil ? .defaults : nil,
            isReadOnly: descriptor.updateMode == .readOnly, synonyms: places)
    }

    /// The values of the setting and its synonyms in all layers, highest precedence first.
    func places(of descriptor: SettingDescriptor) -> [SettingReport.Synonym] {
        var places: [SettingReport.Synonym] = []
        for layer in SettingLayer.allCases.reversed() {
            let texts = texts(in: layer)
            for synonym in descriptor.synonyms {
                // File and command line are reported as one source, so skip the overridden file value.
                guard let text = texts[synonym.name],
                    !places.contains(where: { $0.name == synonym.name && $0.source == layer.source })
                else { continue }
                places.append(
                    SettingReport.Synonym(
                        name: synonym.name, value: descriptor.isSensitive ? nil : text, source: layer.source))
            }
        }
        return places
    }

    /// Whether this exact key is set in any layer other than the defaults.
    public func isSet(named name: String) -> Bool {
        SettingLayer.allCases.contains { $0 != .defaults && texts(in: $0)[name] != nil }
    }
}

extension TopicSettingValues {
    /// Reports all settings of the topic, sorted by name.
    public func reports() -> [SettingReport] {
        SettingTable.topicSettings.sorted { $0.name < $1.name }.map(report)
    }

    /// Reports one setting; nil if there is no setting of that name.
    public func report(_ name: String) -> SettingReport? {
        SettingTable.descriptor(name, .topic).map(report)
    }

    private func report(_ descriptor: SettingDescriptor) -> SettingReport {
        let own = own[descriptor.name].map {
            SettingReport.Synonym(
                name: descriptor.name, value: descriptor.isSensitive ? nil : $0, source: .topic)
        }
        var value = text(descriptor.name)
        var places = broker.places(of: descriptor)
        // `min.insync.replicas` defaults to 1 for a topic with one replica. That also applies if the
        // controller has stored the usual default for all brokers, as it does with eligible leader replicas.
        if own == nil, replicationFactor == 1, descriptor.name == TopicSettings.minimumInSyncReplicas.name,
            places.allSatisfy({
                $0.value == descriptor.defaultText
                    && [.defaults, SettingLayer.allBrokers.source].contains($0.source)
            })
        {
            value = "1"
            places = [SettingReport.Synonym(name: descriptor.name, value: value, source: .defaults)]
        }
        return SettingReport(
            descriptor, value: value, isReadOnly: false, synonyms: (own.map { [$0] } ?? []) + places)
    }
}
