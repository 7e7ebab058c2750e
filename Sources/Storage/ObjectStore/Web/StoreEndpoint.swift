internal import Base
internal import Settings
internal import TextFormats

/// The server of a store.
struct StoreEndpoint: Equatable {
    let scheme: String
    /// With the port, if the URL has one.
    var host: String
    /// Empty, or with a slash at its start and none at its end.
    let path: String

    /// - Parameter allowsPath: emulators of Azure have the account's name there.
    init(_ url: String, allowsPath: Bool = false) throws(ObjectStoreError) {
        guard let parts = URLParts(url), parts.isPlainWebAddress, url.fitsHeader,
            allowsPath || parts.segments.count == 1
        else {
            // The URL is not repeated, because it may contain a password or a signature.
            throw ObjectStoreError(
                .refused,
                "\(BrokerSettings.storeEndpoint.name) must be http://HOST:PORT or https://HOST, without a "
                    + "user and a \(allowsPath ? "query" : "path")")
        }
        scheme = parts.scheme
        host = parts.segments[0]
        path = parts.segments.dropFirst().map { "/" + $0 }.joined()
    }

    /// The URL without the path.
    var server: String { "\(scheme)://\(host)" }
}

/// Parameters in a URL or a form.
enum QueryText {
    /// Sorted, and with encoded values.
    static func encode(_ parameters: [String: String]) -> String {
        parameters.sorted { $0.key < $1.key }.map { "\($0.key)=\(PercentText.encode($0.value))" }
            .joined(separator: "&")
    }

    /// A path or URL with its query.
    static func target(_ path: String, _ parameters: [String: String]) -> String {
        parameters.isEmpty ? path : "\(path)?\(encode(parameters))"
    }
}

extension String {
    /// Whether it is a URL of HTTP or HTTPS without a password, so that messages may show it.
    var isWebURL: Bool { fitsHeader && URLParts(self).map { $0.isWeb && $0.login == nil } == true }

    var withoutFinalSlash: String { hasSuffix("/") ? String(dropLast()) : self }
}
