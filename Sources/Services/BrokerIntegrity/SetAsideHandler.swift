internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Security
internal import SystemIO
internal import Transport

/// SetAside, by which operators list, read and discard the stray folders of a broker. An API of dmq's own.
enum SetAsideHandler {
    private typealias Work = @Sendable (StrayFolder, LogDirectory) throws -> SetAsideResponse

    static let served = [
        ServedAPI(0...0, .cluster(.describe)) { (request: SetAsideRequest, context) in
            switch SetAsideOperation(rawValue: request.operation) {
            case .list: StrayWatch.afterNewLosses(on: context.broker) { list(context) }
            case .read:
                let cursor = StrayCursor(segment: request.segment, position: request.position)
                perform(request, .read, context) { try read($0, from: cursor, in: $1) }
            case .discard:
                perform(request, .delete, context) { folder, directory in
                    try directory.strays.remove(folder, because: "an operator has discarded it")
                    return SetAsideResponse()
                }
            case .beginRestore: noteRestore(request, isFinished: false, context)
            case .endRestore: noteRestore(request, isFinished: true, context)
            case nil:
                refuse(CommandRefusal(.invalidRequest, "there is no operation \(request.operation)"), context)
            }
        }
    ]

    /// Adds what health needs to know to a node's answer to Scrub.
    static func describe(in node: inout ScrubResponse.Node, _ core: LaneCore) {
        let folders = core.logs.store.strayFolders.filter { $0.reason != nil }
        node.setAsideBytes = folders.reduce(0) { $0 + $1.byteCount }
        node.losses = folders.filter(\.isLoss).map { describe($0, core) }.map {
            .init(
                topic: $0.topic, partitionIndex: $0.partitionIndex, reason: $0.reason,
                recordCount: $0.recordCount)
        }
        // The worker that lists them may be busy with a large folder.
        node.losses += core.logs.store.onlineDirectories.flatMap(\.directory.strays.unlistedLosses).map {
            .init(
                topic: $0.partition.topic, partitionIndex: $0.partition.partition, reason: $0.reason.name,
                recordCount: -1)
        }
    }

    private static func list(_ context: RequestContext) {
        let folders = context.core.logs.store.strayFolders.map { describe($0, context.core) }
        context.respond(
            SetAsideResponse(
                folders: folders.filter { context.allows(.describe, .topic, $0.topic, isNoted: false) }))
    }

    /// The name of a folder may have only the beginning of the topic's.
    private static func topic(of folder: StrayFolder, _ core: LaneCore) -> String {
        folder.topicID.flatMap { core.metadata.topics[$0] }?.name ?? folder.partition.topic
    }

    private static func describe(_ folder: StrayFolder, _ core: LaneCore) -> SetAsideResponse.Folder {
        let age = max(
            core.lane.timeSource.wallClockMilliseconds().subtractingSaturated(folder.timeMilliseconds), 0)
        var entry = SetAsideResponse.Folder(
            name: folder.id, path: folder.path, topic: topic(of: folder, core),
            partitionIndex: folder.partition.partition, reason: folder.reason?.name ?? "stray",
            isLoss: folder.isLoss, ageMilliseconds: folder.reason == nil ? -1 : age,
            sizeBytes: folder.byteCount)
        let stage: SetAsideStage = folder.isRestoreFinished.map { $0 ? .restored : .restoring } ?? .untouched
        entry.stage = stage.rawValue
        if let summary = folder.summary {
            (entry.startOffset, entry.endOffset) = (summary.offsets.lowerBound, summary.offsets.upperBound)
            entry.recordCount = summary.recordCount
        }
        return entry
    }

    /// Runs `work` on a worker. The records may be aborted, trimmed, or of an earlier topic of the same name,
    /// so the permission on the topic is not enough.
    private static func perform(
        _ request: SetAsideRequest, _ operation: AccessOperation, _ context: RequestContext,
        _ work: @escaping Work
    ) {
        guard context.allowsOnCluster(.alter) else { return DeniedRequest.answer(request, .alter, context) }
        let directories = context.core.logs.store.onlineDirectories.map(\.directory)
        guard let directory = directories.first(where: { $0.strays[request.path] != nil }),
            let folder = directory.strays[request.path]
        else {
            if operation == .delete { return context.respond(SetAsideResponse()) }
            return refuse(CommandRefusal(.resourceNotFound, "the set-aside folder is gone"), context)
        }
        let topic = topic(of: folder, context.core)
        guard context.allows(operation, .topic, topic) else {
            let message = context.denial(of: operation, on: "topic \(topic)")
            return DeniedRequest.answer(request, .topicAuthorizationFailed, message, context)
        }
        context.core.coldReads.run(.strays(in: directory.path)) { _ in
            Result { try work(folder, directory) }
        } then: { result in
            switch result {
            case .failure(let error): refuse(CommandRefusal(.kafkaStorageError, "\(error)"), context)
            case .success(let response):
                guard operation == .delete else { return context.respond(response) }
                context.noteChange(.delete, .topic, topic, [LogField("discarded", folder.path)])
                LossWatch.forget(folder, in: directory, on: context.broker) { context.respond(response) }
            }
        }
    }

    private static func noteRestore(_ request: SetAsideRequest, isFinished: Bool, _ context: RequestContext) {
        perform(request, .read, context) { folder, directory in
            try directory.strays.noteRestore(of: folder, isFinished: isFinished)
            return SetAsideResponse()
        }
    }

    private static func read(_ folder: StrayFolder, from cursor: StrayCursor, in directory: LogDirectory)
        throws -> SetAsideResponse
    {
        var response = SetAsideResponse()
        let next = try cursor.readBatches(of: folder, directory.fileSystem) { _, batch in
            response.batches += [UInt8](copying: batch.bytes)
        }
        if let next { (response.segment, response.position) = (next.segment, next.position) }
        return response
    }

    private static func refuse(_ refusal: CommandRefusal, _ context: RequestContext) {
        context.note("request for set-aside records refused", refusal)
        context.respond(SetAsideResponse(errorCode: refusal.code, errorMessage: refusal.message))
    }
}
