public import Settings
internal import SystemIO
internal import TextFormats

/// Opens the store that settings or a command line name.
public enum ObjectStores {
    /// The store of `dmq.remote.storage.url`; nil if that is not set. Sends no request and loads no library.
    public static func open(_ settings: SettingValues) throws(ObjectStoreError) -> (any ObjectStore)? {
        guard let url = settings[BrokerSettings.remoteStorageURL], !url.isEmpty else { return nil }
        return try open(url, settings, outlastsFailures: false)
    }

    /// The store at a URL, with the endpoint and the credentials of `settings`.
    /// - Parameters:
    ///   - outlastsFailures: for commands, which cannot try again later as a broker does.
    ///   - erasesVersions: a deletion also removes the version that the bucket would keep. Only for objects
    ///     that are never the only copy of anything, and that are all deleted soon.
    public static func open(
        _ url: String, _ settings: SettingValues, outlastsFailures: Bool = true,
        erasesVersions: Bool = false
    ) throws(ObjectStoreError) -> any ObjectStore {
        let options = StoreOptions(
            settings: settings, environment: ProcessEnvironment.all, outlastsFailures: outlastsFailures,
            erasesVersions: erasesVersions)
        switch try StoreLocation(url) {
        case .folder(let path): return FolderStore(path: path, fileSystem: PosixFileSystem())
        case .bucket(.s3, let name, let prefix):
            return try S3Store(S3Address(bucket: name, prefix: prefix, options), options)
        case .bucket(.google, let name, let prefix):
            return try GoogleStore(GoogleAPI(bucket: name, prefix: prefix, options), options)
        case .bucket(.azure, let name, let prefix):
            return try AzureStore(container: name, prefix: prefix, options)
        }
    }

    /// The settings of a command that takes a store's URL.
    /// - Parameters:
    ///   - file: the path of a broker's settings.
    ///   - pairs: `KEY=VALUE`, where `dmq.remote.storage.` may be left out of the key.
    public static func settings(file: String?, pairs: [String]) throws -> SettingValues {
        let prefix = "dmq.remote.storage."
        let entries = try pairs.map { pair -> (key: String, value: String) in
            // Without its sign, the padding at the end of a key would pass for one.
            guard let sign = pair.firstIndex(of: "="), String(pair[..<sign]).isHostLabel else {
                throw ObjectStoreError(.refused, "--store takes KEY=VALUE, such as region=eu-west-1")
            }
            let key = String(pair[..<sign])
            return (key.hasPrefix(prefix) ? key : prefix + key, String(pair[sign...].dropFirst()))
        }
        let limit = SettingValues.maximumFileByteCount
        let bytes: [UInt8]?
        do {
            bytes = try file.map { try WholeFile.read($0, maximumByteCount: limit) }
        } catch let error as IOError {
            throw IOError(error.operation, SecretText.shownPath(error.subject), error.errno)
        }
        return try SettingValues.starting(file: bytes, commandLine: entries).values
    }

    /// Whether an argument is meant as a URL, also one of a kind that `open` refuses, and not as a path.
    public static func isURL(_ text: String) -> Bool { URLParts(text) != nil }
}

/// The parts of a store's URL.
enum StoreLocation: Equatable {
    /// The APIs, by the schemes of their URLs.
    enum Service: String, CaseIterable {
        case s3
        case google = "gs"
        case azure = "az"
    }

    /// The prefix is empty or ends with a slash.
    case bucket(Service, name: String, prefix: String)
    case folder(path: String)

    init(_ url: String) throws(ObjectStoreError) {
        let parsed = URLParts(url)
        let parts = parsed?.segments ?? []
        let service = parsed.flatMap { Service(rawValue: $0.scheme) }
        // Messages show the prefix.
        if service == .azure,
            url.split(whereSeparator: "?&;/".contains).contains(where: {
                $0.hasPrefix("sig=") || $0.hasPrefix("AccountKey=")
            })
        {
            throw ObjectStoreError(
                .refused,
                "a SAS belongs in \(BrokerSettings.azureSASToken.name) and a connection string in "
                    + "\(BrokerSettings.azureConnectionString.name), not in the store's URL")
        }
        if url.hasPrefix("file:///"), !parts.isEmpty {
            self = .folder(path: "/" + parts.joined(separator: "/"))
        } else if let service, let name = parts.first, name.isHostLabel {
            try checkKey(parts.joined(separator: "/"))
            self = .bucket(service, name: name, prefix: parts.dropFirst().map { $0 + "/" }.joined())
        } else {
            // The URL is not repeated, because it may contain a password.
            throw ObjectStoreError(
                .refused,
                "the URL of a store is s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or "
                    + "file:///PATH; a server's address belongs in " + BrokerSettings.storeEndpoint.name)
        }
    }
}

/// Refuses keys that could lead out of the store's prefix. Some keys are read from the store itself.
func checkKey(_ key: String) throws(ObjectStoreError) {
    let parts = key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    if key.utf8.contains(0) || parts.contains(where: { "..".utf8.starts(with: $0) }) {
        throw ObjectStoreError(.refused, "'\(key)' cannot be the key of an object")
    }
}

extension String {
    /// Whether it can be put into a host name, as buckets and regions are.
    var isHostLabel: Bool {
        !isEmpty && allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }

    /// Whether it is printable ASCII, which cannot end a header.
    var fitsHeader: Bool { utf8.allSatisfy { (0x20..<0x7F).contains($0) } }
}
