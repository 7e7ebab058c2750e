internal import CommandSupport
import SystemIO

/// The files with which `dmq chaos` tells nodes about faults of networks and disks.
extension LocalCluster {
    /// Cuts a node off from others in both directions, or ends that; see `dmq.isolation.file`.
    func isolate(_ id: Int, from others: [Int], _ isApart: Bool) throws {
        try changeIsolation(of: id, others.map { "\($0)" }, adds: isApart)
        for other in others { try changeIsolation(of: other, ["\(id)"], adds: isApart) }
    }

    /// Drops the requests of each of `senders` to each of `receivers`, or ends that.
    func cut(_ senders: [Int], to receivers: [Int], _ isCut: Bool) throws {
        for id in senders { try changeIsolation(of: id, receivers.map { ">\($0)" }, adds: isCut) }
    }

    /// Keeps the other words, so that several commands can run at once.
    private func changeIsolation(of id: Int, _ words: [String], adds: Bool) throws {
        let path = isolationPath(id)
        let text = String(decoding: (try? SmallFile.read(path)) ?? [], as: UTF8.self)
        let kept = text.split(whereSeparator: \.isWhitespace).map { String($0) }
            .filter { !words.contains($0) }
        try SmallFile.write(path, Array((adds ? kept + words : kept).joined(separator: " ").utf8))
    }

    /// Begins a fault of a node's disk, or ends it with nil; see `dmq.disk.fault.file`.
    func disturbDisk(of id: Int, _ disturbance: DiskDisturbance?) throws {
        try SmallFile.write(diskFaultPath(id), Array((disturbance?.description ?? "").utf8))
    }
}
