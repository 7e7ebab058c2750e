internal import Base
internal import SystemIO
internal import TextFormats

/// An access token of OAuth 2.0.
public struct BearerToken: StoreCredentials, CustomStringConvertible {
    /// Printable ASCII.
    public let text: String
    /// For messages, such as "the service account in key.json".
    let origin: String
    let expiry: Int64?

    /// Reads the answer of a token service; nil if it has no usable token.
    /// - Parameter now: milliseconds since the Unix epoch, from before the request.
    public init?(answer: [UInt8], origin: String, now: Int64) {
        guard let fields = OrderedJSON(parsing: answer),
            let text = (fields["access_token"] ?? fields["accessToken"])?.text, !text.isEmpty, text.fitsHeader
        else { return nil }
        // Azure's metadata service writes numbers as text.
        func milliseconds(_ name: String) -> Int64? {
            let seconds = fields[name]?.integer ?? fields[name]?.text.flatMap { Int64($0) }
            return seconds.map { min(max($0, 0), .max / 1000) * 1000 }
        }
        self.text = text
        self.origin = origin
        var end = milliseconds("expires_in").map { now.addingSaturated($0) }
        // For a token from its cache, Azure's metadata service may count the lifetime from the token's issue.
        // An end in the past says more about this machine's clock than about the token.
        if let stated = milliseconds("expires_on"), end == nil || stated > now {
            end = min(end ?? stated, stated)
        }
        expiry = end ?? fields["expireTime"]?.text.flatMap { CalendarTime.milliseconds($0) }
    }

    /// Ignores the expiry, which shifts a little each time that a service returns its cached token.
    public static func == (left: Self, right: Self) -> Bool { left.text == right.text }

    /// Keeps the token out of every message.
    public var description: String { "a token of \(origin)" }

    var header: String { "authorization: Bearer \(text)" }
}

/// A request for a `BearerToken`.
struct TokenRequest {
    let url: String
    let origin: String
    /// What to check if the service refuses.
    let remedy: String
    var headers: [String] = []
    /// Nil for a metadata service, which gets a GET and no proxy.
    var content: String?
    /// Statuses with which the service says that it is not ready, beside the usual ones.
    var passingStatuses: [Int] = []

    func send(_ requests: CredentialRequests) throws(ObjectStoreError) -> BearerToken {
        let now = SystemClock().wallClockMilliseconds()
        let answer = try requests.ask(
            url, headers: headers, content: content.map { Array($0.utf8) }, usesProxy: content != nil,
            judge: judge)
        guard let token = BearerToken(answer: answer, origin: origin, now: now) else {
            throw ObjectStoreError(
                .refused, "no credentials from \(url): the answer has no access token; check that URL")
        }
        return token
    }

    /// Shows only codes, because an error's description can repeat the request.
    private func judge(_ response: Transfer) -> ObjectStoreError? {
        if response.isSuccess { return nil }
        let (status, fields) = (response.status, OrderedJSON(parsing: response.body))
        let name = StoreFault.word(fields?["error"]?.text ?? fields?["error"]?["status"]?.text)
        let number = fields?["error_codes"]?.array?.first?.integer.map { "AADSTS\($0)" }
        let code = [name, number].compactMap { $0 }.joined(separator: ", ")
        let isPassing = StoreFault.isPassing(status) || passingStatuses.contains(status)
        return ObjectStoreError(
            isPassing ? .unavailable : .refused,
            StoreFault.text(status: status, code: code, remedy: isPassing ? nil : remedy))
    }
}
