import Base
internal import ClusterRules
internal import ClusterTools
package import CommandLineKit
package import DMQClient
import SystemIO

/// Tells how to take back a change of offsets: with one command for a POSIX shell, on the standard error.
///
/// A few offsets are in the command itself, so that it needs no file, which a container would lose. Groups
/// are never arguments, since a name may look like an option or have characters that cannot be printed.
package struct OffsetUndo {
    package static let option = CommandOption(
        "undo-file", .text, placeholder: "FILE",
        summary: "save the former offsets in this new file [in the printed command, or a temporary file]")

    /// About five lines of a terminal.
    private static let inlineByteCount = 400

    private let connection: [String]
    private let path: String?

    /// - Parameters:
    ///   - connection: the options by which `dmq` reaches the same cluster.
    ///   - path: where to save the offsets; nil to decide by their number.
    package init(connection: [String], path: String? = nil) {
        (self.connection, self.path) = (connection, path)
    }

    /// For a command with `option`.
    package init(_ command: ParsedCommand) {
        self.init(
            connection: ClientOptions.connectionWords(command, hidesSecrets: true),
            path: command.textIfGiven(Self.option.name))
    }

    /// Saves the former offsets, runs `change`, and prints the undo. That is also printed if `change` throws,
    /// because a request that has timed out may have been carried out.
    /// - Parameter change: returns whether it has changed anything.
    /// - Throws: before the change, if the offsets cannot be saved.
    package func around(_ plans: [OffsetPlan], _ change: () async throws -> Bool) async throws {
        var commands: [String] = []
        for isShare in [false, true] {
            let positions = plans.filter { $0.isShareGroup == isShare }.flatMap(\.formerPositions)
            if positions.isEmpty { continue }
            let file = path.map { commands.isEmpty ? $0 : $0 + ".share" }
            commands.append(try command(for: positions, isShare: isShare, path: file))
        }
        var hasChanged = true
        defer { for command in commands where hasChanged { Terminal.complain("to undo: \(command)") } }
        hasChanged = try await change()
    }

    /// The same for a change that deletes offsets or groups. Unless a file was asked for, a group that cannot
    /// be read only causes a warning: its deletion needs other permissions, and reports its own errors.
    /// - Parameter choice: nil for all offsets.
    package func aroundRemoval(
        from groups: [String], only choice: PartitionChoice? = nil, _ client: Client,
        _ change: () async throws -> Bool
    ) async throws {
        var plans: [OffsetPlan] = []
        // After a failure all groups share one time-out, so that an outage does not cost one for each.
        var hurried: Admin?
        for group in NameSet(groups).sorted() {
            let admin = hurried ?? Admin(client)
            do {
                let described = try await admin.describeGroup(group)
                // A group with members is not deleted, and an undo must not set it back later.
                if choice == nil, !described.members.isEmpty { continue }
                var plan = try await OffsetPlan(group: group, isShareGroup: described.isShareGroup, admin)
                try await plan.remove(plan.stored.keys.filter { choice?.contains($0) ?? true }, admin)
                plans.append(plan)
            } catch {
                let failure = "the offsets of group \(group) cannot be saved"
                if path != nil { throw CommandFailure("\(failure), so nothing was changed: \(error)") }
                Terminal.complain("warning: \(failure): \(error)")
                hurried = hurried ?? Admin(sharingTimeoutOf: client)
            }
        }
        try await around(plans, change)
    }

    private func command(for positions: [GroupPosition], isShare: Bool, path: String?) throws -> String {
        let text = OffsetFile.text(positions, namesGroups: true)
        func reset(_ file: String) -> String {
            let options = ["--from-file", file, "--exact"] + (isShare ? ["--share"] : []) + ["--execute"]
            return "dmq group reset-offsets " + (options + connection).map(shellWord).joined(separator: " ")
        }
        if let path { return reset(try save(text, at: path)) }
        let lines = text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false).dropLast()
            .map { String(decoding: $0, as: UTF8.self) }
        let isPrintable = lines.allSatisfy { escapingControls($0) == $0 }
        let inline = "printf '%s\\n' \(lines.map(shellWord).joined(separator: " ")) | \(reset("-"))"
        if isPrintable, text.utf8.count <= Self.inlineByteCount { return inline }
        let folder = ClusterChoice.environment("TMPDIR") ?? "/tmp"
        do {
            return reset(
                try save(text, at: "\(folder)/dmq-undo-\(String(SystemRandom.seed(), radix: 36)).csv"))
        } catch {
            // A container may have no writable directory. printf is part of the shell, and takes any length.
            if isPrintable { return inline }
            throw error
        }
    }

    /// - Returns: the absolute path.
    private func save(_ text: String, at path: String) throws -> String {
        do {
            try NewFile(path).finish(with: Array(text.utf8))
        } catch {
            throw CommandFailure("the former offsets cannot be saved, so nothing was changed: \(error)")
        }
        return PosixFileSystem.resolvedPath(path) ?? path
    }
}
