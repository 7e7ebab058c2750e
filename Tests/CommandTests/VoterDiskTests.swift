import Foundation
import Testing

@Suite("voters with a new disk")
struct VoterDiskTests {
    @Test("a voter that has lost its disk votes again with the new one")
    func replacement() throws {
        let cluster = try ClusterProcesses(voters: [1, 2, 3])
        func nodes(_ found: Finished) -> [NSDictionary] {
            (try? found.objects().first?["nodes"] as? [NSDictionary]) ?? []
        }
        try cluster.wait("three voters fetch", at: 1, "cluster", "quorum", "--json") { found in
            nodes(found).count { $0["logEndOffset"] as? Int ?? 0 > 0 } == 3
        }
        func disks(_ found: Finished) -> [String] { nodes(found).compactMap { $0["directoryID"] as? String } }
        try cluster.wait("their disks are known", at: 1, "cluster", "quorum", "--json") {
            disks($0).count == 3
        }
        let before = disks(try cluster.dmq("cluster", "quorum", "--json", at: 1))
        cluster.stop(3)
        try cluster.startWithNewDisk(3)
        try cluster.wait("the new disk votes", at: 1, "cluster", "quorum", "--json") { found in
            disks(found).count == 3 && disks(found) != before
                && !nodes(found).contains { $0["role"] as? String == "observer" }
        }
    }
}
