internal import Base
internal import CommandSupport
internal import DMQClient
internal import Security
internal import SystemIO
internal import TextFormats

/// The digests of definitions that have been applied, so that none of them is created a second time.
///
/// As text, the record has one SHA-256 digest in Base64 on each line.
public struct AppliedRecord {
    /// Enough for a million definitions.
    private static let maximumByteCount = 64 << 20

    private var digests: NameSet = []

    public init() {}

    /// Reads a record. A missing file is an empty record.
    public init(path: String) throws {
        guard try PosixFileSystem().attributes(of: path) != nil else { return }
        let bytes = try SmallFile.read(path, maximumByteCount: Self.maximumByteCount)
        add(lines: String(decoding: bytes, as: UTF8.self))
    }

    /// The digest of a definition or of a whole file.
    public static func digest(_ bytes: [UInt8]) -> String { Base64.text(HashFunction.sha256.digest(bytes)) }

    /// All digests, in ascending order.
    public var sorted: [String] { digests.sorted() }

    /// Whether the definition with this digest has been applied.
    public func contains(_ digest: String) -> Bool { digests.contains(digest) }

    /// Adds the digest on each line of the text.
    public mutating func add(lines text: String) {
        for line in text.split(separator: "\n") { digests.insert(String(line)) }
    }

    /// Replaces the file.
    public func write(to path: String) throws {
        try SmallFile.write(path, Array(sorted.map { $0 + "\n" }.joined().utf8))
    }

    /// Removes the recorded definitions from the file, and records the others.
    public mutating func takeNewDefinitions(of file: inout ClusterFile) {
        func isNew(_ text: String) -> Bool { digests.insert(Self.digest(Array(text.utf8))).inserted }

        file.settings = file.settings.filter { setting in
            guard case .text(let value) = setting.value else { return isNew("setting \(setting.name)") }
            return isNew("setting \(setting.name)=\(value)")
        }
        file.topics = file.topics.filter { isNew(FileWriter.text(of: [$0.newTopic])) }
        file.users = file.users.filter { isNew("user \($0.name)") }
        file.access = file.access.filter { isNew(FileWriter.rules([$0.entry]).joined().joined()) }
        file.quotas = file.quotas.filter { isNew("quota " + FileWriter.entityLines($0.entity).joined()) }
        file.queues = file.queues.filter { isNew("queue \($0.name)") }
    }
}
