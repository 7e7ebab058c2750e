import Base
internal import CommandLineKit
import Security
import SystemIO

/// `dmq-bench acl`: how many decisions about access a core makes each second, with many entries.
struct AclCommand {
    static let description = CommandDescription(
        name: "dmq-bench acl", summary: "Measures authorization checks per second.",
        options: [
            CommandOption(
                "entries", .integer(1...10_000_000), placeholder: "COUNT",
                summary: "access control entries [10000]"),
            CommandOption(
                "checks", .integer(1...1_000_000_000), placeholder: "COUNT",
                summary: "authorization checks [5000000]"),
        ])

    private let entryCount: Int
    private let checkCount: Int

    init(_ command: ParsedCommand) {
        entryCount = command.integerIfGiven("entries") ?? 10_000
        checkCount = command.integerIfGiven("checks") ?? 5_000_000
    }

    /// Users with entries; each has as many as the others.
    private static let userCount = 100
    /// Every tenth entry is for a prefix, every hundredth denies.
    private static let prefixShare = 10
    private static let denialShare = 100

    func run() {
        let users = (0..<Self.userCount).map { Principal(name: "user-\($0)") }
        let names = (0..<entryCount).map { "team-\($0 % 50).topic-\($0)" }
        let list = AccessControlList(
            names.indices.map { number in
                let isPrefix = number % Self.prefixShare == 0
                return AccessControlEntry(
                    users[number % users.count], isDenial: number % Self.denialShare == 1, .read,
                    on: .init(.topic, names[number], isPrefix ? .prefixed : .literal))
            })
        let policy = AccessPolicy(superUsers: [Principal(name: "admin")])
        measure("its own topic") { list, number in
            list.allows(
                .read, on: .topic, names[number % names.count], to: users[number % names.count % users.count],
                from: .ipv4Loopback, policy)
        }
        measure("the topic of another") { list, number in
            list.allows(
                .read, on: .topic, names[number % names.count],
                to: users[(number % names.count + 1) % users.count], from: .ipv4Loopback, policy)
        }

        func measure(_ subject: String, _ check: (AccessControlList, Int) -> Bool) {
            let clock = SystemClock()
            var allowedCount = 0
            let start = clock.monotonicNanoseconds()
            for number in 0..<checkCount where check(list, number) { allowedCount += 1 }
            let nanoseconds = max(1, clock.monotonicNanoseconds() - start)
            let perSecond = UInt64(Double(checkCount) * 1e9 / Double(nanoseconds))
            print(
                "a user reads \(subject), \(entryCount) entries: \(perSecond) checks/s,"
                    + " \(Int(nanoseconds) / checkCount) ns each,"
                    + " \(allowedCount * 100 / checkCount) % allowed"
            )
        }
    }
}
