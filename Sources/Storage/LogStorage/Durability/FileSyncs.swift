internal import SystemIO

/// The files and directories that an operation has changed and left unsynced, so that the lane does not wait
/// for them. They may be synced in any order.
final class FileSyncs {
    private var files: [any File] = []
    private var directories: [any OpenDirectory] = []
    /// Called when all are durable.
    var onSynced: (() -> Void)?

    var count: Int { files.count + directories.count }

    func add(_ file: any File) { files.append(file) }

    func add(directory: any OpenDirectory) { directories.append(directory) }

    /// Queues all syncs. `handler` gets `count` completions.
    func submit(to queue: any AppendQueue, _ token: CompletionToken, _ handler: any AppendCompletionHandler) {
        for file in files { queue.sync(file, token, handler) }
        for directory in directories { queue.sync(directory: directory, token, handler) }
    }

    /// Syncs all on the calling thread.
    func perform() throws(IOError) {
        for file in files { try file.sync(.data) }
        for directory in directories { try directory.sync() }
        onSynced?()
    }
}
