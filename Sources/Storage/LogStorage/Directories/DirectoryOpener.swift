internal import Base
internal import RecordFormat
internal import SystemIO

/// Opens one log directory.
struct DirectoryOpener {
    enum Failure: Error {
        case refused(LogStoreError)
        case disk(String)
        case missingJournal(LinkedJournal.Missing)
    }

    let path: String
    let configuration: LogStoreConfiguration
    let fileSystem: any FileSystem
    let timeSource: any TimeSource
    let logger: Logger
    let fileBudget: FileBudget
    let journalVolume: JournalVolume?
    let run: ([@Sendable () -> Void]) -> Void

    func open(clusterID: inout String?, newID: () -> UniqueID) throws(Failure) -> OpenedDirectory {
        try checkContents()
        let lock = try takeLock()
        let directory = LogDirectory(
            path: path, fileSystem: fileSystem, logger: logger,
            reserveByteCount: configuration.reserveByteCount, keepsLosses: configuration.keepsLosses,
            recycleByteCount: configuration.recycleByteCount,
            timeSource: timeSource, fileBudget: fileBudget)
        var lastRun = CheckpointFiles.LastRun(inventory: try readInventory(restoringPropertiesOf: directory))
        let properties = try ownerProperties(clusterID: &clusterID, newID: newID)
        if let id = properties.directoryID, path != configuration.metadataOnlyPath {
            if let folder = journalVolume?.folder(of: id) { directory.placeJournal(in: folder) }
        }
        do {
            let marker = LogLayout.path(path, LogLayout.cleanShutdownMarker)
            lastRun.marker = try readMarker(marker)
            lastRun.wasFenced = !JournalFence(in: directory).isMissing
            directory.recycledFiles.removeLeftovers()
            let replay = JournalReplay(
                directory: directory, inventory: lastRun.inventory, lostNames: configuration.lostJournalNames)
            let journaledEnds = try replay.run(wasShutDownCleanly: lastRun.marker != nil, run)
            lastRun.brokerEpoch = try BrokerEpochFile.read(
                LogLayout.path(path, LogLayout.brokerEpochFile), fileSystem)
            lastRun.properties = try readProperties().bytes ?? properties.encoded()
            let wasEmpty =
                try lastRun.brokerEpoch == nil
                && fileSystem.contents(ofDirectory: path).allSatisfy {
                    LogLayout.parse(directoryName: $0.name) == nil
                }
            let checkpoints = try DirectoryCheckpoints(directory: directory, lastRun)
            // Remove the marker before any append, so that a later crash is not taken for a clean shutdown.
            try CleanShutdownMarker.remove(marker, fileSystem)
            directory.watch()
            return OpenedDirectory(
                directory: directory, checkpoints: checkpoints, properties: properties,
                cleanShutdown: lastRun.marker, lastBrokerEpoch: lastRun.brokerEpoch, wasEmpty: wasEmpty,
                journaledEnds: journaledEnds, lock: lock)
        } catch let missing as LinkedJournal.Missing {
            throw .missingJournal(missing)
        } catch let error as IOError where error.meansNoRoom {
            throw .disk("\(error); free some space, but keep any dmq-journal files, which hold records")
        } catch {
            throw .disk("\(error)")
        }
    }

    private var propertiesPath: String { LogLayout.path(path, LogLayout.metaProperties) }

    private func readProperties() throws(IOError) -> SmallFile {
        try SmallFile(propertiesPath, maximumByteCount: MetaProperties.maximumByteCount, fileSystem)
    }

    /// Reads the inventory, and restores `meta.properties` from it if that is lost, malformed, cut, or has
    /// one other byte. Any other change is an operator's.
    private func readInventory(restoringPropertiesOf directory: LogDirectory) throws(Failure) -> SmallFile {
        let inventoryPath = LogLayout.path(path, LogLayout.inventory)
        let example = try unrelatedName()
        do {
            let file = try readProperties()
            if file == .missing, example == nil {
                // `rm *` has emptied the directory, and has left the hidden files.
                try SegmentSwap.removeIfPresent(inventoryPath, fileSystem)
                return .missing
            }
            let inventory = try SmallFile(
                inventoryPath, maximumByteCount: InventoryFile.maximumByteCount, fileSystem)
            let copy =
                inventory.bytes.flatMap { InventoryFile(parsing: $0, withLogs: false) }?.properties ?? []
            guard (try? MetaProperties(parsing: copy, path: propertiesPath))?.nodeID == configuration.nodeID
            else {
                if let example { throw Failure.refused(.unrelatedFiles(path: path, example: example)) }
                return inventory
            }
            try directory.restore(propertiesPath, copy) { file in
                guard let bytes = file.bytes, (try? MetaProperties(parsing: bytes, path: path)) != nil else {
                    return false
                }
                return bytes.count > copy.count || zip(bytes, copy).count { $0 != $1 } > 1
            }
            return inventory
        } catch let failure as Failure {
            throw failure
        } catch {
            throw .disk("\(error)")
        }
    }

    /// Rejects a directory with unrelated content: its folders could be mistaken for stray logs and renamed.
    private func checkContents() throws(Failure) {
        guard let example = try unrelatedName(),
            (try? fileSystem.attributes(of: LogLayout.path(path, LogLayout.inventory))) == nil
        else { return }
        throw .refused(.unrelatedFiles(path: path, example: example))
    }

