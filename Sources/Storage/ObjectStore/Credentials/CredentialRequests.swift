internal import Base
internal import SystemIO
internal import TextFormats
internal import WebClient

/// Asks the services that issue credentials.
struct CredentialRequests {
    /// Explains an answer; nil for a success.
    typealias Judge = (Transfer) -> ObjectStoreError?

    let pool: ConnectionPool
    /// The CAs of the store apply only to its own host, which may also serve credentials, as MinIO does.
    let storeHost: String
    let authorities: String?

    /// - Parameter usesProxy: false for the machine's own agents. A proxy would ask those of its machine.
    func ask(
        _ url: String, method: String? = nil, headers: [String] = [], content: [UInt8]? = nil,
        usesProxy: Bool = false, judge: Judge
    ) throws(ObjectStoreError) -> [UInt8] {
        let subject = "no credentials from \(url)"
        guard headers.allSatisfy(\.fitsHeader) else {
            throw ObjectStoreError(.refused, "\(subject): its token has unprintable characters")
        }
        var request = WebRequest(url: url)
        request.method = method
        request.headers = headers
        request.content = content
        if Self.hostName(url.split(separator: "/").dropFirst().first ?? "") == Self.hostName(storeHost[...]) {
            request.authorities = authorities
        }
        request.usesProxy = usesProxy
        let transfer = Transfer(pool)
        try pool.send(request, transfer, server: subject)
        if let error = judge(transfer) { throw ObjectStoreError(error.kind, "\(subject): \(error)") }
        return transfer.body
    }

    private static func hostName(_ authority: Substring) -> String {
        authority.prefix { $0 != (authority.first == "[" ? "]" : ":") }.lowercased()
    }
}

/// A file with keys or a token. It is read each time, because its content is rotated.
enum CredentialFile {
    private static let maximumByteCount = 1 << 20

    /// The text without a byte order mark and the white space around it.
    static func read(_ path: String, remedy: String = "check the path of the token")
        throws(ObjectStoreError) -> String
    {
        do throws(IOError) {
            return text(try WholeFile.read(path, maximumByteCount: maximumByteCount))
        } catch {
            let reason =
                SecretText.isContent(path)
                ? "what should be a file's path looks like its content (\(error.errno))" : "\(error)"
            throw ObjectStoreError(.refused, "no credentials: \(reason); \(remedy)")
        }
    }

    static func text(_ bytes: [UInt8]) -> String {
        trimmingWhitespace(String(decoding: TextEncoding.utf8(bytes), as: UTF8.self))
    }
}
