internal import LogStorage
internal import SystemIO
internal import Transport

extension OutboundPayload {
    /// Appends record batches of a log. Those in its tail are sent from memory, and the others from the file.
    mutating func append(records region: FileRegion) {
        let range = region.position..<region.position + Int64(region.byteCount)
        guard let (file, inFile, rest) = region.file.splitAtTail(range) else { return append(region) }
        append(FileRegion(file, position: inFile.lowerBound, byteCount: inFile.count))
        append(rest)
    }
}
