internal import Glibc

/// What the process holds of the machine at the moment.
public enum ProcessResources {
    /// Memory of the process that is resident, in bytes (/proc/self/statm).
    public static var residentByteCount: Int {
        let fields = KernelText.content(of: "/proc/self/statm").split(separator: " ")
        return fields.count > 1 ? (Int(fields[1]) ?? 0) * PageResidency.pageByteCount : 0
    }

    /// File descriptors that are open (/proc/self/fd).
    public static var openFileCount: Int {
        // Since Linux 6.2 the size of the directory is their number; listing 10,000 takes milliseconds.
        var status = stat()
        if stat("/proc/self/fd", &status) == 0, status.st_size > 0 { return Int(status.st_size) }
        guard let directory = opendir("/proc/self/fd") else { return 0 }
        defer { closedir(directory) }
        // Beside the descriptors there are "." and "..", and the one by which the directory is read.
        var count = -3
        while readdir(directory) != nil { count += 1 }
        return max(count, 0)
    }
}
