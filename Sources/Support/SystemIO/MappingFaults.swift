internal import CShims

/// The mapped files of this process whose pages the kernel could not provide (SIGBUS). Such a mapping shows
/// zeros from then on and loses its stores, so its user must look here before it acts on what it has read.
public enum MappingFaults {
    /// The number of faults so far. Reading it costs one load from memory.
    public static var count: Int { dmq_failed_mapping_count() }

    /// The faults with these numbers, which count from 0 and must be below `count`.
    public static func errors(_ numbers: Range<Int>) -> [IOError] {
        numbers.map { IOError(.map, String(cString: dmq_failed_mapping_path($0)), .inputOutput) }
    }
}
