import Balancing
import RecordFormat
import Testing

struct FillingTests {
    private func cluster(brokerCount: Int = 3, rackCount: Int = 0, size: Int64 = 0) -> ModelCluster {
        var cluster = ModelCluster(brokerCount: brokerCount, rackCount: rackCount)
        cluster.addTopic("__consumer_offsets", partitions: 50)
        cluster.addTopic("events", partitions: 24) { _ in PartitionLoad(byteCount: size) }
        return cluster
    }

    @Test func aBalancedClusterNeedsNoMoves() {
        var cluster = cluster()
        #expect(cluster.plan() == Plan())
        #expect(Planner.plan(ClusterState(brokers: [], topics: [])) == Plan())
    }

    @Test(arguments: [0, 400 * mebibyte], [1, 5, .max])
    func aFourthBrokerGetsItsShareOfEachTopic(size: Int64, pace: Int) {
        var cluster = cluster(size: size)
        cluster.addBroker()
        #expect(cluster.settle(pace: pace) == Plan())
        #expect(cluster.replicaCounts(of: "events") == [18, 18, 18, 18])
        #expect(cluster.leaderCounts(of: "events") == [6, 6, 6, 6])
        #expect(Set(cluster.replicaCounts()) == [55, 56])
        #expect(Set(cluster.leaderCounts()) == [18, 19])
        #expect(cluster.copies.count == cluster.replicaCounts()[3])
    }

    @Test func copiesBringANewBrokerNoMoreThanItsShareOfLeaders() {
        var cluster = ModelCluster(brokerCount: 3)
        cluster.addTopic("events", partitions: 24)
        let new = cluster.addBroker()
        let moves = cluster.plan().moves
        #expect(moves.count == 18)
        let ledCount = moves.filter { $0.replicas.first == new }.count
        #expect(ledCount == 6)
    }

    @Test func topicsWithOnePartitionAreSharedToo() {
        var cluster = ModelCluster(brokerCount: 3)
        for topic in 0..<40 { cluster.addTopic("topic-\(topic)", partitions: 1) }
        cluster.addBroker()
        cluster.settle(pace: 4)
        #expect(cluster.replicaCounts() == [30, 30, 30, 30])
        #expect(spread(cluster.leaderCounts()) <= 0.1)
    }

    @Test func aNewBrokerSharesWithItsRackOnly() {
        var cluster = cluster(rackCount: 3)
        cluster.addBroker(rack: "rack-0")
        #expect(cluster.settle(pace: 5) == Plan())
        #expect(cluster.replicaCounts() == [37, 74, 74, 37])
    }

    @Test func aBrokerWithoutARackGetsNothingThatRacksProtect() {
        var cluster = cluster(rackCount: 3)
        cluster.addBroker()
        let plan = cluster.plan()
        #expect(plan.moves.isEmpty)
        #expect(plan.blockers.map(\.cause) == [.noRack])
    }

    @Test func cordonsAndPlacementsByHandAreRespected() {
        var cluster = cluster()
        let new = cluster.addBroker()
        cluster[broker: new].isCordoned = true
        #expect(cluster.plan() == Plan())
        cluster[broker: new].isCordoned = false
        cluster.updatePartitions { $0.isPlacedByHand = true }
        let plan = cluster.plan()
        #expect(plan.moves.isEmpty)
        #expect(plan.blockers.map(\.cause) == [.placedByHand])
    }

    @Test func aSmallDiskIsNotOverfilled() {
        var cluster = cluster(size: gibibyte)
        for id: Int32 in 1...3 { cluster.giveDisks(id, [100 * gibibyte]) }
        cluster.giveDisks(cluster.addBroker(), [10 * gibibyte])
        cluster.settle(pace: 3)
        #expect(cluster.sizes[3] == 7 * gibibyte)
    }

    @Test func brokersThatShareOneCrowdedVolumeAreFilled() {
        var cluster = cluster(size: mebibyte)
        cluster.addBroker()
        for id: Int32 in 1...4 { cluster.giveDisks(id, [100 * gibibyte], foreign: [88 * gibibyte]) }
        #expect(cluster.settle() == Plan())
        #expect(cluster.replicaCounts(of: "events") == [18, 18, 18, 18])
    }

