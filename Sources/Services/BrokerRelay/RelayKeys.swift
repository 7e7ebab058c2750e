internal import Base
internal import Replication

/// The keys of one cluster's objects: `replication/CLUSTER/MILLISECONDS-NODE-NONCE`. The time comes first, so
/// that a listing begins with the oldest objects of all brokers.
struct RelayKeys: Sendable {
    let prefix: String

    private static let timeDigitCount = 14

    init(clusterID: String) {
        // A cluster ID can be any text, and must not lead into another folder.
        let plain = Set("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_".utf8)
        let name = clusterID.utf8.map { plain.contains($0) ? String(UnicodeScalar($0)) : "(\($0))" }
        prefix = "replication/\(name.joined())/"
    }

    func key(of object: RecordReference.Object, from node: Int32) -> String {
        let time = String(object.milliseconds)
        let zeros = String(repeating: "0", count: max(Self.timeDigitCount - time.utf8.count, 0))
        return "\(prefix)\(zeros)\(time)-\(node)-\(object.nonce)"
    }

    /// Nil unless a broker of this cluster could have written the key.
    func object(at text: String) -> RecordReference.Object? {
        let parts = text.dropFirst(prefix.count).split(separator: "-")
        guard parts.count == 3, let time = UInt64(parts[0]), let node = Int32(parts[1]),
            let nonce = UInt32(parts[2])
        else { return nil }
        let object = RecordReference.Object(milliseconds: time, nonce: nonce)
        return key(of: object, from: node) == text ? object : nil
    }
}
