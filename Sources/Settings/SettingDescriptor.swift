internal import Base
internal import TextFormats

/// Another key for a setting. Of several synonyms the first one that has a value decides.
public struct SettingSynonym: Sendable, Equatable {
    /// The unit of the synonym, in the milliseconds of the setting.
    public enum Conversion: Int64, Sendable {
        case none = 1
        case fromMinutes = 60_000
        case fromHours = 3_600_000
    }

    public let name: String
    public let conversion: Conversion

    init(_ name: String, _ conversion: Conversion = .none) {
        self.name = name
        self.conversion = conversion
    }

    static func minutes(_ name: String) -> SettingSynonym { SettingSynonym(name, .fromMinutes) }
    static func hours(_ name: String) -> SettingSynonym { SettingSynonym(name, .fromHours) }

    /// Converts a value of the synonym to the setting's unit. Negative numbers, which mean "without limit",
    /// become -1.
    func converted(_ text: String) -> String {
        guard conversion != .none, let number = Int64(trimmed(text)) else { return text }
        if number < 0 { return "-1" }
        return String(number.multipliedSaturated(by: conversion.rawValue))
    }
}

/// The description of a setting: name, type, bounds, default and meaning.
public struct SettingDescriptor: Sendable {
    public let name: String
    public let scope: SettingScope
    public let type: SettingType
    public let unit: SettingUnit
    /// The default; nil: none, or that of a synonym.
    public let defaultText: String?
    public let bounds: SettingBounds
    /// The form of its values, as half a sentence: "a whole number of bytes".
    public let form: String
    /// When a changed value takes effect; nil for topic settings, which take effect at once.
    public let updateMode: UpdateMode?
    /// A broker's: the keys that give the value, this one among them; the first that is set decides.
    /// A topic's: the keys of the broker that give the value where the topic does not.
    public let synonyms: [SettingSynonym]
    /// One sentence without a capital and a full stop.
    public let meaning: String
    /// Values are never shown.
    public var isSensitive: Bool { type == .password }
    private let isOfType: @Sendable (String) -> Bool

    init<Value: SettingValue>(
        _ name: String, scope: SettingScope, of type: Value.Type, default defaultText: String?,
        _ bounds: SettingBounds, _ unit: SettingUnit, _ updateMode: UpdateMode?,
        synonyms: [SettingSynonym], _ meaning: String
    ) {
        self.name = name
        self.scope = scope
        self.type = Value.settingType
        self.unit = unit
        self.defaultText = defaultText
        self.bounds = bounds
        form = Value.form(in: unit)
        self.updateMode = updateMode
        self.synonyms = synonyms
        self.meaning = meaning
        isOfType = { Value(settingText: $0) != nil }
    }

    private init(_ other: SettingDescriptor, name: String) {
        self.name = name
        scope = other.scope
        type = other.type
        unit = other.unit
        defaultText = nil
        bounds = other.bounds
        form = other.form
        updateMode = other.updateMode
        synonyms = [SettingSynonym(name)]
        meaning = other.meaning
        isOfType = other.isOfType
    }

    /// The same setting under another name and without a default: for one listener.
    func named(_ name: String) -> SettingDescriptor { SettingDescriptor(self, name: name) }

    /// Refuses a value that is not of the setting's type or not within its bounds. Numbers are plain ones, as
    /// in Kafka.
    public func check(_ text: String) throws(SettingError) {
        if isOfType(text) && bounds.contains(text) { return }
        throw refusal(of: text, number: try? unit.read(trimmed(text)))
    }

    /// The text to store for a value that a person gives, in which numbers may have units of their own.
    ///
    /// - Throws: `invalid` for a text that is not a value of this setting.
    public func text(fromCommandLine input: String) throws(SettingError) -> String {
        let plain = trimmed(input)
        if isOfType(plain) && bounds.contains(plain) { return plain }
        guard countsSomething else { throw refusal(of: plain, number: nil) }
        let number: Int64
        do throws(QuantityError) {
            number = try unit.read(plain)
        } catch {
            var expected = "\(limits); \(error)"
            if case .malformed(let form) = error { expected = "\(limits), or \(form)" }
            throw .invalid(name: name, value: shown(plain), expected: expected)
        }
        let text = String(number)
        if isOfType(text) && bounds.contains(text) { return text }
        throw refusal(of: plain, number: number)
    }

    /// Whether values are numbers, for which there are other spellings.
    private var countsSomething: Bool {
        switch type {
        case .int, .long, .short: true
        case .double: unit != .share
        case .boolean, .string, .list, .password: false
        }
    }

    private func shown(_ text: String) -> String { isSensitive ? "..." : text }

    private var limits: String { form + (bounds.text.map { ", \($0)" } ?? "") }

    /// Names the limit that a value is beyond, and the nearest value that is valid.
    /// - Parameter number: that the text stands for, if it is one.
    private func refusal(of text: String, number: Int64?) -> SettingError {
        var expected = limits
        if let number, countsSomething {
            let range = range
            if number > range.upperBound, !limits.contains("... \(range.upperBound)") {
                expected += ", at most \(range.upperBound)"
            }
            let nearest = min(max(number, range.lowerBound), range.upperBound)
            // Most limits are off at -1, which is no substitute for -2.
            if nearest >= 0 && String(nearest) != text { expected += "; write \(nearest)" }
        }
        return .invalid(name: name, value: shown(text), expected: expected)
    }

    /// Whole numbers that both type and bounds allow.
    private var range: ClosedRange<Int64> {
        let ofType: ClosedRange<Int64> =
            switch type {
            case .int: Int64(Int32.min)...Int64(Int32.max)
            case .short: Int64(Int16.min)...Int64(Int16.max)
            default: Int64.min...Int64.max
            }
        if case .integers(let allowed, _) = bounds { return allowed.clamped(to: ofType) }
        return ofType
    }

    /// A value as people read it: `7 days`, `no limit`; nil where it is best shown as it is.
    public func readable(_ text: String) -> String? {
        if type == .double { return Double(text) == .greatestFiniteMagnitude ? "no limit" : nil }
        guard let number = Int64(text) else { return nil }
        if number == Int64.max || (type == .int && number == Int64(Int32.max)) { return "no limit" }
        return unit.readable(number)
    }
}
