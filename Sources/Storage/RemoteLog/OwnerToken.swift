// In the frame of BucketFormat.swift with the magic "DMQO": count (8), nonce (8)

internal import Base
public import RecordFormat

/// Shows which copy of a cluster's metadata owns an archive (decision 0091).
///
/// A running cluster commits one token after another, and then stores each in the bucket. Restored volumes
/// therefore find a token there that their metadata never had.
public struct OwnerToken: BucketFormat, Equatable, LosslessStringConvertible {
    public static var magic: String { "DMQO" }

    private let count: Int64
    /// Tells apart two copies that have counted equally far.
    private let nonce: UInt64

    public init(after previous: OwnerToken?, nonce: UInt64) {
        count = (previous?.count ?? 0).addingSaturated(1)
        self.nonce = nonce
    }

    /// Whether metadata with this token lack the one that is `stored` in the bucket.
    public func isSuperseded(by stored: OwnerToken?) -> Bool {
        guard let stored else { return false }
        return stored.count >= count && stored != self
    }

    /// The form in the metadata.
    public var description: String { "\(count)-\(Hexadecimal.padded(nonce))" }

    public init?(_ description: String) {
        let parts = description.split(separator: "-")
        guard parts.count == 2, let count = Int64(parts[0]), let nonce = UInt64(parts[1], radix: 16) else {
            return nil
        }
        (self.count, self.nonce) = (count, nonce)
    }

    public init?(from reader: inout ByteReader) throws(ByteReaderError) {
        count = try reader.read()
        nonce = try reader.read()
        if count < 0 { return nil }
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(count)
        writer.write(nonce)
    }
}
