import Base
import Foundation
import SystemIO
import Testing

/// A list of steps that run in a child process, because a trap ends the process that it occurs in.
///
/// The child names each step and case in a file before it begins them. If it dies or hangs, the test fails
/// with that name and the place of the crash, and another child goes on with the next step.
enum Walk: String, Codable {
    case settingsAtStart, settingsAtRunTime, requestFields, batchFields

    struct Step {
        let name: String
        let run: () throws -> Void
    }

    // A step that takes so long hangs. Under a sanitizer, a node with 1,024 lanes needs minutes.
    #if DEBUG
        private static let stepSeconds: UInt32 = 1200
    #else
        private static let stepSeconds: UInt32 = 120
    #endif
    /// More deaths than these are likely to have one cause.
    private static let deathLimit = 12
    private static let stepMark = "step "

    private func steps() throws -> [Step] {
        switch self {
        case .settingsAtStart: SettingBoundTests.stepsAtStart()
        case .settingsAtRunTime: try SettingBoundTests.stepsAtRunTime()
        case .requestFields: try RequestFieldTests.requestSteps()
        case .batchFields: RequestFieldTests.batchSteps()
        }
    }

    /// Names what the step does next.
    static func note(_ text: String) { try? StandardStream.error.write(text + "\n") }

    func run() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.path + "/progress"
        var first = 0
        for _ in 0..<Self.deathLimit {
            let walk = self
            await #expect(processExitsWith: .success) {
                [walk = walk as Walk, first = first as Int, path = path as String] in
                try walk.runSteps(from: first, notingIn: path)
            }
            let content = try Data(contentsOf: URL(fileURLWithPath: path))
            let lines = String(decoding: content, as: UTF8.self).split(separator: "\n")
            // The testing library writes a mark of its own behind the last line.
            if lines.contains("done") { return }
            let place = try #require(lines.lastIndex { $0.hasPrefix(Self.stepMark) }, "\(lines)")
            let last = lines[(place + 1)...].suffix(3).joined(separator: "\n")
            Issue.record("the process ended in \(lines[place]):\n\(last)")
            first = try #require(Int(lines[place].split(separator: " ")[1])) + 1
        }
        withExtendedLifetime(directory) {}
    }

    private func runSteps(from first: Int, notingIn path: String) throws {
        dup2(creat(path, 0o600), STDERR_FILENO)
        // Threads of libdispatch block SIGALRM.
        var none = sigset_t()
        pthread_sigmask(SIG_SETMASK, &none, nil)
        CrashReport.install(Logger(component: "test", sink: StandardErrorLog()))
        for (number, step) in try steps().enumerated().dropFirst(first) {
            Self.note("\(Self.stepMark)\(number) \(step.name)")
            alarm(Self.stepSeconds)
            do { try step.run() } catch { Issue.record("\(step.name): \(error)") }
        }
        Self.note("done")
    }
}
