import Base
import Foundation
import SystemIO
import Testing

@inline(never) private func doubleTooMuch(_ number: Int64) -> Int64 { number * 2 }

@Suite("The report of a crash")
struct CrashReportTests {
    @Test("An overflow on a thread of ours is logged with its function, and the process ends by the signal")
    func overflow() async throws {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            CrashReport.install(Logger(component: "test", sink: StandardErrorLog()))
            let workers = WorkerThreads(limit: 1, name: "worker")
            _ = try workers.submit { exit(Int32(clamping: doubleTooMuch(.max - Int64(getpid())))) }
            workers.finish()
        }
        let ended = try #require(result)
        let lines = String(decoding: ended.standardErrorContent, as: UTF8.self).split(separator: "\n")
        let line = try #require(lines.first { $0.contains("level=error component=test event=crashed") })
        let place = try #require(line.firstMatch(of: /place="([^"]*) at 0x[0-9a-f]+" callers="./), "\(line)")
        #expect(place.1.contains("doubleTooMuch"))
        #expect([.signal(SIGILL), .signal(SIGTRAP)].contains(ended.exitStatus))
    }

    @Test("A fatal signal from outside is logged in the log's format, and still ends the process")
    func sent() async throws {
        let result = await #expect(processExitsWith: .signal(SIGBUS), observing: [\.standardErrorContent]) {
            CrashReport.install(.silent)
            CrashReport.install(Logger(component: "test", sink: StandardErrorLog(format: .json)))
            raise(SIGBUS)
        }
        let text = String(decoding: try #require(result).standardErrorContent, as: UTF8.self)
        #expect(text.contains("\"event\":\"crashed\",\"signal\":\"SIGBUS\""))
    }
}
