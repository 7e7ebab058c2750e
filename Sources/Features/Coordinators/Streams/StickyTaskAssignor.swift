internal import Base
internal import KafkaProtocol

/// Computes the target assignment of a streams group.
///
/// The members' numbers of active tasks differ by one at most. Within that rule, a task stays where its state
/// is. The copies of a task are always in different processes. They are in different racks if possible, even
/// if that loads the members unevenly.
struct StickyTaskAssignor {
    private struct Entry {
        let task: StreamsTask
        let isStateful: Bool
        var formerActive: Int?
        /// The members that had the task in any role, the active one first.
        var formerHolders: [Int] = []
        /// The members that get the task, the active one first.
        var holders: [Int] = []
    }

    /// A standby is placed at the best of so many sites, which bounds the work if each process is a site.
    private static let comparedSiteCount = 16

    private var entries: [Entry] = []
    private var loads: MemberLoads

    /// - Returns: the tasks of each member, in the order of `members` and `previous`.
    static func assign(
        _ plan: TopologyPlan, to members: [StreamsGroupMemberMetadataValue], previous: [TaskSet],
        _ settings: StreamsGroupSettings
    ) -> [TaskSet] {
        var result = [TaskSet](repeating: [], count: members.count)
        guard plan.obstacle == nil, !members.isEmpty else { return result }
        var assignor = Self(plan, previous, MemberLoads(members, rackTags: settings.rackTags))
        assignor.assignActiveTasks()
        assignor.assignStandbys(count: min(settings.standbyCount, assignor.loads.processCount - 1))
        for entry in assignor.entries {
            for (rank, member) in entry.holders.enumerated() {
                result[member].insert(TaskCopy(task: entry.task, role: rank == 0 ? .active : .standby))
            }
        }
        return result
    }

    private init(_ plan: TopologyPlan, _ previous: [TaskSet], _ loads: MemberLoads) {
        self.loads = loads
        var starts: NameDictionary<Int> = [:]
        for part in plan.topology.parts {
            starts[part.subtopologyID] = entries.count
            for partition in 0..<(plan.taskCounts[part.subtopologyID] ?? 0) {
                entries.append(
                    Entry(
                        task: StreamsTask(part.subtopologyID, partition),
                        isStateful: !part.stateChangelogTopics.isEmpty))
            }
        }
        for (member, tasks) in previous.enumerated() {
            for one in tasks where plan.contains(one.task) {
                let place = starts[one.task.subtopology.text, default: 0] + Int(one.task.partition)
                if one.role == .active {
                    entries[place].formerActive = member
                    entries[place].formerHolders.insert(member, at: 0)
                } else {
                    entries[place].formerHolders.append(member)
                }
            }
        }
    }

    private mutating func give(_ place: Int, to member: Int) {
        entries[place].holders.append(member)
        loads.addTask(to: member)
    }

    /// The members that had a task, and then the idlest members of their processes, which have its state too.
    private mutating func membersWithState(_ place: Int) -> [Int] {
        let former = entries[place].formerHolders
        return former + former.compactMap { loads.idlestMember(ofProcess: loads.processOfMember[$0]) }
    }

    private mutating func assignActiveTasks() {
        let share = Int64(entries.count / loads.taskCounts.count)
        var spareCount = entries.count % loads.taskCounts.count
        var quota: Int64 { spareCount > 0 ? share + 1 : share }
        func offer(_ place: Int, to member: Int?) {
            guard let member, entries[place].holders.isEmpty, loads.taskCounts[member] < quota else { return }
            if loads.taskCounts[member] == share { spareCount -= 1 }
            give(place, to: member)
        }
        // In this order, a member that has too many tasks keeps some of each subtopology.
        let byPartition = entries.indices.sorted {
            (entries[$0].task.partition, $0) < (entries[$1].task.partition, $1)
        }
        for place in byPartition { offer(place, to: entries[place].formerActive) }
        for place in byPartition where entries[place].holders.isEmpty {
            for member in membersWithState(place) { offer(place, to: member) }
        }
        for place in entries.indices where entries[place].holders.isEmpty {
            offer(place, to: loads.idlestMember(below: quota))
        }
    }

    private mutating func assignStandbys(count: Int) {
        guard count > 0 else { return }
        let stateful = entries.indices.filter { entries[$0].isStateful }
        let quota = Int64((entries.count + stateful.count * count - 1) / loads.taskCounts.count + 1)
        // The last tasks lose standbys to the quota, and a new process can take only one copy of each. So
        // tasks that have just moved come first, and each keeps one standby before any keeps two.
        func hasMoved(_ place: Int) -> Bool { entries[place].holders.first != entries[place].formerActive }
        let order = stateful.filter(hasMoved) + stateful.filter { !hasMoved($0) }
        for rank in 1...count {
            for place in order where !entries[place].formerHolders.isEmpty {
                guard entries[place].holders.count == rank, let best = bestStandby(place),
                    let member = memberWithState(place, asDistantAs: best, below: quota)
                else { continue }
                give(place, to: member)
            }
        }
        for place in stateful {
            while entries[place].holders.count <= count, let best = bestStandby(place) {
                // Racks of unequal size force members above the quota. A move must then gain more than one.
                let limit = loads.taskCounts[best] + 2
                give(place, to: memberWithState(place, asDistantAs: best, below: limit) ?? best)
            }
        }
    }

    /// The idlest of the members that share the least with the task's other holders.
    private mutating func bestStandby(_ place: Int) -> Int? {
        let holders = entries[place].holders
        let taken = holders.map { loads.processOfMember[$0] }
        var best: (member: Int?, overlap: Int, load: Int64) = (nil, .max, .max)
        for step in 0..<min(loads.siteCount, Self.comparedSiteCount + holders.count) {
            let site = (place * Self.comparedSiteCount + step) % loads.siteCount
            let overlap = loads.overlap(of: site, with: holders)
            guard overlap <= best.overlap, let member = loads.idlestMember(ofSite: site, excluded: taken)
            else { continue }
            let load = loads.processLoad(of: member)
            if (overlap, load) < (best.overlap, best.load) { best = (member, overlap, load) }
        }
        return best.member
    }

    private mutating func memberWithState(_ place: Int, asDistantAs best: Int, below quota: Int64) -> Int? {
        let holders = entries[place].holders
        let overlap = loads.overlap(of: loads.site(of: best), with: holders)
        return membersWithState(place).first { member in
            loads.taskCounts[member] < quota
                && !holders.contains { loads.processOfMember[$0] == loads.processOfMember[member] }
                && loads.overlap(of: loads.site(of: member), with: holders) <= overlap
        }
    }
}
