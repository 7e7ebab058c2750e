internal import NodeLinks

/// Chooses among the addresses at which a voter may be: those of the metadata and that of the settings.
/// Either can be outdated, so they are tried in turn, and one is kept for as long as connections succeed.
struct AddressChoice {
    /// The addresses that have failed since the last time that all had; at most as many as there are.
    private var failed: [NodeAddress] = []

    /// - Parameter candidates: the most likely first.
    func address(among candidates: [NodeAddress]) -> NodeAddress? {
        candidates.first { !failed.contains($0) } ?? candidates.first
    }

    /// No connection could be opened to `address`, or it has reached another node.
    mutating func noteFailure(at address: NodeAddress, among candidates: [NodeAddress]) {
        // Several requests fail with one attempt. Only the first of them moves on.
        guard address == self.address(among: candidates) else { return }
        failed = candidates.filter { failed.contains($0) || $0 == address }
        if failed.count == candidates.count { failed = [] }
    }
}
