public import SystemIO

/// Supplies the bytes of a `BatchWindow`. A source may throttle its reads, or refuse to wait for the disk.
public protocol BatchSource {
    associatedtype Failure: Error

    /// Reads to the start of the buffer.
    /// - Returns: the number of bytes read, which is below `byteCount` only at the end of the file.
    func read(_ byteCount: Int, at position: Int64, into buffer: IOBuffer) throws(Failure) -> Int
}

/// An open file as the source of a `BatchWindow`.
public struct FileBatchSource: BatchSource {
    private let file: any File
    /// Reads in place of `file`, if set.
    private var reader: PacedReader?

    public init(_ file: any File) { self.file = file }

    /// A source that returns zeros for unreadable pages.
    init(paced reader: PacedReader) { (file, self.reader) = (reader.file, reader) }

    public func read(_ byteCount: Int, at position: Int64, into buffer: IOBuffer) throws(IOError) -> Int {
        if let reader { return try reader.read(into: buffer, 0..<byteCount, at: position) }
        return try file.read(into: buffer, 0..<byteCount, at: position)
    }
}
