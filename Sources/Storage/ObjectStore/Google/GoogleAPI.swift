internal import Base
internal import Settings
internal import TextFormats
internal import WebClient

/// The JSON API of Google Cloud Storage.
struct GoogleAPI: StoreAPI {
    let bucket: String
    /// Empty, or with a slash at its end.
    let prefix: String
    let endpoint: StoreEndpoint

    static let versionHeader = "x-goog-generation"

    /// The API takes one change of an object in this time.
    private static let changeMilliseconds: UInt64 = 1000

    init(bucket: String, prefix: String, _ options: StoreOptions) throws(ObjectStoreError) {
        self.bucket = bucket
        self.prefix = prefix
        endpoint = try StoreEndpoint(
            options.text(BrokerSettings.storeEndpoint) ?? "https://storage.googleapis.com")
    }

    var url: String { String("gs://\(bucket)/\(prefix)".dropLast()) }

    func webRequest(_ request: StoreRequest, _ token: BearerToken, now: Int64) -> WebRequest {
        var path = "/storage/v1/b/\(bucket)" + (request.readsBucket ? "" : "/o")
        var query = request.query
        if let key = request.key, request.operation == .put {
            path = "/upload" + path
            query["name"] = prefix + key
        } else if let key = request.key {
            path += "/" + PercentText.encode(prefix + key)
            if request.operation == .get { query["alt"] = "media" }
        }
        var web = WebRequest(url: endpoint.server + QueryText.target(path, query))
        web.method = request.operation == .put ? "POST" : request.operation.method
        web.headers = request.headers.map { "\($0.key): \($0.value)" } + [token.header]
        return web
    }

    func fault(of request: StoreRequest, _ response: Transfer, _ token: BearerToken) -> StoreFault? {
        if response.isSuccess { return nil }
        let (status, operation) = (response.status, request.operation)
        // The errors of downloads are plain text.
        let details = OrderedJSON(parsing: response.body)?["error"]
        let message = details?["message"]?.text ?? String(decoding: response.body.prefix(1024), as: UTF8.self)
        let words = message.lowercased().split { !$0.isLetter && !$0.isNumber }
        let code = StoreFault.word(details?["errors"]?.array?.first?["reason"]?.text) ?? ""
        var throttle = StoreFault.throttle(
            status: status, headers: response.headers,
            hasThrottlingCode: status == 503 || code.lowercased().hasSuffix("ratelimitexceeded"))
        if status == 429, operation == .put || operation == .delete {
            throttle = max(throttle ?? 0, Self.changeMilliseconds)
        }
        var kind = ObjectStoreError.Kind.refused
        var remedy: String?
        switch status {
        case _ where throttle != nil || StoreFault.isPassing(status): kind = .unavailable
        case 404 where operation == .get || operation == .delete: kind = .notFound
        case 404: remedy = "create the bucket \(bucket), or correct the URL"
        case 400 where words.contains("crc32c"), 412 where words.contains("crc32c"):
            (kind, remedy) = (.damaged, "the upload was damaged on its way")
        case 401: remedy = "the server does not accept the token of \(token.origin)"
        case 403 where ["retentionPolicyNotMet", "objectUnderActiveHold"].contains(code),
            403 where words.contains("hold") || words.contains("retention"):
            remedy = "use a bucket without a retention policy and holds"
        case 403 where words.contains("scope") || words.contains("scopes"):
            remedy = "give the machine the access scope cloud-platform or storage-rw"
        case 403 where ["", "forbidden", "insufficientPermissions"].contains(code):
            remedy = "grant roles/storage.objectUser on the bucket to \(token.origin)"
        case 403: break
        case _ where details == nil && status != 416:
            remedy = "check that \(endpoint.host) serves the JSON API of Google Cloud Storage"
        default: break
        }
        // A missing bucket has the same status and code. Only the message differs, which Google may change.
        return StoreFault(
            error: ObjectStoreError(kind, StoreFault.text(status: status, code: code, remedy: remedy)),
            blamesCredentials: status == 401, throttleMilliseconds: throttle,
            isUnexplained: kind == .notFound && !message.hasPrefix("No such object: \(bucket)/"))
    }

    func storedChecksum(in headers: [String: String]) -> String? {
        let (hashes, name) = ((headers[Transfer.hashesHeader] ?? "").split(separator: ","), "crc32c=")
        return hashes.map(trimmingWhitespace).first { $0.hasPrefix(name) }
            .map { String($0.dropFirst(name.count)) }
    }

    func listQuery(prefix: String, continuation: String?) -> [String: String] {
        var query = [
            "prefix": self.prefix + prefix, "maxResults": "1000",
            "fields": "kind,nextPageToken,items(name,size,updated)",
        ]
        query["pageToken"] = continuation
        return query
    }

    func page(in listing: [UInt8]) -> ObjectPage? { ObjectPage(googleListing: listing, below: prefix) }
}

extension ObjectPage {
    /// Reads a listing of Google's JSON API; nil if it is malformed.
    /// - Parameter prefix: the beginning of all keys, which is removed.
    public init?(googleListing: [UInt8], below prefix: String) {
        // An empty listing has no other field than its kind.
        guard let root = OrderedJSON(parsing: googleListing), root["kind"]?.text == "storage#objects",
            let items = (root["items"] ?? .array([])).array,
            let token = (root["nextPageToken"] ?? .text("")).text
        else { return nil }
        let objects = items.compactMap { item in
            // Google's test server leaves out a size of zero.
            ListedObject(
                name: item["name"]?.text, below: prefix, size: (item["size"] ?? .text("0")).text,
                modifiedMilliseconds: item["updated"]?.text.flatMap { CalendarTime.milliseconds($0) })
        }
        guard objects.count == items.count else { return nil }
        self.init(objects: objects.filter { !$0.isFolder }, continuation: token.isEmpty ? nil : token)
    }
}
