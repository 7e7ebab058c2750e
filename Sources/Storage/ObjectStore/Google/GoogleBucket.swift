internal import TextFormats

/// The settings of a bucket of Google Cloud Storage that matter to dmq.
public struct GoogleBucket: Sendable {
    /// Whether deleted objects stay as versions that no lifecycle rule removes.
    public let keepsVersions: Bool
    /// 0 without soft deletion.
    public let softDeletionSeconds: Int64
    let isHierarchical: Bool
    /// Whether a lifecycle rule can delete current objects.
    let deletesObjects: Bool
    /// The classes with a minimum duration that objects get by default or by a rule, with its days.
    let coldClasses: [(name: String, days: Int)]

    private static let minimumDays = [
        (name: "NEARLINE", days: 30), (name: "COLDLINE", days: 90), (name: "ARCHIVE", days: 365),
    ]

    /// Reads a bucket's resource; nil if it is none.
    /// - Parameter prefix: of the objects for which the rules must hold.
    public init?(_ resource: [UInt8], prefix: String) {
        guard let root = OrderedJSON(parsing: resource), root["kind"]?.text == "storage#bucket" else {
            return nil
        }
        let rules = root["lifecycle"]?["rule"]?.array ?? []
        keepsVersions =
            root["versioning"]?["enabled"]?.boolean == true
            && !rules.contains { Self.expiresVersions($0, below: prefix) }
        let seconds = root["softDeletePolicy"]?["retentionDurationSeconds"]
        softDeletionSeconds = max(seconds?.integer ?? seconds?.text.flatMap { Int64($0) } ?? 0, 0)
        isHierarchical = root["hierarchicalNamespace"]?["enabled"]?.boolean == true
        let actions = rules.filter { Self.reachesCurrentObjects($0, below: prefix) }.map { $0["action"] }
        deletesObjects = actions.contains { $0?["type"]?.text == "Delete" }
        let classes: [String?] = [root["storageClass"]?.text] + actions.map { $0?["storageClass"]?.text }
        coldClasses = Self.minimumDays.filter { classes.contains($0.name) }
    }

    /// Whether the rule can apply to the current version of some object. dmq sets no custom time.
    private static func reachesCurrentObjects(_ rule: OrderedJSON, below prefix: String) -> Bool {
        guard case .object(let conditions) = rule["condition"] else { return false }
        return conditions.allSatisfy { name, value in
            switch name {
            case "isLive": value.boolean != false
            case "numNewerVersions": value.integer == 0
            case "daysSinceNoncurrentTime", "noncurrentTimeBefore", "daysSinceCustomTime", "customTimeBefore":
                false
            case "matchesPrefix":
                (value.array ?? []).compactMap(\.text).contains { StoreCaution.overlaps($0, prefix) }
            default: true
            }
        }
    }

    /// Whether the rule removes all noncurrent versions in time. Most keys have one version, which a
    /// condition on the number of newer ones would keep.
    private static func expiresVersions(_ rule: OrderedJSON, below prefix: String) -> Bool {
        guard rule["action"]?["type"]?.text == "Delete", case .object(let conditions) = rule["condition"],
            conditions["isLive"]?.boolean == false || conditions["daysSinceNoncurrentTime"] != nil
        else { return false }
        return conditions.allSatisfy { name, value in
            switch name {
            case "age", "daysSinceNoncurrentTime": true
            case "isLive": value.boolean == false
            case "matchesPrefix": (value.array ?? []).compactMap(\.text).contains { prefix.hasPrefix($0) }
            default: false
            }
        }
    }
}
