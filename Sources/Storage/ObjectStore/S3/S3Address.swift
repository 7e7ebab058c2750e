internal import Settings
internal import TextFormats

/// Where the requests for a bucket go.
struct S3Address {
    let bucket: String
    /// Empty, or with a slash at its end.
    let prefix: String
    let region: String
    let scheme: String
    /// With the port, if the endpoint has one.
    let host: String
    private let isPathStyle: Bool

    init(bucket: String, prefix: String, _ options: StoreOptions) throws(ObjectStoreError) {
        guard options.region.isHostLabel else {
            throw ObjectStoreError(.refused, "'\(options.region)' is not a region, such as eu-west-1")
        }
        let endpoint = options.text(
            BrokerSettings.storeEndpoint, or: "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
        let url = endpoint ?? "https://\(options.host(ofService: "s3"))"
        let parts = url.split(separator: "/").map { String($0) }
        guard url.isWebURL, parts.count == 2 else {
            throw ObjectStoreError(
                .refused,
                "\(BrokerSettings.storeEndpoint.name) must be http://HOST:PORT or https://HOST, without a "
                    + "user and a path")
        }
        self.bucket = bucket
        self.prefix = prefix
        region = options.region
        scheme = String(parts[0].dropLast())
        // AWS's certificates cover only one label before the service's name.
        isPathStyle =
            options.settings[BrokerSettings.storePathStyle] ?? (endpoint != nil || bucket.contains("."))
        host = isPathStyle ? parts[1] : "\(bucket).\(parts[1])"
    }

    var url: String { String("s3://\(bucket)/\(prefix)".dropLast()) }

    /// The encoded path of an object, or of the bucket for nil.
    func path(of key: String?) -> String {
        guard let key else { return isPathStyle ? "/\(bucket)" : "/" }
        return (isPathStyle ? "/\(bucket)/" : "/") + PercentText.encode(prefix + key, keeping: "-._~/")
    }
}

extension String {
    /// Whether it is a URL of HTTP or HTTPS without a password, so that messages may show it.
    var isWebURL: Bool { (hasPrefix("http://") || hasPrefix("https://")) && fitsHeader && !contains("@") }
}
