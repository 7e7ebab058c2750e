import Base
import Settings

/// A settings file with all settings of a broker, their meanings and their defaults, for the packages and for
/// `dmq server --print-config`. Only the given settings are in effect; all others are comments.
enum SettingsTemplate {
    private static let width = 90

    /// - Parameter given: settings that are in effect.
    static func text(_ given: [(key: String, value: String)]) -> String {
        let values = Dictionary(given.map { ($0.key, $0.value) }, uniquingKeysWith: { _, last in last })
        var lines = [
            "# Settings of a dmq broker, read by: dmq server --config FILE", "#",
            "# Commented settings show their defaults. Remove the # to change one, then check the file and",
            "# restart the broker:", "#", "#     dmq server --check --config FILE", "#",
            "# Numbers may have units: 7d, 15m, 1GiB, 64KiB.",
        ]
        for family in BrokerSettings.families {
            lines += ["", "", "# ===== \(family.title) =====", ""]
            if !family.introduction.isEmpty { lines += comment(family.introduction) + [""] }
            for setting in family.settings {
                lines += comment(explanation(of: setting))
                if let value = values[setting.name] {
                    lines += ["\(setting.name)=\(value)", ""]
                } else {
                    lines += ["#\(setting.name)=\(setting.defaultText ?? "")", ""]
                }
            }
        }
        return lines.joined(separator: "\n")
    }

    /// The meaning, the values that are possible, and the default as people read it.
    private static func explanation(of setting: SettingDescriptor) -> String {
        var text = setting.meaning.replacing("`", with: "")
        text = text.prefix(1).uppercased() + text.dropFirst() + "."
        var facts: [String] = []
        if setting.unit != .none { facts.append(setting.unit.rawValue) }
        if let bounds = setting.bounds.text { facts.append(bounds) }
        if let readable = setting.defaultText.flatMap(setting.readable) {
            facts.append("default: \(readable)")
        }
        if !facts.isEmpty { text += " (\(facts.joined(separator: "; ")))" }
        return text
    }

    private static func comment(_ text: String) -> [String] {
        var lines: [String] = []
        var line = "#"
        for word in text.split(whereSeparator: { $0 == " " || $0 == "\n" }) {
            if line.count + 1 + word.count > width {
                lines.append(line)
                line = "#"
            }
            line += " \(word)"
        }
        return lines + [line]
    }
}
