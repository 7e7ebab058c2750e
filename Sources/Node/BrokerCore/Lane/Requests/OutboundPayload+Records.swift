internal import LogStorage
internal import SystemIO
internal import Transport

extension OutboundPayload {
    /// Appends a message whose record batches lie in logs.
    /// - Parameters:
    ///   - fields: all other bytes of the message.
    ///   - splices: one element for each range of batches, in the order of the message.
    ///   - locate: returns those batches, and how many bytes of `fields` stand before them.
    mutating func append<Element>(
        _ fields: BufferSlice, splicing splices: [Element], _ locate: (Element) -> (Int, FileRegion)
    ) {
        var next = fields.range.lowerBound
        for splice in splices {
            let (position, records) = locate(splice)
            append(BufferSlice(fields.buffer, next..<fields.range.lowerBound + position))
            append(records: records)
            next = fields.range.lowerBound + position
        }
        append(BufferSlice(fields.buffer, next..<fields.range.upperBound))
    }

    /// Batches in a log's tail are sent from memory, and the others from the file.
    private mutating func append(records region: FileRegion) {
        let range = region.position..<region.position + Int64(region.byteCount)
        guard let (file, inFile, rest) = region.file.splitAtTail(range) else { return append(region) }
        append(FileRegion(file, position: inFile.lowerBound, byteCount: inFile.count))
        append(rest)
    }
}
