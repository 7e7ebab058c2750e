/// What a group's regular expressions match, and which of these topics its members may not describe. Records
/// do not name a member's user, so a new coordinator learns this again from each member's next heartbeat.
struct PatternMatches {
    /// All topics that each expression matches, regardless of permissions.
    var topics: NameDictionary<NameSet> = [:]
    /// The members whose permissions were checked since the last change of matches or ACLs.
    var checkedMembers: NameSet = []
    /// By member, the recorded topics of its expression that it may not describe. No set is empty.
    private(set) var hidden: NameDictionary<NameSet> = [:]

    mutating func setHidden(_ names: NameSet, from member: String) {
        hidden[member] = names.isEmpty ? nil : names
    }

    mutating func forget(_ member: String) {
        checkedMembers.remove(member)
        hidden[member] = nil
    }

    /// Removes and returns the topics that are hidden from all of these members.
    mutating func removeHidden(fromAll members: [String]) -> NameSet {
        var common = members.first.flatMap { hidden[$0] } ?? []
        for member in members { common = common.intersection(hidden[member] ?? []) }
        if common.isEmpty { return [] }
        for member in members { setHidden(hidden[member]?.subtracting(common) ?? [], from: member) }
        return common
    }
}
