// The frame of everything that dmq adds to a bucket, big endian:
//
//   size field
//      4 magic     says what follows
//      2 version   1
//        content   texts and lists begin with their length in 4 bytes
//      4 crc       CRC-32C of all bytes before it

public import RecordFormat

/// A value that is stored in a bucket.
public protocol BucketFormat: Sendable {
    /// Four letters.
    static var magic: String { get }
    /// Reads the content; nil if its values contradict each other.
    init?(from reader: inout ByteReader) throws(ByteReaderError)
    /// Writes the content.
    func write(to writer: inout ByteWriter)
}

extension BucketFormat {
    private static var header: [UInt8] { Array(magic.utf8) + [0, 1] }

    /// Nil if the bytes are damaged, or of another kind or version.
    public init?(decoding bytes: [UInt8]) {
        let (start, end) = (Self.header.count, bytes.count - 4)
        guard start <= end, bytes.starts(with: Self.header) else { return nil }
        let all = bytes.span.bytes
        var trailer = ByteReader(all.extracting(end..<bytes.count))
        guard let crc = try? trailer.read(UInt32.self), crc == CRC32C.checksum(all.extracting(0..<end)) else {
            return nil
        }
        var reader = ByteReader(all.extracting(start..<end))
        guard let value = try? Self(from: &reader), reader.isAtEnd else { return nil }
        self = value
    }

    /// The content in its frame.
    public func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.header)
        write(to: &writer)
        let content = writer.bytes
        writer.write(CRC32C.checksum(content.span.bytes))
        return writer.bytes
    }
}

extension ByteWriter {
    mutating func write(count: Int) { write(UInt32(count)) }

    mutating func write(text: String) {
        write(count: text.utf8.count)
        write(utf8: text)
    }
}

extension ByteReader {
    /// Nothing may be allocated for that many elements before they have been read.
    mutating func readCount() throws(ByteReaderError) -> Int { Int(try read(UInt32.self)) }

    mutating func readText() throws(ByteReaderError) -> String {
        let count = try readCount()
        return String(decoding: [UInt8](copying: try readBytes(count)), as: UTF8.self)
    }
}
