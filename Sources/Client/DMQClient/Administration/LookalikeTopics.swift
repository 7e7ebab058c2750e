internal import Base

/// The names of one call that are no valid topic names, but that Swift's `String` takes for equal to another
/// name of the call, such as `KYC` spelled with the Kelvin sign next to `KYC`. A result by topic has one
/// entry for both, so the failure of one could hide the outcome of the other.
struct LookalikeTopics {
    private let names: NameSet

    init(among all: [String]) {
        // A Set compares as the dictionary of results does.
        let valid = Set(all.filter(ClientError.isPossibleName))
        names = NameSet(all.filter { !ClientError.isPossibleName($0) && valid.contains($0) })
    }

    func contains(_ name: String) -> Bool { names.contains(name) }

    /// For calls that change topics: fails the whole call before anything is sent.
    func refuse() throws(ClientError) {
        guard let name = names.sorted().first else { return }
        throw .configuration(
            setting: "topic", value: name,
            reason: "it is not ASCII, and only looks like the name of another topic in this call")
    }
}
