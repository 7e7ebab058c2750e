import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import LogStorage

@Suite("Reports of losses whose disks are replaced")
struct LossReportTests {
    private func losses(_ cluster: ScriptedCluster, on id: Int32) throws -> [SetAsideResponse.Folder] {
        try cluster.site.call(SetAsideRequest(), 0, of: id) { $0.body.folders.filter(\.isLoss) }
    }

    private func report(_ cluster: ScriptedCluster, count: Int = 1) throws -> [TopicPartition] {
        let partitions = try cluster.create("orders", count: count)
        for partition in partitions {
            try cluster.log(partition, on: 2).directory.recordLoss(
                .staleLeader, of: partition, topicID: cluster.simulation.metadata.topics["orders"]?.id)
        }
        try cluster.wait("the notes are made") {
            cluster.simulation.metadata.lossReports(of: 2).count == count
        }
        return partitions
    }

    private func discard(_ folder: SetAsideResponse.Folder, _ cluster: ScriptedCluster) throws {
        let request = SetAsideRequest(operation: SetAsideOperation.discard.rawValue, path: folder.path)
        _ = try cluster.site.call(request, 0, of: 2) { $0.body.errorCode == .none ? true : nil }
    }

    private func reportTwice(_ cluster: ScriptedCluster) throws -> [SetAsideResponse.Folder] {
        let partition = try report(cluster)[0]
        try cluster.log(partition, on: 2).directory.recordLoss(
            .staleLeader, of: partition, topicID: cluster.simulation.metadata.topics["orders"]?.id)
        cluster.simulation.run(milliseconds: 2500)
        return try losses(cluster, on: 2)
    }

    private func replaceDisk(_ cluster: ScriptedCluster) throws {
        try cluster.stop(2)
        let server = cluster.simulation.machine(2)
        server.replaceDisk(&cluster.simulation.random)
        server.wasEverDamaged = true
        try cluster.startAll()
    }

    @Test("a report is there from the first moment on each new disk, until it is discarded")
    func newDisks() throws {
        try ScriptedCluster.run { cluster in
            let partitions = try report(cluster, count: 3)
            for _ in 0..<2 {
                try replaceDisk(cluster)
                #expect(!SimulatedHealth(cluster).lines(about: partitions[0]).isEmpty)
                cluster.simulation.run(milliseconds: 2500)
                #expect(try losses(cluster, on: 2).map(\.reason) == partitions.map { _ in "earlier-loss" })
                #expect(cluster.simulation.metadata.lossReports(of: 2).count == 3)
            }
            for folder in try losses(cluster, on: 2) { try discard(folder, cluster) }
            try cluster.wait("the notes go") { cluster.simulation.metadata.lossReporters.isEmpty }
            try replaceDisk(cluster)
            #expect(try losses(cluster, on: 2).isEmpty)
        }
    }

    @Test("the second loss of a partition outlives a disk that fails right after the first is discarded")
    func twoLosses() throws {
        try ScriptedCluster.run { cluster in
            try discard(try reportTwice(cluster)[0], cluster)
            #expect(cluster.simulation.metadata.lossReports(of: 2).count == 1)
            try replaceDisk(cluster)
            try cluster.wait("the report is back") {
                try losses(cluster, on: 2).map(\.reason) == ["earlier-loss"]
            }
        }
    }

    @Test("a report is back after its folder was deleted under the broker", arguments: [1, 2])
    func deletedFolder(count: Int) throws {
        try ScriptedCluster.run { cluster in
            for folder in try reportTwice(cluster).prefix(count) {
                cluster.simulation.machine(2).disk.erase(folder.path)
            }
            let expected = Array(["stale-leader", "earlier-loss"].suffix(3 - count))
            try cluster.wait("the report is back") { try losses(cluster, on: 2).map(\.reason) == expected }
        }
    }

    @Test("a loss whose records have come back stays ended if its broker stops at once")
    func clearedLoss() throws {
        try ScriptedCluster.run { cluster in
            let strays = try cluster.log(report(cluster)[0], on: 2).directory.strays
            strays.clearLoss(of: try #require(strays.known.first))
            try cluster.stop(2)
            #expect(cluster.simulation.metadata.lossReporters == [2])
            try cluster.startAll()
            try cluster.wait("the note goes") { cluster.simulation.metadata.lossReporters.isEmpty }
            #expect(try losses(cluster, on: 2).isEmpty)
        }
    }

    @Test("a report is back after its disk was restored from an earlier snapshot")
    func olderDisk() throws {
        try ScriptedCluster.run { cluster in
            try cluster.stop(2)
            let image = DiskImage(of: cluster.simulation.machine(2).disk)
            try cluster.startAll()
            _ = try report(cluster)
            try cluster.stop(2)
            let server = cluster.simulation.machine(2)
            server.replaceDisk(&cluster.simulation.random)
            for (path, bytes) in image.files { server.disk.plant(path, bytes) }
            server.wasEverDamaged = true
            try cluster.startAll()
            try cluster.wait("the report is back") {
                try losses(cluster, on: 2).map(\.reason) == ["earlier-loss"]
            }
        }
    }

    @Test("the note of a deleted topic goes while its broker is away, and leaves no report")
    func deletedTopic() throws {
        try ScriptedCluster.run { cluster in
            _ = try report(cluster)
            try cluster.stop(2)
            cluster.simulation.run(milliseconds: 2500)
            #expect(try losses(cluster, on: 1).isEmpty && cluster.simulation.metadata.lossReporters == [2])
            try cluster.site.insist(DeleteTopicsRequest(topicNames: ["orders"], timeoutMilliseconds: 1000), 5)
            try cluster.wait("the note goes") { cluster.simulation.metadata.lossReporters.isEmpty }
            #expect(try losses(cluster, on: 1).isEmpty)
        }
    }
}