    @Test func fillingWaitsForAnAbsentOrDemotedBroker() {
        var cluster = cluster()
        cluster.addBroker()
        cluster[broker: 2].isDemoted = true
        #expect(cluster.plan().blockers == [Blocker(.demotedBroker(2))])
        cluster.stop(2, minutesAgo: 5)
        #expect(cluster.plan().blockers == [Blocker(.absentBroker(2, remainingMilliseconds: 600_000))])
        #expect(cluster.plan().moves.isEmpty)
    }
}

struct HealingTests {
    private func cluster(brokerCount: Int = 6, rackCount: Int = 0) -> ModelCluster {
        var cluster = ModelCluster(brokerCount: brokerCount, rackCount: rackCount)
        cluster.addTopic("events", partitions: 36) { _ in PartitionLoad(byteCount: mebibyte) }
        return cluster
    }

    @Test func aBrokerIsLostAfterFifteenMinutes() {
        var cluster = cluster(rackCount: 3)
        cluster.stop(1, minutesAgo: 14)
        #expect(cluster.plan().moves.isEmpty)
        cluster.stop(1, minutesAgo: 15)
        cluster.updatePartitions { $0.isPlacedByHand = true }
        cluster.settle()
        #expect(cluster.replicaCounts() == [0, 18, 18, 36, 18, 18])
        #expect(Set(cluster.history.map(\.reason)) == [.lostBroker])
    }

    @Test func onlyTheReplicasOfAFailedDiskAreRestoredAfterFifteenMinutes() {
        var cluster = ModelCluster(brokerCount: 4)
        cluster.addTopic("events", [[1, 2, 3], [3, 2, 4], [4, 1, 2], [2]])
        for (number, inSync) in [(0, [Int32(1), 3]), (3, [])] {
            cluster.state.topics[0].partitions[number].offline = [2]
            cluster.state.topics[0].partitions[number].inSync = inSync
            cluster.state.topics[0].partitions[number].leader = inSync.first
        }
        cluster[broker: 2].directoriesAgeMilliseconds = 14 * 60_000
        let waiting = Planner.plan(cluster.state)
        #expect(waiting.blockers.contains(Blocker(.failedDirectory(2, remainingMilliseconds: 60_000))))
        #expect(!waiting.moves.contains { $0.reason == .lostBroker })
        cluster[broker: 2].directoriesAgeMilliseconds = 15 * 60_000
        let plan = Planner.plan(cluster.state)
        #expect(plan.moves.filter { $0.reason == .lostBroker }.map(\.replicas) == [[1, 4, 3]])
        // The only copy of a partition stays where it is.
        #expect(plan.blockers.map(\.cause) == [.noLeader])
    }

    @Test func aBrokerThatIsNotRegisteredIsLost() {
        var cluster = cluster()
        cluster.stop(1, minutesAgo: 0)
        cluster.state.brokers.removeFirst()
        cluster.settle()
        #expect(cluster.replicaCounts().reduce(0, +) == 108)
    }

    @Test func nothingIsCopiedWhenManyBrokersVanish() {
        var cluster = cluster()
        for id: Int32 in [1, 4] { cluster.stop(id, minutesAgo: 60) }
        #expect(cluster.plan().moves.isEmpty)
        #expect(cluster.plan().blockers == [Blocker(.manyAbsentBrokers([1, 4]))])
        // An operator who drains them knows that they are gone.
        for id: Int32 in [1, 4] { cluster[broker: id].drain = .toAnyBroker }
        cluster.settle()
        #expect(cluster.replicaCounts() == [0, 27, 27, 0, 27, 27])
    }

    @Test func copiesOfTieredPartitionsCountOnlyTheirTails() {
        var replica = LoadTable.Replica(
            broker: 1, place: ReplicaPlace(), isMoving: false, byteCount: gibibyte)
        replica.uploadedByteCount = gibibyte - mebibyte
        var (entry, load) = (LoadTable.Entry(), PartitionLoad(byteCount: gibibyte))
        entry.note(replica)
        load.copyByteCount = entry.copyByteCount(leader: 1)
        var cluster = ModelCluster(brokerCount: 4)
        cluster.addTopic("tiered", partitions: 4) { _ in load }
        cluster[broker: 1].drain = .toAnyBroker
        cluster.settle()
        #expect(cluster.history.map(\.byteCount).max() == mebibyte)
    }

