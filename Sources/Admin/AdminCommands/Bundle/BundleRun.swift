internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import NodeReport
import SystemIO
internal import TextFormats

/// `dmq cluster bundle`: writes one archive for a bug report, also of a cluster that hardly works.
struct BundleRun {
    static let description = CommandDescription(
        name: "bundle",
        summary: "Writes health, settings, metrics, metadata and facts about the machines into one archive.",
        arguments: CommandArguments(
            "FILE", count: 0...1, "a new file, or - for the standard output [dmq-bundle-TIME.tar.gz]"),
        examples: [CommandExample("dmq cluster bundle", "writes the archive for a bug report")],
        notes: [
            "The archive has no secrets and no records, but the names of hosts, topics, groups and users.",
            "What cannot be read within --timeout is left out, and named with its cause. The exit status is "
                + "1 only if nothing could be read from the cluster.",
        ])

    private typealias Collected = (path: String, outcome: BundlePart.Outcome)

    /// A command explains a time-out with further requests, and should get to tell that cause.
    private static let graceMilliseconds: Int64 = 10_000
    /// Each part has a thread and connections of its own.
    private static let nodePartsAtOnce = 96

    private let command: ParsedCommand
    private let cluster: Subcommand
    private let now = CommandHost.current.clock.wallClockMilliseconds()
    private let path: String

    /// Also the folder within the archive.
    private static func name(at milliseconds: Int64) -> String {
        let time = CalendarTime.text(ofMilliseconds: milliseconds) ?? ""
        return "dmq-bundle-" + time.prefix(19).filter { $0 != "-" && $0 != ":" } + "Z"
    }

    /// - Parameter cluster: `dmq cluster`, whose other subcommands print parts.
    init(_ command: ParsedCommand, cluster: Subcommand) throws {
        (self.command, self.cluster) = (command, cluster)
        path = command.arguments.first ?? Self.name(at: now) + ".tar.gz"
        if path == "-", StandardStream.output.isTerminal {
            throw CommandFailure("an archive is not for a terminal; redirect the output, or name a file")
        }
    }

    /// - Returns: the exit status.
    func run(_ client: Client) async throws -> Int32 {
        let isFile = path != "-"
        // A wrong path must not cost the time of the work, nor an interruption leave an empty file.
        if isFile { try NewFile(path).discard() }
        let parts = await collect(client)
        var archive = TarArchive(milliseconds: now)
        let folder = Self.name(at: now)
        archive.add("\(folder)/contents.json", index(parts).bytes + [0x0A])
        archive.add("\(folder)/caller.json", MachineFacts().json())
        for (path, outcome) in parts where !Self.isMissing(outcome) {
            archive.add("\(folder)/\(path)", URLSecrets.removed(from: outcome.bytes))
        }
        let output = Output()
        let bytes = try archive.compressed()
        if isFile { try NewFile(path).finish(with: bytes) } else { try output.write(bytes) }
        complain(about: parts)
        let completeCount = parts.count { $0.outcome.problems.isEmpty }
        if isFile, command.flag("json") {
            try output.line(index(parts).text)
        } else if isFile {
            let size = ByteCountText.format(Int64(bytes.count))
            try output.line("\(path): \(completeCount) of \(parts.count) parts are complete, \(size)")
        }
        try output.flush()
        return parts.allSatisfy { Self.isMissing($0.outcome) } ? 1 : 0
    }

    private static func isMissing(_ outcome: BundlePart.Outcome) -> Bool {
        outcome.bytes.isEmpty && !outcome.problems.isEmpty
    }

    // MARK: Collecting

    private func collect(_ client: Client) async -> [Collected] {
        let limit = command.duration("timeout").wholeMilliseconds.addingSaturated(Self.graceMilliseconds)
        let connection = ClientOptions.connectionWords(command, hidesSecrets: false)
        let whole = ClusterParts(cluster: cluster, connection: connection, client: client).all
        async let ofCluster = Self.collect(whole, milliseconds: limit)
        var ofNodes: [Collected] = []
        switch await BundlePart.within(milliseconds: limit, { try await NodeParts(client).all }) {
        case .success(let parts):
            for start in stride(from: 0, to: parts.count, by: Self.nodePartsAtOnce) {
                let some = Array(parts[start...].prefix(Self.nodePartsAtOnce))
                ofNodes += await Self.collect(some, milliseconds: limit)
            }
        case .failure(let error):
            ofNodes = [("nodes", .init(problems: ["\(error)"]))]
            for (node, bytes) in await NodeParts.ofBootstrapServers(client).sorted(by: { $0.key < $1.key }) {
                ofNodes.append((NodeParts.machinePath(of: node), .init(bytes: bytes)))
            }
        }
        return (await ofCluster + ofNodes).map { path, outcome in
            let problems = outcome.problems.map {
                String(decoding: URLSecrets.removed(from: Array($0.utf8)), as: UTF8.self)
            }
            return (path, BundlePart.Outcome(bytes: outcome.bytes, problems: problems))
        }
    }

    /// At the same time, so that the time limits of silent nodes do not add up.
    private static func collect(_ parts: [BundlePart], milliseconds: Int64) async -> [Collected] {
        await withTaskGroup(of: Collected.self) { group in
            for part in parts {
                group.addTask { (part.path, await part.collect(milliseconds: milliseconds)) }
            }
            var all: [Collected] = []
            for await one in group { all.append(one) }
            return all.sorted { $0.path < $1.path }
        }
    }

    // MARK: Reporting

    private static func state(_ outcome: BundlePart.Outcome) -> String {
        outcome.problems.isEmpty ? "complete" : isMissing(outcome) ? "missing" : "incomplete"
    }

    private func index(_ parts: [Collected]) -> JSONText {
        var json = JSONText()
        json.object { json in
            json.field("file", path.split(separator: "/").last.map(String.init))
            json.field("version", Release.version)
            json.field("time", CalendarTime.text(ofMilliseconds: now))
            json.objects("parts", parts) { part, json in
                json.field("path", part.path)
                json.field("state", Self.state(part.outcome))
                json.array("causes") { json in for cause in part.outcome.problems { json.value(cause) } }
            }
        }
        return json
    }

    /// A line for each first cause, with all of its parts.
    private func complain(about parts: [Collected]) {
        var lines: [(state: String, cause: String, paths: [String])] = []
        for (path, outcome) in parts {
            guard let cause = outcome.problems.first else { continue }
            let state = Self.state(outcome)
            if let index = lines.firstIndex(where: { $0.state == state && $0.cause == cause }) {
                lines[index].paths.append(path)
            } else {
                lines.append((state, cause, [path]))
            }
        }
        for (state, cause, paths) in lines {
            Terminal.complain("\(state): \(paths.joined(separator: ", ")): \(cause)")
        }
    }
}
