internal import SystemIO

/// The result of reading a whole file whose loss can be repaired.
enum SmallFile: Equatable {
    case missing
    /// The disk cannot read it, or it is far too large.
    case unreadable
    case bytes([UInt8])

    /// - Throws: errors that say nothing about the file, such as a lack of descriptors.
    init(_ path: String, maximumByteCount: Int, _ fileSystem: any FileSystem) throws(IOError) {
        do throws(StateFileError) {
            let bytes = try AtomicFile.read(path, maximumByteCount: maximumByteCount, fileSystem)
            self = bytes.map { .bytes($0) } ?? .missing
        } catch {
            if case .io(let cause) = error, !cause.meansUnreadable { throw cause }
            self = .unreadable
        }
    }

    var bytes: [UInt8]? { if case .bytes(let bytes) = self { bytes } else { nil } }

    /// What is wrong with the file, given that its content is not the expected one.
    var defect: String {
        switch self {
        case .missing: "the file is missing"
        case .unreadable: "the file cannot be read"
        case .bytes: "the file has changed since it was written"
        }
    }
}

extension IOError {
    /// Whether the disk could not read some sectors of a file. The rest of the disk may work.
    var meansUnreadable: Bool { errno == .inputOutput && (operation == .read || operation == .map) }
}
