internal import Settings
internal import TextFormats
package import WebClient

/// The address of an OpenTelemetry collector, and what each request to it has.
package struct OTLPEndpoint: Sendable {
    private let url: String
    private var headers = ["Content-Type: application/x-protobuf"]
    private let authorities: String?
    package let timeoutMilliseconds: Int

    /// Nil if none is set. Errors show no values, which may have credentials.
    init?(_ settings: SettingValues) throws(SettingErrors) {
        guard let text = settings[BrokerSettings.otlpEndpoint] else { return nil }
        func invalid(_ name: String, _ expected: String) -> SettingErrors {
            SettingErrors(errors: [.conflict("\(name) must be \(expected)")])
        }
        guard URLParts(text)?.isPlainWebAddress == true else {
            throw invalid(
                BrokerSettings.otlpEndpoint.name,
                "http://HOST:PORT or https://HOST:PORT, perhaps with a path, but without user and query")
        }
        url = text.hasSuffix("/") ? String(text.dropLast()) : text
        authorities = settings[BrokerSettings.otlpAuthorities]
        timeoutMilliseconds = settings[BrokerSettings.otlpTimeoutMilliseconds]
        for pair in [String](settingText: settings[BrokerSettings.otlpHeaders]?.settingText ?? "") ?? [] {
            let parts = pair.split(separator: "=", maxSplits: 1)
            guard parts.count == 2, pair.utf8.allSatisfy({ (0x20..<0x7F).contains($0) }),
                !parts[0].contains(where: " :;".contains)
            else {
                throw invalid(BrokerSettings.otlpHeaders.name, "NAME=VALUE pairs in printable ASCII")
            }
            headers.append("\(parts[0]): \(parts[1])")
        }
    }

    /// Posts an export request, and waits for the response.
    package func post(_ content: [UInt8], to path: String, milliseconds: Int) throws(WebError)
        -> WebRequest.Answer
    {
        var request = WebRequest(url: url + path)
        request.headers = headers
        request.content = content
        request.authorities = authorities
        request.totalMilliseconds = milliseconds
        return try request.send()
    }
}
