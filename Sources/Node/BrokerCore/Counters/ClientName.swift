internal import Base
internal import Security
package import SystemIO

/// What the connections with common counters have in common. Clients choose most of it, so texts are cut.
package final class ClientName: Hashable, Sendable {
    package let clientID: String
    package let user: String
    package let host: HostAddress
    /// Name and version; empty if the client has not named them.
    package let library: String

    static let textByteCount = 256

    init(_ caller: Caller, software: (name: String, version: String)?) {
        clientID = Self.cut(caller.clientID)
        user = Self.cut(caller.principal.name)
        host = caller.host
        library = software.map { Self.cut("\($0.name) \($0.version)") } ?? ""
    }

    private static func cut(_ text: String) -> String {
        if text.utf8.count <= textByteCount { return text }
        var end = text.utf8.index(text.startIndex, offsetBy: textByteCount - 3)
        while UTF8.isContinuation(text.utf8[end]) { end = text.utf8.index(before: end) }
        return String(decoding: text.utf8[..<end], as: UTF8.self) + "..."
    }

    package static func == (left: ClientName, right: ClientName) -> Bool {
        left.clientID == right.clientID && left.user == right.user && left.host == right.host
            && left.library == right.library
    }

    package func hash(into hasher: inout Hasher) {
        hasher.combine(clientID)
        hasher.combine(user)
        hasher.combine(host)
        hasher.combine(library)
    }
}
