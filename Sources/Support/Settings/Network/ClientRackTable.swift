internal import Base
public import SystemIO

/// The value of `dmq.client.racks`: entries such as `10.0.16.0/20=zone-b`. The longest prefix applies.
public struct ClientRackTable: SettingValue {
    /// Each lane reads the table again when a setting changes.
    static let maximumEntryCount = 1_000

    private struct Network: Hashable {
        /// 4 or 16 bytes, in which the bits after the prefix are zero.
        let bytes: [UInt8]
        let bitCount: Int

        init(_ address: [UInt8], bitCount: Int) {
            self.bitCount = bitCount
            bytes = address.indices.map { address[$0] & ~(UInt8.max >> max(bitCount - 8 * $0, 0)) }
        }
    }

    private struct Mistake: Error { let text: String }

    private var racksByNetwork: [Network: String] = [:]
    /// The lengths of the prefixes, the longest first.
    private var bitCounts: [Int] = []
    /// The rack of each entry.
    public private(set) var racks: [String] = []
    public private(set) var settingText: String? = ""

    /// Creates a table without entries.
    public init() {}

    /// The rack of the smallest network that contains `host`; nil if none does.
    public func rack(of host: HostAddress) -> String? {
        if racks.isEmpty { return nil }
        let bytes = host.bytes
        for bitCount in bitCounts {
            if let rack = racksByNetwork[Network(bytes, bitCount: bitCount)] { return rack }
        }
        return nil
    }

    // MARK: Text

    public static var settingType: SettingType { .list }

    public static func form(in unit: SettingUnit) -> String {
        "entries of the form NETWORK/BITS=RACK, with commas between them"
    }

    public init?(settingText: String) { try? self.init(entries: listParts(settingText)) }

    public static func mistake(in text: String) -> String? {
        do {
            _ = try Self(entries: listParts(text))
            return nil
        } catch {
            return error.text
        }
    }

    private init(entries: [String]) throws(Mistake) {
        guard entries.count <= Self.maximumEntryCount else {
            throw Mistake(text: "at most \(Self.maximumEntryCount) are allowed")
        }
        for entry in entries {
            let parts = entry.split(separator: "=", omittingEmptySubsequences: false).map {
                trimmed(String($0))
            }
            if entry.isEmpty { throw Mistake(text: "one entry is empty") }
            if parts.count > 2 { throw Mistake(text: "\(quotedText(entry)) lacks a comma") }
            guard parts.count == 2, !parts[1].isEmpty else {
                throw Mistake(text: "\(quotedText(entry)) lacks =RACK")
            }
            guard racksByNetwork.updateValue(parts[1], forKey: try Self.network(parts[0])) == nil else {
                throw Mistake(text: "the network \(parts[0]) is listed twice")
            }
            racks.append(parts[1])
        }
        bitCounts = Set(racksByNetwork.keys.map(\.bitCount)).sorted(by: >)
        settingText = entries.joined(separator: ",")
    }

    /// Reads a network in CIDR notation, or one address.
    private static func network(_ text: String) throws(Mistake) -> Network {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard let address = HostAddress(String(parts[0])) else {
            throw Mistake(text: "\(quotedText(String(parts[0]))) is not an IP address")
        }
        // `::ffff:10.0.0.0/104` is 10.0.0.0/8.
        let mappingBitCount = address.isIPv4 && parts[0].contains(":") ? 96 : 0
        let allowed = mappingBitCount...(mappingBitCount + 8 * address.bytes.count)
        guard let written = parts.count == 1 ? allowed.upperBound : Int(parts[1]), allowed ~= written else {
            throw Mistake(
                text: "\(quotedText(text)) needs \(allowed.lowerBound) to \(allowed.upperBound) bits")
        }
        let network = Network(address.bytes, bitCount: written - mappingBitCount)
        // The address or the length is mistyped, and a guess would put clients into the wrong rack.
        if let start = HostAddress(bytes: network.bytes), start != address {
            throw Mistake(text: "\(text) is not the start of its network, \(start)/\(network.bitCount)")
        }
        return network
    }
}
