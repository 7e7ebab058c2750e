internal import Base
internal import Broker
internal import ClusterDefinition
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import DMQClient
internal import Security
internal import Settings
internal import SystemIO
internal import TextFormats

/// Creates what a mounted file and `KAFKA_CREATE_TOPICS` name, once a node serves.
///
/// `dmq apply --only-create` does the work in a process of its own, so that no file can stop the node. The
/// digests of what it has applied are kept, so that a restart does not undo a deletion.
final class StartupApply: Sendable {
    /// Names a file or a folder.
    static let pathVariable = "DMQ_APPLY"
    private static let imagePath = "/etc/dmq/apply.yaml"
    private static let recordName = ".dmq_applied"
    /// A topic with three replicas is refused until three brokers run. The pauses add up to ten minutes.
    private static let pauseSeconds: [Int64] = [1, 1, 2, 2, 4, 5, 15, 30] + Array(repeating: 60, count: 9)

    private enum Input {
        case path(String)
        case topic(NewTopic)
    }

    private typealias Item = (input: Input, digest: String)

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
                try connection(to: node), recordPath: "\(directory)/\(recordName)", logger)
            _ = try apply.thread.submit { apply.run(path: path, list: list) }
            return apply
        } catch {
            logger.log(.warn, "definitions not applied", [LogField("reason", "\(error)")])
            return nil
        }
    }

    private init(_ options: [String], recordPath: String, _ logger: Logger) {
        (self.options, self.recordPath, self.logger) = (options, recordPath, logger)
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
        let all = items(path: path, list: list)
        let earlier = NameSet(
            ((try? SmallFile.text(recordPath)) ?? "").split(separator: "\n").map(String.init))
        var done = all.map(\.digest).filter(earlier.contains)
        var rest = all.filter { !earlier.contains($0.digest) }
        if rest.isEmpty, !all.isEmpty {
            return logger.log(.info, "definitions were applied at an earlier start", [])
        }
        var isClean = true
        for seconds in [0] + Self.pauseSeconds where !rest.isEmpty {
            pause.wait(nanoseconds: .nanoseconds(milliseconds: seconds * 1000))
            let statuses = attempt(rest.map(\.input))
            if state.withLock({ $0.isStopped }) { return }
            done += zip(rest, statuses).filter { $1 == 0 }.map { item, _ in item.digest }
            // Waiting does not mend a malformed file.
            isClean = isClean && !statuses.contains(CommandLineError.exitStatus)
            rest = zip(rest, statuses).filter { $1 != 0 && $1 != CommandLineError.exitStatus }.map {
                item, _ in item
            }
            guard statuses.contains(0) else { continue }
            do { try SmallFile.write(recordPath, Array(done.map { $0 + "\n" }.joined().utf8)) } catch {
                logger.log(.warn, "applied definitions not recorded", [LogField("reason", "\(error)")])
            }
        }
        if !isClean || !rest.isEmpty { return warn("dmq apply has failed; its messages are above") }
        if !all.isEmpty { logger.log(.info, "definitions applied", []) }
    }

    private func warn(_ reason: String) {
        logger.log(.warn, "definitions not applied", [LogField("reason", reason)])
    }

    private func items(path: String?, list: String?) -> [Item] {
        func digest(_ bytes: [UInt8]) -> String { Base64.text(HashFunction.sha256.digest(bytes)) }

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
        let words = ["dmq", "apply", "--only-create", "--yes"] + options + ["--", path]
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
