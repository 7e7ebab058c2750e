internal import Base

/// A compiled regular expression for topic names (KIP-848). It must match the whole name, and takes time
/// linear in the name's length.
///
/// The expression is compiled to an NFA (Thompson, 1968). The sets of NFA states that occur are cached as DFA
/// states, so most bytes of a name cost one table lookup.
public struct TopicPattern {
    private enum Instruction {
        case byte(ByteSet, next: Int)
        case split(Int, Int)
        case begin(next: Int)
        case end(next: Int)
        case match
    }

    /// A cached DFA state: the set of NFA instructions that are active at the same time.
    private struct Stage {
        /// The indexes of the active instructions, ascending.
        let instructions: [Int]
        /// Whether this is an accepting state: a name that ends here matches.
        let isEnd: Bool
        /// The next state for each byte value; -1 if not computed yet.
        var next: [Int32]
    }

    private var program: [Instruction] = []
    private var stages: [Stage] = []
    private var known: [[Int]: Int32] = [:]
    private var first: Int32 = 0
    /// The number of syntax tree nodes compiled so far. A repeated node counts once for each repetition.
    /// Compilation fails if the number exceeds `emissionLimit`.
    private var emitted = 0
    /// The work done by matching so far, in bytes and instructions examined.
    private(set) var cost = 0

    /// The maximum number of instructions in a compiled expression: enough for a choice among some hundred
    /// names. This also limits the size of each cached DFA state.
    private static let programLimit = 10_000
    private static let emissionLimit = 40_000
    /// The maximum number of cached DFA states. The cache is cleared when it is full.
    private static let stageLimit = 400
    /// The maximum number of steps for matching a list of names. This many steps take about 0.1 seconds. A
    /// typical name takes a few dozen steps.
    static let costLimit = 20_000_000

    public init(_ pattern: String) throws(PatternError) {
        let node = try PatternParser.parse(pattern)
        try emit(node)
        try add(.match)
        restart()
    }

    // MARK: The program

    private mutating func add(_ instruction: Instruction) throws(PatternError) {
        if program.count >= Self.programLimit { throw .tooLarge }
        program.append(instruction)
    }

    /// Compiles `node`: appends instructions that match it and then continue at the following instruction.
    private mutating func emit(_ node: PatternNode) throws(PatternError) {
        // Limit the number of nodes, not only the number of instructions. An empty node produces no
        // instruction, so compiling nested repetitions of it could otherwise take almost forever.
        emitted += 1
        if emitted > Self.emissionLimit { throw .tooLarge }
        switch node {
        case .byte(let set): try add(.byte(set, next: program.count + 1))
        case .begin: try add(.begin(next: program.count + 1))
        case .end: try add(.end(next: program.count + 1))
        case .sequence(let nodes): for one in nodes { try emit(one) }
        case .choice(let branches): try emitChoice(branches)
        case .repetition(let node, let least, let most):
            for _ in 0..<least { try emit(node) }
            if let most {
                try emitOptional(node, most - least)
            } else {
                let split = program.count
                try add(.match)
                try emit(node)
                try add(.split(split, split))
                program[split] = .split(split + 1, program.count)
            }
        }
    }

    private mutating func emitChoice(_ branches: [PatternNode]) throws(PatternError) {
        var ends: [Int] = []
        for (number, branch) in branches.enumerated() {
            let split = program.count
            let isLast = number == branches.count - 1
            if !isLast { try add(.match) }
            try emit(branch)
            if isLast { break }
            ends.append(program.count)
            try add(.match)
            program[split] = .split(split + 1, program.count)
        }
        for end in ends { program[end] = .split(program.count, program.count) }
    }

    /// Compiles up to `count` optional repetitions of `node`. Before each one, matching can skip to the end.
    private mutating func emitOptional(_ node: PatternNode, _ count: Int) throws(PatternError) {
        var splits: [Int] = []
        for _ in 0..<count {
            splits.append(program.count)
            try add(.match)
            try emit(node)
        }
        for split in splits { program[split] = .split(split + 1, program.count) }
    }

    // MARK: Matching

    /// Whether the whole name matches.
    public mutating func matches(_ name: String) -> Bool { matches(name, costLimit: .max) }

    /// The names that match. Throws if that takes too many steps.
    public mutating func matches(among names: some Sequence<String>) throws(PatternError) -> NameSet {
        try matches(among: names, costLimit: Self.costLimit)
    }

    mutating func matches(among names: some Sequence<String>, costLimit: Int) throws(PatternError) -> NameSet
    {
        var result: NameSet = []
        for name in names {
            if matches(name, costLimit: costLimit) { result.insert(name) }
            if cost > costLimit { throw .tooCostly }
        }
        return result
    }

    /// Gives up at the limit, which a single transactional ID is long enough to exceed.
    private mutating func matches(_ name: String, costLimit: Int) -> Bool {
        var stage = first
        for byte in name.utf8 {
            let next = stages[Int(stage)].next[Int(byte)]
            stage = next >= 0 ? next : step(stage, byte)
            cost += 1
            if stages[Int(stage)].instructions.isEmpty || cost > costLimit { return false }
        }
        return stages[Int(stage)].isEnd
    }

    private mutating func restart() {
        stages = []
        known = [:]
        first = stage(closure([0], atBegin: true, atEnd: false))
    }

    private mutating func step(_ stage: Int32, _ byte: UInt8) -> Int32 {
        var reached: [Int] = []
        for place in stages[Int(stage)].instructions {
            if case .byte(let set, let next) = program[place], set.contains(byte) { reached.append(next) }
        }
        cost += stages[Int(stage)].instructions.count
        let instructions = closure(reached, atBegin: false, atEnd: false)
        if stages.count >= Self.stageLimit && known[instructions] == nil {
            restart()
            return self.stage(instructions)
        }
        let next = self.stage(instructions)
        stages[Int(stage)].next[Int(byte)] = next
        return next
    }

    private mutating func stage(_ instructions: [Int]) -> Int32 {
        if let number = known[instructions] { return number }
        let number = Int32(stages.count)
        let end = closure(instructions, atBegin: false, atEnd: true)
        let isEnd = end.contains { if case .match = program[$0] { true } else { false } }
        known[instructions] = number
        stages.append(Stage(instructions: instructions, isEnd: isEnd, next: Array(repeating: -1, count: 256)))
        return number
    }

    /// Returns the instructions that can be reached from the instructions at `places` without consuming a
    /// byte (the NFA's epsilon closure). Instructions for `$` stay in the result, to be checked when the name
    /// ends.
    private mutating func closure(_ places: [Int], atBegin: Bool, atEnd: Bool) -> [Int] {
        var seen = Set<Int>()
        var open = places
        while let place = open.popLast() {
            guard seen.insert(place).inserted else { continue }
            cost += 1
            switch program[place] {
            case .split(let one, let other): open += [one, other]
            case .begin(let next) where atBegin: open.append(next)
            case .end(let next) where atEnd: open.append(next)
            default: break
            }
        }
        return seen.filter { place in
            switch program[place] {
            case .byte, .end, .match: true
            case .split, .begin: false
            }
        }.sorted()
    }
}