    @Test func brokersThatVanishedLongApartAreRestored() {
        var cluster = cluster()
        cluster.stop(1, minutesAgo: 600)
        cluster.stop(4, minutesAgo: 60)
        cluster.settle()
        #expect(cluster.replicaCounts() == [0, 27, 27, 0, 27, 27])
    }

    @Test func theMostEndangeredPartitionsComeFirstAndLoseAllLostReplicasAtOnce() {
        var cluster = cluster(brokerCount: 12)
        for id: Int32 in [1, 2] { cluster.stop(id, minutesAgo: 60) }
        let moves = cluster.plan().moves
        #expect(moves.map(\.byteCount) == moves.map(\.byteCount).sorted(by: >))
        #expect(moves[0].byteCount == 2 * mebibyte)
        #expect(moves.allSatisfy { Set($0.replicas).isDisjoint(with: [1, 2]) })
    }

    @Test func threeBrokersWaitForAFourthToRestoreTheLostOne() {
        var cluster = cluster(brokerCount: 3)
        cluster.stop(3, minutesAgo: 60)
        #expect(cluster.plan().blockers.map(\.cause) == [.noBroker])
        #expect(cluster.plan().blockers.map(\.partitionCount) == [36])
        cluster.addBroker()
        cluster.settle()
        #expect(cluster.replicaCounts() == [36, 36, 0, 36])
        #expect(cluster.leaderCounts().filter { $0 > 0 }.count >= 2)
    }

    @Test func aReplacementGetsTheReplicasAlsoWhileTheBalancerIsOff() {
        var cluster = cluster()
        cluster.options.isAutomatic = false
        cluster[broker: 2].drain = .to(cluster.addBroker())
        cluster.addBroker()
        cluster.settle(pace: 3)
        #expect(cluster.replicaCounts() == [18, 0, 18, 18, 18, 18, 18, 0])
    }

    @Test func aDrainDoesNotBlameRacksInAClusterWithoutThem() {
        var cluster = cluster()
        cluster[broker: 1].drain = .toAnyBroker
        for id: Int32 in 2...6 { cluster[broker: id].isDemoted = true }
        let causes = cluster.plan().blockers.map(\.cause)
        #expect(causes.contains(.noBroker) && !causes.contains(.noRack))
    }

    @Test func aDrainWaitsForTheBrokerThatKeepsTheRacks() {
        var cluster = cluster(rackCount: 3)
        cluster[broker: 1].drain = .toAnyBroker
        cluster[broker: 4].isDemoted = true
        #expect(cluster.plan().moves.isEmpty)
        #expect(cluster.plan().blockers.map(\.cause) == [.demotedBroker(4), .noRack])
        // A restart of the drained broker does not make its replicas urgent.
        var restarting = cluster
        restarting.stop(1, minutesAgo: 0)
        #expect(restarting.plan().moves.isEmpty)
        // With both brokers of the rack drained, the operator has given it up.
        cluster[broker: 4].drain = .toAnyBroker
        cluster.settle()
        #expect(cluster.replicaCounts() == [0, 27, 27, 0, 27, 27])
    }

    @Test func replicasInOneRackAreSpread() {
        var cluster = ModelCluster(brokerCount: 9, rackCount: 3)
        cluster.addTopic("events", [[1, 4, 7], [2, 5, 3], [1, 2, 3]])
        cluster.settle()
        #expect(cluster.partitions.allSatisfy { Set($0.replicas.map { $0 % 3 }).count == 3 })
        #expect(cluster.history.count { $0.reason == .rackSpread } == 3)
    }

    @Test func aFillingDiskGivesToAnotherDirectoryBeforeAnotherBroker() {
        var cluster = ModelCluster(brokerCount: 2)
        cluster.addTopic("events", partitions: 180, replicas: 1) { _ in PartitionLoad(byteCount: gibibyte) }
        cluster.giveDisks(1, [100 * gibibyte, 14 * gibibyte])
        cluster.giveDisks(2, [1000 * gibibyte])
        let moves = cluster.plan().moves
        #expect(moves.count { $0.action == .directory(broker: 1, from: 0, to: 1) } == 10)
        #expect(moves.count { $0.action == .copy(from: 1, to: 2) } == 5)
        #expect(moves.count == 15)

        cluster.giveDisks(1, [100 * gibibyte])
        cluster.giveDisks(2, [120 * gibibyte])
        #expect(cluster.plan().blockers.map(\.cause) == [.noSpace])
    }

