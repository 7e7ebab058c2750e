internal import Base
internal import SystemIO

/// Delays the answers to failed logins and limits their number for each address, so that passwords cannot be
/// guessed quickly. Shared by all lanes.
///
/// The answers for one address come at least `paceMilliseconds` after each other. With `waitingLimit` of them
/// waiting, further logins of the address are not looked at.
final class LoginLimiter: Sendable {
    private struct Address {
        var waitingCount = 0
        /// When the last answer is given, in nanoseconds of the monotonic clock.
        var lastAnswer: UInt64 = 0
    }

    /// Ten guesses a second, which is also what clients need that retry.
    static let paceMilliseconds: Int64 = 100
    static let waitingLimit = 50
    /// Addresses without a failed login under way are forgotten when there are so many.
    private static let rememberedAddressCount = 10_000

    private let addresses = Locked<[HostAddress: Address]>([:])

    /// Whether a login of this address may begin.
    func admits(_ host: HostAddress) -> Bool {
        addresses.withLock { ($0[host]?.waitingCount ?? 0) < Self.waitingLimit }
    }

    /// Notes a failed login, whose answer waits from now on.
    /// - Returns: for how many milliseconds.
    func noteFailure(of host: HostAddress, milliseconds: Int64, now: UInt64) -> Int64 {
        addresses.withLock { addresses in
            if addresses.count >= Self.rememberedAddressCount {
                addresses = addresses.filter { $0.value.waitingCount > 0 }
            }
            var address = addresses[host] ?? Address()
            let earliest =
                address.lastAnswer == 0 ? 0 : address.lastAnswer.adding(milliseconds: Self.paceMilliseconds)
            let answer = max(now.adding(milliseconds: milliseconds), earliest)
            address.waitingCount += 1
            address.lastAnswer = answer
            addresses[host] = address
            return (answer - now).millisecondsRoundedUp
        }
    }

    /// The answer was given, or its connection has ended.
    func noteAnswer(to host: HostAddress) {
        addresses.withLock { addresses in
            guard let count = addresses[host]?.waitingCount, count > 0 else { return }
            addresses[host]?.waitingCount = count - 1
        }
    }
}
