internal import Base

/// Findings about the object store of tiered storage.
extension Finding {
    /// One finding for all brokers whose requests to the store fail; nil if there are none. It names no node
    /// as being at fault, because the store explains no other problem of a broker.
    /// - Parameter failures: the latest error of each such broker.
    public static func ofStore(failures: [Int32: String]) -> Finding? {
        let brokers = failures.keys.sorted()
        guard let first = brokers.first, let error = failures[first] else { return nil }
        var finding = Finding(
            .atRisk, .disk, "the object store fails for \(brokerList(brokers)): \(error)",
            remedy: "repair the store or the access to it; uploads then continue by themselves")
        finding.details = [
            "segments stay on the local disks until these are full, and remote records may be unreadable"
        ]
        return finding
    }
}