    @Test func extremeNumbersDoNotTrap() {
        var cluster = ModelCluster(brokerCount: 3)
        cluster.addTopic("events", partitions: 8) { number in
            let value: Int64 = number % 2 == 0 ? .max : .min
            return PartitionLoad(byteCount: value, bytesInPerSecond: value, bytesOutPerSecond: value)
        }
        cluster.addTopic("broken", [[]])
        cluster.addBroker()
        cluster[broker: 1].directories = [DirectoryState(totalByteCount: .min, freeByteCount: .max)]
        cluster[broker: 2].laneCount = .max
        cluster[broker: 3].laneCount = .min
        #expect(Planner.plan(cluster.state).moves.contains { $0.byteCount == .max })
    }
}

struct LoadTests {
    /// Broker 1 leads all the busy partitions.
    private func cluster(bytesPerSecond: Int64 = 10 * mebibyte) -> ModelCluster {
        var cluster = ModelCluster(brokerCount: 3)
        cluster.addTopic("events", partitions: 18)
        cluster.updatePartitions { if $0.leader == 1 { $0.load.bytesOutPerSecond = bytesPerSecond } }
        return cluster
    }

    @Test func leadersMoveForTrafficAndNothingIsCopied() {
        var cluster = cluster()
        cluster.options.copiesForLoad = true
        cluster.settle()
        #expect(cluster.leaderTraffic == [20, 20, 20].map { $0 * mebibyte })
        #expect(cluster.leaderCounts() == [6, 6, 6])
        #expect(cluster.copies.isEmpty)
    }

    @Test func littleTrafficRestingPartitionsAndMissingReportsMoveNothing() {
        var quiet = cluster(bytesPerSecond: 100_000)
        #expect(quiet.plan() == Plan())
        var resting = cluster()
        resting.updatePartitions { $0.isResting = true }
        #expect(resting.plan() == Plan())
        var unknown = cluster()
        unknown[broker: 2].hasLoadReport = false
        #expect(unknown.plan().moves.isEmpty)
        #expect(unknown.plan().blockers == [Blocker(.noLoadReport(2))])
    }

    @Test func twoBusyPartitionsDoNotShareALane() {
        var cluster = ModelCluster(brokerCount: 1)
        cluster[broker: 1].laneCount = 2
        for name in ["__internal", "events"] {
            cluster.addTopic(name, partitions: 1, replicas: 1) { _ in .init(bytesInPerSecond: 50 * mebibyte) }
        }
        cluster.settle()
        #expect(cluster.history.map(\.action) == [.lane(broker: 1, from: 0, to: 1)])
        #expect(cluster.history.map(\.partition.topic) == ["events"])
    }

    @Test func copiesForLoadNeedTheOption() {
        var cluster = ModelCluster(brokerCount: 4)
        cluster.addTopic("events", partitions: 32, replicas: 1)
        cluster.updatePartitions { $0.load.byteCount = $0.leader == 1 ? 4 * gibibyte : gibibyte }
        #expect(cluster.plan().moves.isEmpty)
        #expect(cluster.plan().blockers.map(\.cause) == [.copiesForLoadAreOff])
        cluster.options.copiesForLoad = true
        cluster.settle()
        // The mean is 14. Only a swap would get nearer to it.
        #expect(cluster.sizes.map { $0 / gibibyte }.sorted() == [13, 13, 14, 16])
        // Turning the option off undoes nothing.
        cluster.options.copiesForLoad = false
        #expect(cluster.plan() == Plan())
    }

    @Test func aTopicOnFewBrokersIsSpreadWithTheOption() {
        var cluster = ModelCluster(brokerCount: 4)
        cluster.addTopic("left", Array(repeating: [1, 2], count: 8))
        cluster.addTopic("right", Array(repeating: [3, 4], count: 8))
        cluster.settle()
        #expect(cluster.leaderCounts() == [4, 4, 4, 4])
        #expect(cluster.copies.isEmpty)
        cluster.options.copiesForLoad = true
        cluster.settle()
        #expect(cluster.replicaCounts(of: "left") == [4, 4, 4, 4])
        #expect(cluster.replicaCounts(of: "right") == [4, 4, 4, 4])
    }
}
