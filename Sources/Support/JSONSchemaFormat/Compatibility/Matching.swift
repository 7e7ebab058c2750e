internal import SchemaFormat

/// Gives seekers partners of their own, by a breadth-first search for augmenting paths. Pairs are tried only
/// when needed, so two lists in the same order take linear time.
struct Matching {
    private let budget: Budget
    private let fits: (_ seeker: Int, _ partner: Int) throws(SchemaError) -> Bool
    /// The seeker of each partner.
    private var owners: [Int?]
    /// The partner behind the one that was taken last.
    private var likelyPartner = 0

    init(partnerCount: Int, budget: Budget, fits: @escaping (Int, Int) throws(SchemaError) -> Bool) {
        self.budget = budget
        self.fits = fits
        owners = Array(repeating: nil, count: partnerCount)
    }

    var freePartners: [Int] { owners.indices.filter { owners[$0] == nil } }

    /// Returns false if the seeker gets no partner, even if earlier seekers change theirs.
    mutating func add(_ seeker: Int) throws(SchemaError) -> Bool {
        typealias Claim = (seeker: Int, givesUp: Int?)
        var claims: [Int: Claim] = [:]
        var queue: ArraySlice<Claim> = [(seeker, nil)]
        while let claim = queue.popFirst() {
            for distance in owners.indices {
                let partner = (likelyPartner + distance) % owners.count
                try budget.spend(1)
                guard claims[partner] == nil, try fits(claim.seeker, partner) else { continue }
                claims[partner] = claim
                if let owner = owners[partner] {
                    queue.append((owner, partner))
                    continue
                }
                for freed in sequence(first: partner, next: { claims[$0]?.givesUp }) {
                    owners[freed] = claims[freed]?.seeker
                }
                likelyPartner = partner + 1
                return true
            }
        }
        return false
    }
}
