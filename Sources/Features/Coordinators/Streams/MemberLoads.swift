internal import Base
internal import KafkaProtocol

/// The members of a streams group by process and site, with the number of tasks that each has been given. A
/// site is the set of processes with the same rack and the same values of the rack-aware client tags.
/// Members, processes and sites are numbered from 0.
struct MemberLoads {
    private struct Process {
        let site: Int
        var memberCount: Int64 = 0
        var taskCount: Int64 = 0
        var members = LoadQueue()

        /// Tasks per member, as a fixed-point number.
        var load: Int64 { (taskCount << 20) / memberCount }
    }

    private(set) var taskCounts: [Int64] = []
    private(set) var processOfMember: [Int] = []
    private var processes: [Process] = []
    /// The rack and tag values of each site, as numbers.
    private var labels: [[Int]] = []
    private var processesOfSite: [LoadQueue] = []
    private var allProcesses = LoadQueue()

    init(_ members: [StreamsGroupMemberMetadataValue], rackTags: [String]) {
        var processNumbers: [ExactName: Int] = [:]
        var labelNumbers: [ExactName: Int] = [:]
        var siteNumbers: [[Int]: Int] = [:]
        for (member, metadata) in members.enumerated() {
            let process = processNumbers.number(ExactName(metadata.processID))
            if process == processes.count {
                let tags = rackTags.prefix(StreamsLimits.clientTagCount).map { key in
                    metadata.clientTags.first { $0.key == key }?.value
                }
                let own = ([metadata.rackID] + tags).map { labelNumbers.number(ExactName($0 ?? "")) }
                let site = siteNumbers.number(own)
                if site == labels.count {
                    labels.append(own)
                    processesOfSite.append(LoadQueue())
                }
                processes.append(Process(site: site))
                processesOfSite[site].add(process)
                allProcesses.add(process)
            }
            processes[process].memberCount += 1
            processes[process].members.add(member)
            processOfMember.append(process)
            taskCounts.append(0)
        }
    }

    var processCount: Int { processes.count }
    var siteCount: Int { labels.count }

    func site(of member: Int) -> Int { processes[processOfMember[member]].site }

    func processLoad(of member: Int) -> Int64 { processes[processOfMember[member]].load }

    /// How many labels a site shares with the given members. A shared rack outweighs all shared tags.
    func overlap(of site: Int, with members: [Int]) -> Int {
        var sum = 0
        for member in members {
            let other = self.site(of: member)
            for place in labels[site].indices where labels[site][place] == labels[other][place] {
                sum += place == 0 ? labels[site].count * members.count : 1
            }
        }
        return sum
    }

    mutating func addTask(to member: Int) {
        taskCounts[member] += 1
        processes[processOfMember[member]].taskCount += 1
    }

    mutating func idlestMember(ofProcess process: Int) -> Int? {
        processes[process].members.least { [taskCounts] in taskCounts[$0] }
    }

    /// The idlest member of the site's idlest process, apart from the `excluded` processes.
    mutating func idlestMember(ofSite site: Int, excluded: [Int]) -> Int? {
        let process = processesOfSite[site].least(excluded: excluded) { [processes] in processes[$0].load }
        return process.flatMap { idlestMember(ofProcess: $0) }
    }

    /// The idlest member of the idlest process that has a member below the quota, which must never grow.
    mutating func idlestMember(below quota: Int64) -> Int? {
        while let process = allProcesses.least(load: { [processes] in processes[$0].load }) {
            if let member = idlestMember(ofProcess: process), taskCounts[member] < quota { return member }
            allProcesses.removeLeast()
        }
        return nil
    }
}

/// Finds the least loaded of some numbers. Loads only grow, so an entry is corrected when it comes first.
private struct LoadQueue {
    private var heap = DeadlineQueue<Int>()
    /// The last result and its load at that time. It is kept outside the heap.
    private var front: Int?
    private var frontLoad: Int64 = 0

    mutating func add(_ number: Int) { heap.add(number, at: 0) }

    mutating func removeLeast() { front = nil }

    mutating func least(excluded: [Int] = [], load: (Int) -> Int64) -> Int? {
        if let last = front.take() {
            let current = load(last)
            // Equally loaded numbers take turns.
            let isLeast = current == frontLoad ? current <= heap.first ?? .max : current < heap.first ?? .max
            if isLeast, !excluded.contains(last) {
                (front, frontLoad) = (last, current)
                return last
            }
            heap.add(last, at: current)
        }
        var skipped: [Int] = []
        while front == nil, let next = heap.takeDue(.max) {
            if excluded.contains(next.element) {
                skipped.append(next.element)
            } else if load(next.element) == next.deadline {
                (front, frontLoad) = (next.element, next.deadline)
            } else {
                heap.add(next.element, at: load(next.element))
            }
        }
        for number in skipped { heap.add(number, at: load(number)) }
        return front
    }
}

extension Dictionary where Value == Int {
    /// Numbers the keys in the order in which they first occur.
    fileprivate mutating func number(_ key: Key) -> Int {
        let number = self[key] ?? count
        self[key] = number
        return number
    }
}
