/// How many mappings the process may have: the indexes of every partition with records are two.
public enum MappingLimit {
    /// `vm.max_map_count`; nil where the kernel does not say.
    public static func current() -> Int? {
        KernelText.content(of: "/proc/sys/vm/max_map_count").split(separator: "\n").first.flatMap { Int($0) }
    }
}
