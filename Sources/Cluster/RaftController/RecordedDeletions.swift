internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
public import RecordFormat
internal import SystemIO

/// Finds the deletions of topics in the committed part of a node's metadata log. That the metadata lack a
/// topic is no proof of its deletion: they may be older than the topic.
public struct RecordedDeletions: Sendable {
    private let folder: MetadataFolder
    private let endOffset: Offset

    /// On the controller's lane.
    public init(_ controller: Controller) {
        folder = controller.quorum.log.folder
        endOffset = controller.committedOffset
    }

    /// Reads the segments, on any thread. A segment counts only up to its first damage.
    public func topicIDs() -> Set<TopicID> {
        var found: Set<TopicID> = []
        for name in (try? folder.names()) ?? [] {
            guard let file = LogLayout.parse(fileName: name), file.kind == .log, file.suffix == nil else {
                continue
            }
            try? read(name, from: file.baseOffset, into: &found)
        }
        return found
    }

    private func read(_ name: String, from base: Offset, into found: inout Set<TopicID>) throws {
        let file = try folder.fileSystem.open(folder.path(name), .read)
        var batches = BatchFile(file: file, endPosition: try file.byteCount())
        let decompressor = Decompressor()
        var (next, transaction) = (base, MetadataTransaction())
        while next < endOffset, let (buffer, header) = try batches.next(), header.baseOffset == next {
            try MetadataBatch.forEach(
                in: buffer.bytes(0..<header.byteCount), header: header, decompressor: decompressor
            ) { entry, _ in
                guard case .record(let record) = entry else { return }
                for case .removeTopic(let removal) in transaction.acceptRecord(record) {
                    found.insert(removal.topicID)
                }
            }
            next = header.nextOffset
        }
    }
}
