internal import TextFormats

/// The headers that tell which page has sent a request, and through which proxy.
struct RequestOrigin: Sendable {
    /// `Origin`, which browsers send with requests that may change state.
    let origin: String?
    /// `Sec-Fetch-Site`, which browsers send over HTTPS and to localhost. Pages cannot set it.
    let site: String?
    /// `X-Forwarded-Host` and `X-Forwarded-Prefix`.
    let forwardedHost: String?
    let forwardedPrefix: String?

    /// Refuses a change that a page of another origin has sent. Without this check any web page could write
    /// to a node on its visitor's machine.
    ///
    /// - Parameter isFromConsole: the request has the console's own header. Another origin could send that,
    ///   or `X-Forwarded-Host`, only after a CORS preflight, which the node never grants.
    func checkChange(host: String?, isFromConsole: Bool, _ accepted: AcceptedHosts) throws(RequestRefusal) {
        guard let origin else { return }
        guard let url = URLParts(origin), url.isWeb else { throw .foreign }
        let name = url.rest
        if name == host { return }
        // A proxy may have rewritten Host. Each one in a chain appends the name that it was asked by.
        let forwarded = forwardedHost?.split(separator: ",").first.map { String($0) }
        let isSameOrigin = site.map { $0 == "same-origin" } ?? (isFromConsole || name == forwarded)
        guard isSameOrigin else { throw .foreign }
        // After DNS rebinding to the proxy, a foreign page has the same origin too.
        guard accepted.accept(name) else { throw .foreignHost(name) }
    }

    /// The path below which a proxy serves the node, such as `/dmq`. Empty unless it is a plain path, which
    /// cannot lead to another server.
    var pathPrefix: String {
        guard let forwardedPrefix, forwardedPrefix.hasPrefix("/"),
            forwardedPrefix.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/-._~%".contains($0)) }
            )
        else { return "" }
        return forwardedPrefix.split(separator: "/").map { "/\($0)" }.joined()
    }
}
