public import SystemIO

extension File {
    /// Splits the range of a `LogSlice` into the part that the kernel can send from a file, and the rest.
    /// - Returns: nil unless the range ends in a log's tail.
    public func splitAtTail(_ range: Range<Int64>) -> (
        file: any File, inFile: Range<Int64>, rest: BufferSlice
    )? {
        (self as? TailFile)?.split(range)
    }
}

/// A read-only view of an active segment whose end is a `MemoryTail`. Any thread may read the bytes that were
/// appended before it got the view, also after the log has written and dropped its tail.
final class TailFile: File {
    /// The file has all bytes before this position.
    let startPosition: Int64
    private let file: any File
    private let memory: IOBuffer

    init(_ file: any File, _ memory: IOBuffer, at startPosition: Int64) {
        self.file = file
        self.memory = memory
        self.startPosition = startPosition
    }

    var path: String { file.path }

    func byteCount() throws(IOError) -> Int64 { try file.byteCount() }

    func isNamed(_ path: String) -> Bool { file.isNamed(path) }

    func read(into buffer: IOBuffer, _ range: Range<Int>, at position: Int64) throws(IOError) -> Int {
        let stored = range.prefix(Int(max(startPosition - position, 0)))
        if !stored.isEmpty {
            let count = try file.read(into: buffer, stored, at: position)
            if count < stored.count || stored == range { return count }
        }
        let start = Int(position - startPosition) + stored.count
        let rest = (start..<start + range.count - stored.count).clamped(to: 0..<memory.byteCount)
        buffer.copy(BufferSlice(memory, rest), to: stored.upperBound)
        return stored.count + rest.count
    }

    fileprivate func split(_ range: Range<Int64>) -> (any File, Range<Int64>, BufferSlice) {
        let rest = range.clamped(to: startPosition..<Int64.max)
        let inMemory = Int(rest.lowerBound - startPosition)..<Int(rest.upperBound - startPosition)
        return (file, range.clamped(to: 0..<startPosition), BufferSlice(memory, inMemory))
    }

    func isCached(_ range: Range<Int64>) -> Bool {
        range.lowerBound >= startPosition || file.isCached(range.clamped(to: 0..<startPosition))
    }

    func advise(_ advice: AccessAdvice, _ range: Range<Int64>) {
        if range.lowerBound < startPosition { file.advise(advice, range.clamped(to: 0..<startPosition)) }
    }

    // MARK: What a view refuses

    func write(_ slices: [BufferSlice], at position: Int64) throws(IOError) { throw refusal(.write) }
    func truncate(to byteCount: Int64) throws(IOError) { throw refusal(.truncate) }
    func allocate(_ range: Range<Int64>) throws(IOError) { throw refusal(.allocate) }
    func sync(_ kind: SyncKind) throws(IOError) { throw refusal(.sync) }
    func map(byteCount: Int, _ access: MapAccess) throws(IOError) -> MappedRegion { throw refusal(.map) }
    func discardCache(from position: Int64) -> IOError? { refusal(.advise) }

    private func refusal(_ operation: IOOperation) -> IOError { IOError(operation, path, .notSupported) }
}
