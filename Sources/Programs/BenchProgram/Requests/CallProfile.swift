/// What a program did in user space, as valgrind's callgrind counted it.
struct CallProfile {
    var instructions = 0
    /// Calls of `malloc` and its siblings.
    var allocations = 0
    /// Calls that count references.
    var references = 0
    /// Checks that no other access to a variable is under way.
    var accessChecks = 0

    private static let allocators: Set<Substring> = [
        "malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc",
    ]
    private static let counters: Set<Substring> = [
        "swift_retain", "swift_retain_n", "swift_release", "swift_release_n", "swift_unownedRetain",
        "swift_unownedRelease", "swift_unownedRetainStrong",
    ]

    /// Adds up the lines of a profile:
    ///
    ///     totals: 108370429
    ///     cfn=(3434) swift_retain      a function that is called; later only its number: cfn=(3434)
    ///     calls=12 0                   so many times
    init(parsing text: String) {
        var names: [Substring: Substring] = [:]
        var called: Substring = ""
        for line in text.split(separator: "\n") {
            if line.hasPrefix("fn=(") || line.hasPrefix("cfn=(") {
                guard let end = line.firstIndex(of: ")") else { continue }
                let number = line[...end].drop { $0 != "(" }
                // Recursive calls are counted apart, as swift_release'2.
                let name = line[end...].dropFirst(2).prefix { $0 != "'" }
                if !name.isEmpty { names[number] = name }
                if line.hasPrefix("c") { called = names[number] ?? "" }
            } else if line.hasPrefix("calls=") {
                let count = Int(line.dropFirst("calls=".count).prefix { $0 != " " }) ?? 0
                if Self.allocators.contains(called) { allocations += count }
                if Self.counters.contains(called) { references += count }
                if called == "swift_beginAccess" { accessChecks += count }
            } else if line.hasPrefix("totals: ") {
                instructions = Int(line.dropFirst("totals: ".count)) ?? 0
            }
        }
    }
}