    /// A name in the directory, if that has no `meta.properties`, but a folder or the remains of a node.
    /// Other plain files, such as those of a start script, are never touched.
    private func unrelatedName() throws(Failure) -> String? {
        let names: [String]
        do throws(IOError) {
            guard try fileSystem.attributes(of: path) != nil else { return nil }
            names = try fileSystem.contents(ofDirectory: path)
                .filter { $0.kind != .regular || Self.isOfNode($0.name) }.map(\.name)
        } catch {
            throw .disk("\(error)")
        }
        if names.contains(LogLayout.metaProperties) { return nil }
        // Ignore hidden files such as `.lock`, and the `meta.properties.tmp` of an interrupted first startup.
        let harmless = ["lost+found", LogLayout.metaProperties + LogLayout.temporarySuffix]
        return names.filter {
            !$0.hasPrefix(".") && !harmless.contains($0)
                && !LogLayout.isFolder(LogLayout.path(path, $0), ofDirectories: configuration.directoryPaths)
        }.min()
    }

    /// Whether dmq or Kafka writes a file of this name, also with a suffix such as `.tmp` or `.bak`.
    private static func isOfNode(_ name: String) -> Bool {
        let names = [
            LogLayout.metaProperties, LogLayout.recoveryPointCheckpoint, LogLayout.logStartOffsetCheckpoint,
            LogLayout.highWatermarkCheckpoint, LogLayout.cleanerOffsetCheckpoint, LogLayout.partitionMetadata,
            "bootstrap.checkpoint",
        ]
        return names.contains { name.hasPrefix($0) } || LogLayout.holdsRecords(name)
    }

    private func readMarker(_ path: String) throws(StateFileError) -> CleanShutdownMarker? {
        do throws(StateFileError) {
            return try CleanShutdownMarker.read(path, fileSystem)
        } catch {
            if case .io(let cause) = error, !cause.meansUnreadable { throw error }
            return nil
        }
    }

    private func takeLock() throws(Failure) -> any DirectoryLock {
        do throws(IOError) {
            try fileSystem.createDirectoryDurably(path)
            return try fileSystem.lock(LogLayout.path(path, LogLayout.lockFile))
        } catch {
            if error.errno == .busy { throw .refused(.locked(path: path, reason: "\(error)")) }
            throw Self.failure(error)
        }
    }

    private static func failure(_ error: IOError) -> Failure {
        let remedy = "; give the directory and all its files to the user of the node, with chown -R"
        return .disk("\(error)" + (error.errno == .accessDenied ? remedy : ""))
    }

    /// A new disk joins the cluster of the node's other directories, also of those that are opened later.
    private var clusterOfOtherDirectories: String? {
        for other in configuration.directoryPaths where other != path {
            let file = LogLayout.path(other, LogLayout.metaProperties)
            if let properties = try? MetaProperties.read(file, fileSystem) { return properties.clusterID }
        }
        return nil
    }

    /// Reads `meta.properties`, or writes it for a new directory.
    private func ownerProperties(
        clusterID: inout String?, newID: () -> UniqueID
    ) throws(Failure) -> MetaProperties {
        let file = LogLayout.path(path, LogLayout.metaProperties)
        let found = try attempt { () throws(StateFileError) in try MetaProperties.read(file, fileSystem) }
        let given = configuration.directoryIDs[path]
        guard var properties = found else {
            let cluster =
                clusterID ?? clusterOfOtherDirectories ?? configuration.newClusterID ?? newID().description
            clusterID = cluster
            let made = MetaProperties(
                clusterID: cluster, nodeID: configuration.nodeID, directoryID: given ?? DirectoryID(newID()))
            try attempt { () throws(StateFileError) in try made.write(to: file, fileSystem) }
            return made
        }
        guard properties.nodeID == configuration.nodeID else {
            throw .refused(.wrongNode(path: path, found: properties.nodeID, expected: configuration.nodeID))
        }
        if let clusterID, clusterID != properties.clusterID {
            throw .refused(.wrongCluster(path: path, found: properties.clusterID, expected: clusterID))
        }
        clusterID = properties.clusterID
        if let given, let found = properties.directoryID, found != given {
            throw .refused(.wrongDirectoryID(path: path, found: found, expected: given))
        }
        if properties.directoryID == nil {
            properties.setDirectoryID(given ?? DirectoryID(newID()))
            try attempt { () throws(StateFileError) in try properties.write(to: file, fileSystem) }
        }
        return properties
    }

    /// Runs `body` and classifies its error: an I/O error skips the directory, a malformed file stops
    /// startup.
    private func attempt<Result>(_ body: () throws(StateFileError) -> Result) throws(Failure) -> Result {
        do throws(StateFileError) {
            return try body()
        } catch {
            if case .io(let cause) = error { throw Self.failure(cause) }
            throw .refused(.malformed(error))
        }
    }
}

extension FileSystem {
    /// Creates a directory and its missing parents, and syncs them so that they survive a power failure.
    func createDirectoryDurably(_ path: String) throws(IOError) {
        guard try attributes(of: path) == nil else { return }
        let parent = LogLayout.parent(of: path)
        if parent != path { try createDirectoryDurably(parent) }
        try createDirectory(path)
        try syncDirectory(parent)
    }
}
