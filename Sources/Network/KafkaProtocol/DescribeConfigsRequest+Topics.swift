extension DescribeConfigsRequest {
    /// Asks for the settings of topics.
    /// - Parameter keys: the names of the settings; nil asks for all.
    public init(topics: some Sequence<String>, keys: [String]? = nil) {
        self.init(
            resources: topics.map {
                DescribeConfigsResource(resourceType: 2, resourceName: $0, configurationKeys: keys)
            })
    }
}
