internal import Base
internal import Broker
internal import ClusterDefinition
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import Security
internal import Settings
internal import SystemIO
internal import TextFormats

/// Creates what a mounted file and `KAFKA_CREATE_TOPICS` name, once a node serves.
///
/// `dmq apply --only-create` does the work in a process of its own, so that no file can stop the node. The
/// digests of what it has applied are kept in the cluster's keys, so that no node's start undoes a deletion.
/// The process reads and extends a copy of them in the first log directory.
final class StartupApply: Sendable {
    /// Names a file or a folder.
    static let pathVariable = "DMQ_APPLY"
    private static let imagePath = "/etc/dmq/apply.yaml"
    private static let recordName = ".dmq_applied"
    /// Each key with this prefix has some digests, and is named after its value, so nodes never conflict.
    private static let keyPrefix = "dmq.applied."
    /// The value of a key has at most 16 KiB.
    private static let digestsPerKey = 350
    /// A topic with three replicas is refused until three brokers run. The pauses add up to ten minutes.
    private static let pauseSeconds: [Int64] = [1, 1, 2, 2, 4, 5, 15, 30] + Array(repeating: 60, count: 9)

    private enum Input {
        case path(String)
        case topic(NewTopic)
    }

    private typealias Item = (input: Input, digest: String)

    private let node: BrokerNode
    private let options: [String]
    private let recordPath: String
    private let logger: Logger
    private let thread = WorkerThreads(limit: 1, name: "dmq-apply")
    private let pause = Pause()
    private let state = Locked<(isStopped: Bool, child: ProcessGroup?)>((false, nil))

    /// - Returns: nil if the node has nothing to apply.
    static func begin(_ node: BrokerNode, _ logger: Logger) -> StartupApply? {
        let isMounted = ImageVariables.isInImage && ImageVariables.exists(imagePath)
        let path = ClusterChoice.environment(pathVariable) ?? (isMounted ? imagePath : nil)
        let list = ClusterChoice.environment(TopicList.variable)
        guard path != nil || list != nil, node.configuration.roles.contains(.broker),
            let directory = node.configuration.directoryPaths.first
        else { return nil }
        do {
            let apply = StartupApply(
                node, try connection(to: node), recordPath: "\(directory)/\(recordName)", logger)
            _ = try apply.thread.submit { apply.run(path: path, list: list) }
            return apply
        } catch {
            logger.log(.warn, "definitions not applied", [LogField("reason", "\(error)")])
            return nil
        }
    }

    private init(_ node: BrokerNode, _ options: [String], recordPath: String, _ logger: Logger) {
        (self.node, self.options, self.recordPath, self.logger) = (node, options, recordPath, logger)
    }

    /// Ends a run in progress. The next start completes it.
    func stop() {
        state.withLock { state in
            state.isStopped = true
            state.child?.send(.terminate)
        }
        pause.end()
    }

    /// The options with which a command reaches this node, with the credentials in `DMQ_CONFIG`.
    private static func connection(to node: BrokerNode) throws -> [String] {
        let properties = try ClusterChoice(profile: nil, bootstrap: "127.0.0.1:9092").properties
        let (hasTLS, hasLogin) = (try properties.tls() != nil, try properties.login() != nil)
        let fitting = node.configuration.listeners.filter {
            !$0.isController && $0.securityProtocol.hasTLS == hasTLS
                && $0.securityProtocol.hasSasl == hasLogin
        }
        // Other brokers are most likely to be reachable at their addresses for each other.
        guard
            let listener = fitting.first(where: { $0.name == node.configuration.interBrokerListener })
                ?? fitting.first,
            let bound = node.listeners.first(where: { $0.name == listener.name })?.address
        else {
            throw CommandFailure(
                "no listener fits; DMQ_CONFIG can name a file with the properties of a client")
        }
        // A certificate is for the advertised name.
        let host = hasTLS ? listener.advertised?.host ?? "" : ""
        let local = listener.bind.isWildcard ? "127.0.0.1:\(bound.port)" : "\(bound)"
        let address = host.isEmpty ? local : "\(NodeAddress(host: host, port: bound.port))"
        return ["--bootstrap", address, "--direct", "\(node.configuration.nodeID)=\(address)"]
    }

