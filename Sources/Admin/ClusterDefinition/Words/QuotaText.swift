public import CommandLineKit
public import DMQClient
internal import Security
internal import Settings
internal import TextFormats

/// Quotas as users write them, on command lines and in files.
public enum QuotaText {
    /// The parts of an entity, each with its option and its noun.
    public static let kinds: [(kind: QuotaEntity.Kind, option: String, noun: String)] = [
        (.user, "user", "user"), (.clientID, "client", "client"), (.ip, "ip", "address"),
    ]

    /// The entity that options such as `user` and `client-defaults` select.
    public static func entity(
        name: (_ option: String) -> String?, isSet: (_ flag: String) -> Bool
    ) throws(CommandLineError) -> QuotaEntity {
        var parts: [QuotaEntity.Kind: QuotaEntity.Name] = [:]
        for (kind, option, _) in kinds {
            let hasDefaults = isSet("\(option)-defaults")
            if let name = name(option) {
                if hasDefaults {
                    throw .badValue(
                        option: "--\(option)", value: name, reason: "--\(option)-defaults is given as well")
                }
                parts[kind] = .named(kind == .user ? Principal(user: name).name : name)
            } else if hasDefaults {
                parts[kind] = .defaults
            }
        }
        if parts[.ip] != nil, parts.count > 1 {
            throw .badValue(
                option: "--ip", value: name("ip") ?? "defaults",
                reason: "a quota is for an address, or for a user and client")
        }
        return QuotaEntity(parts)
    }

    /// A name as `entity` reads it back.
    static func word(for name: String, of kind: QuotaEntity.Kind) -> String {
        kind == .user && Principal(user: name).name != name ? "\(Principal(name: name))" : name
    }

    /// The value of a quota: bytes per second may have a unit, other quotas are plain numbers.
    public static func number(_ value: String, of name: String) throws(CommandLineError) -> Double {
        var number = Double(value)
        if number == nil, name.hasSuffix("_byte_rate") {
            do throws(QuantityError) {
                number = Double(try SettingUnit.bytesPerSecond.read(value))
            } catch {
                throw .badValue(option: name, value: value, reason: "\(error)")
            }
        } else if value.hasSuffix("%") {
            number = Double(value.dropLast())
        }
        guard let number, number.isFinite, number > 0 else {
            throw .badValue(
                option: "the quota", value: "\(name)=\(value)",
                reason: "write a number above 0, as in \(name)=1000000")
        }
        return number
    }

    /// A value without a needless fraction.
    public static func text(_ value: Double) -> String { Int64(exactly: value).map { "\($0)" } ?? "\(value)" }

    /// `user alice, client defaults`.
    public static func name(of entity: QuotaEntity) -> String {
        kinds.compactMap { kind, _, noun in
            switch entity.parts[kind] {
            case .named(let name): "\(noun) \(name)"
            case .defaults: "\(noun) defaults"
            case nil: nil
            }
        }.joined(separator: ", ")
    }
}
