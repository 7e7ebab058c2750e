import Foundation

/// A directory that goes with its owner.
final class TemporaryDirectory {
    let path = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-command-\(UUID())").path

    init() { try? FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true) }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    static func / (directory: TemporaryDirectory, name: String) -> String { "\(directory.path)/\(name)" }
}