    private func run(path: String?, list: String?) {
        var rest = items(path: path, list: list)
        if rest.isEmpty { return }
        var (done, hasRun, isClean) = ([String](), false, true)
        var failure = ""
        for seconds in [0] + Self.pauseSeconds {
            pause.wait(nanoseconds: .nanoseconds(milliseconds: seconds * 1000))
            if state.withLock({ $0.isStopped }) { return }
            do {
                let record = try mergeRecords(adding: done)
                rest.removeAll { record.contains($0.digest) }
                hasRun = hasRun || !rest.isEmpty
                let results = Array(zip(rest, attempt(rest.map(\.input))))
                if state.withLock({ $0.isStopped }) { return }
                done += results.filter { $0.1 == 0 }.map(\.0.digest)
                // Waiting does not mend a malformed file.
                isClean = isClean && !results.contains { $0.1 == CommandLineError.exitStatus }
                rest = results.filter { $0.1 != 0 && $0.1 != CommandLineError.exitStatus }.map(\.0)
                if results.contains(where: { $0.1 == 0 }) { try mergeRecords(adding: done) }
            } catch {
                failure = "the record of applied definitions is not available: \(error)"
                continue
            }
            failure = isClean && rest.isEmpty ? "" : "dmq apply has failed; its messages are above"
            if rest.isEmpty { break }
        }
        guard failure.isEmpty else { return warn(failure) }
        logger.log(.info, hasRun ? "definitions applied" : "definitions applied at an earlier start", [])
    }

    /// Gives the cluster's keys and this node's file all digests that either of them has.
    @discardableResult
    private func mergeRecords(adding digests: [String]) throws -> AppliedRecord {
        var record = try AppliedRecord(path: recordPath)
        for digest in digests { record.add(lines: digest) }
        var (shared, lastName) = (AppliedRecord(), "")
        while true {
            let page = try ask(.readKeys, CoordinateRequest(name: Self.keyPrefix, startAfter: lastName))
            for key in page.keys {
                shared.add(lines: key.value)
                record.add(lines: key.value)
            }
            guard !page.isComplete, let last = page.keys.last else { break }
            lastName = last.name
        }
        try record.write(to: recordPath)
        let new = record.sorted.filter { !shared.contains($0) }
        for part in new.portions(ofAtMost: Self.digestsPerKey, weight: { _ in 1 }) {
            let value = part.joined(separator: "\n")
            let name = HashFunction.sha256.digest(Array(value.utf8)).prefix(16).map { String($0, radix: 16) }
            _ = try ask(.putKey, CoordinateRequest(name: Self.keyPrefix + name.joined(), value: value))
        }
        return record
    }

    private func ask(_ operation: CoordinateOperation, _ request: CoordinateRequest) throws
        -> CoordinateResponse
    {
        var request = request
        request.operation = operation.rawValue
        let response = node.coordinate(request)
        if response.errorCode == .none { return response }
        throw CommandFailure(response.errorMessage ?? response.errorCode.message)
    }

    private func warn(_ reason: String) {
        logger.log(.warn, "definitions not applied", [LogField("reason", reason)])
    }

    private func items(path: String?, list: String?) -> [Item] {
        let digest = AppliedRecord.digest
        var items: [Item] = []
        if let path {
            do {
                items.append((.path(path), digest(try FileReader.sources(at: [path]).flatMap(\.bytes))))
            } catch {
                warn("\(error)")
            }
        }
        let topics = TopicList(list ?? "", separator: ProcessEnvironment.value(TopicList.separatorVariable))
        for problem in topics.problems { warn("\(TopicList.variable): \(problem)") }
        return items + topics.topics.map { (.topic($0), digest(Array(FileWriter.text(of: [$0]).utf8))) }
    }

    /// One refused topic of the variable must not hold up the others, so after a failure each is tried alone.
    /// - Returns: an exit status for each input.
    private func attempt(_ inputs: [Input]) -> [Int32] {
        var (statuses, topics) = ([Int32](), [NewTopic]())
        for input in inputs {
            switch input {
            case .path(let path): statuses.append(apply(path, input: ""))
            case .topic(let topic): topics.append(topic)
            }
        }
        if topics.isEmpty { return statuses }
        let status = apply("-", input: FileWriter.text(of: topics))
        if status == 0 || topics.count == 1 { return statuses + topics.map { _ in status } }
        return statuses + topics.map { apply("-", input: FileWriter.text(of: [$0])) }
    }

    private func apply(_ path: String, input: String) -> Int32 {
        let words =
            ["dmq", "apply", "--only-create", "--yes", "--remember=\(recordPath)"] + options + ["--", path]
        do {
            let child = try state.withLock { state -> ProcessGroup? in
                if state.isStopped { return nil }
                let child = try ProcessGroup(
                    "/proc/self/exe", words: words, variables: [], input: Array(input.utf8))
                state.child = child
                return child
            }
            defer { state.withLock { $0.child = nil } }
            if case .exited(let status)? = try child?.leader.wait() { return status }
        } catch {
            warn("\(error)")
        }
        return 1
    }
}
