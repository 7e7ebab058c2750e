internal import Base

/// How much a node uses of one of its limits.
package struct LimitUse: Sendable {
    let count: Int
    let limit: Int
    /// What is counted, in the plural.
    let unit: String
    let setting: String

    package init(_ count: Int, of limit: Int, _ unit: String, setting: String) {
        self.count = count
        self.limit = limit
        self.unit = unit
        self.setting = setting
    }

    /// One line for each limit that is nine tenths used. Of several uses of a limit, the highest counts.
    package static func warnings(_ uses: [LimitUse]) -> [String] {
        let near = uses.filter { $0.limit > 0 && $0.count >= $0.limit - $0.limit / 10 }
        var highest: [LimitUse] = []
        for use in near.sorted(by: { ($0.unit, $1.count) < ($1.unit, $0.count) })
        where use.unit != highest.last?.unit { highest.append(use) }
        return highest.map { "it has \($0.count) of \($0.limit) \($0.unit) (\($0.setting))" }
    }
}
