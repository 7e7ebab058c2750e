internal import RecordFormat

extension MetadataImage {
    /// Whether `_schemas` exists, and only dmq's schema registry may write it.
    public var ownsSchemaTopic: Bool {
        SchemaTopic.isOwned(SchemaTopic.name, settings: configurations[.topic(SchemaTopic.name)])
    }
}
