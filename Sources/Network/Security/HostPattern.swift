internal import SystemIO

/// The hosts that an access control entry applies to: `*` for all, an address, or a network in CIDR notation
/// such as `10.0.0.0/8` (KIP-1276). Any other text matches no host, as in Kafka.
public struct HostPattern: Hashable, Sendable {
    public let text: String
    /// The address, and how many of its bits count; nil for `*` and for text that is neither.
    private let address: [UInt8]
    private let bitCount: Int?

    /// All hosts.
    public static let any = HostPattern("*")

    public init(_ text: String) {
        self.text = text
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        // Java names the interface of a link-local address: `fe80::1%eth0`.
        let host = parts[0].split(separator: "%", omittingEmptySubsequences: false)[0]
        address = HostAddress(String(host))?.bytes ?? []
        if parts.count == 1 {
            bitCount = address.isEmpty ? nil : 8 * address.count
        } else if parts.count == 2, let bits = UInt8(parts[1]), Int(bits) <= 8 * address.count,
            !address.isEmpty
        {
            bitCount = Int(bits)
        } else {
            bitCount = nil
        }
    }

    /// Whether the text is an address, a network or `*`.
    public var isValid: Bool { self == .any || bitCount != nil }

    /// Whether the text is written as a network.
    public var isNetwork: Bool { text.utf8.contains(UInt8(ascii: "/")) }

    func contains(_ host: HostAddress) -> Bool {
        if self == .any { return true }
        guard let bitCount else { return false }
        let other = host.bytes
        guard other.count == address.count else { return false }
        let whole = bitCount / 8
        guard other[..<whole] == address[..<whole] else { return false }
        let rest = bitCount % 8
        return rest == 0 || (other[whole] ^ address[whole]) >> (8 - rest) == 0
    }
}
