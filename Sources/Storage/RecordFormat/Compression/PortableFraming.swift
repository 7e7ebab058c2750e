extension RecordBatch {
    /// Refuses compressed records that the codec's library reads, but Kafka's Java client does not. Looks
    /// only at the codec's framing. To be called after `validate`.
    ///
    /// | codec | refused |
    /// | --- | --- |
    /// | LZ4 | linked blocks, a dictionary ID, an empty uncompressed block (Java takes it for the end) |
    /// | snappy | a frame with a version below 1 |
    /// | zstd | a window above 128 MiB, which the library ignores if it can decode in one pass |
    public static func validateFraming(_ batch: RawSpan, header: RecordBatchHeader) throws(RecordBatchError) {
        guard let codec = header.attributes.codec, codec != .none else { return }
        let stored = batch.extracting(RecordBatchHeader.byteCount..<header.byteCount)
        // Shorter streams hold no record.
        guard stored.byteCount >= 16 else { return }
        let isPortable =
            switch codec {
            case .none, .gzip: true
            case .lz4: isPortableLZ4(stored)
            case .snappy: isPortableSnappy(stored)
            case .zstd: isPortableZstd(stored)
            }
        if !isPortable { throw .refusedFromProducer(.unportableFraming(codec)) }
    }

    private static func isPortableLZ4(_ frame: RawSpan) -> Bool {
        let flags = frame.unsafeLoad(fromByteOffset: 4, as: UInt8.self)
        let (isIndependent, hasDictionary) = (flags & 0x20 != 0, flags & 0x01 != 0)
        let (hasBlockChecksums, hasContentSize) = (flags & 0x10 != 0, flags & 0x08 != 0)
        guard isIndependent, !hasDictionary else { return false }
        let uncompressedBit: UInt32 = 1 << 31
        var position = hasContentSize ? 15 : 7
        while position + 4 <= frame.byteCount {
            let length = UInt32(
                littleEndian: frame.unsafeLoadUnaligned(fromByteOffset: position, as: UInt32.self))
            if length & ~uncompressedBit == 0 { return length == 0 }
            position += 4 + Int(length & ~uncompressedBit) + (hasBlockChecksums ? 4 : 0)
        }
        return true
    }

    private static func isPortableSnappy(_ stream: RawSpan) -> Bool {
        let (magic, version): (UInt64, Int32) = (
            stream.bigEndianInteger(at: 0), stream.bigEndianInteger(at: 8)
        )
        return magic != 0x8253_4E41_5050_5900 || version >= 1
    }

    private static func isPortableZstd(_ frame: RawSpan) -> Bool {
        let magic: UInt32 = frame.bigEndianInteger(at: 0)
        let isSingleSegment = frame.unsafeLoad(fromByteOffset: 4, as: UInt8.self) & 0x20 != 0
        // The exponent is in the upper five bits, and counts from 1 KiB.
        let largestWindow: UInt8 = (27 - 10) << 3
        return magic != 0x28B5_2FFD || isSingleSegment
            || frame.unsafeLoad(fromByteOffset: 5, as: UInt8.self) <= largestWindow
    }
}
