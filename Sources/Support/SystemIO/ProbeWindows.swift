internal import Base
internal import Glibc

/// The mappings through which mincore sees one file. They are kept between probes, because mmap and munmap
/// lock the address space against all other threads. They allow no access, so they hold no pages.
struct ProbeWindows: Sendable {
    /// The address of each mapped window, by its position in the file. A probe holds the lock, so that no
    /// other thread unmaps its window.
    private let addresses = Locked<[Int: UInt]>([:])

    static let windowByteCount = 16 << 20
    /// The most windows of the process: a 64th of the mappings that Linux allows by default, and of a limited
    /// address space.
    static let limit: Int = {
        var space = rlimit()
        _ = getrlimit(__rlimit_resource_t(RLIMIT_AS.rawValue), &space)
        return max(1, min(1024, Int(clamping: space.rlim_cur) / 64 / windowByteCount))
    }()

    private struct Window: Sendable {
        let file: ProbeWindows
        let position: Int
    }

    /// The windows of all files, oldest first.
    private static let all = Locked(Backlog<Window>())

    /// Whether all pages of `range` are resident; nil if the kernel does not tell.
    func isResident(_ range: Range<Int64>, of descriptor: Int32) -> Bool? {
        var start = Int(range.lowerBound) & ~(PageResidency.pageByteCount - 1)
        while start < Int(range.upperBound) {
            let position = start - start % Self.windowByteCount
            let end = min(Int(range.upperBound), position + Self.windowByteCount)
            let answer = isResident(start..<end, inWindowAt: position, of: descriptor)
            guard answer == true else { return answer }
            start = end
        }
        return true
    }

    private func isResident(_ range: Range<Int>, inWindowAt position: Int, of descriptor: Int32) -> Bool? {
        var isNew = false
        let answer = addresses.withLock { addresses -> Bool? in
            if addresses[position] == nil {
                let mapped = try? SystemCall.map("") {
                    mmap(nil, Self.windowByteCount, PROT_NONE, MAP_SHARED, descriptor, position)
                }
                addresses[position] = mapped.map { UInt(bitPattern: $0) }
                isNew = mapped != nil
            }
            guard let base = UnsafeMutableRawPointer(bitPattern: addresses[position] ?? 0) else { return nil }
            return PageResidency.isResident(base + (range.lowerBound - position), byteCount: range.count)
        }
        if isNew { Self.add(Window(file: self, position: position)) }
        return answer
    }

    private static func add(_ window: Window) {
        let oldest = all.withLock { all -> Window? in
            all.append(window)
            return all.count > limit ? all.removeFirst() : nil
        }
        guard let oldest else { return }
        // Unmap under the lock, so that the file is still open. Dropping the last reference to a deleted file
        // would wait for its disk.
        oldest.file.addresses.withLock {
            if let address = $0.removeValue(forKey: oldest.position) { unmap(address) }
        }
    }

    /// Call it before the file is closed: a mapping keeps the blocks of a deleted file.
    func unmapAll() {
        addresses.withLock { for address in exchange(&$0, with: [:]).values { Self.unmap(address) } }
    }

    private static func unmap(_ address: UInt) {
        _ = SystemCall.once { munmap(UnsafeMutableRawPointer(bitPattern: address), windowByteCount) }
    }
}
