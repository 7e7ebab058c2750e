// `.dmq_purgedoffset` has one line:
//
//   bytes    field
//   1 to 19  the purged end offset, in decimal
//   8        " crc32c="
//   1 to 10  the CRC-32C of the offset's digits, in decimal
//   1        a line feed
//
// Up to format version 5 the line has only the offset. The checksum is on the same line so that neither a cut
// nor a changed byte turns a file into a valid one of that version. Releases 0.4.0 and 0.5.0 cannot parse the
// longer line, and take the offset from the inventory.

internal import RecordFormat

/// The format of the file that stores a log's purged end offset.
enum PurgedOffsetFile {
    static func encode(_ offset: Offset) -> [UInt8] {
        let digits = Array("\(offset.rawValue)".utf8)
        let checksum = CRC32C.checksum(digits.span.bytes)
        return digits + Array(" crc32c=\(checksum)\n".utf8)
    }

    /// Parses a file of any version; nil if it is damaged.
    static func parse(_ bytes: [UInt8]) -> Int64? {
        guard let number = decimal(bytes.prefix(while: LogLayout.isDigit)) else { return nil }
        return bytes == encode(Offset(number)) ? number : NumberFile.parse(bytes)
    }
}
