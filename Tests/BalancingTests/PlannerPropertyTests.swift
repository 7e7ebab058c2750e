import Balancing
import Base
import RecordFormat
import SimulationSeeds
import Testing

/// Random clusters with skewed loads. `ModelCluster` checks each plan against the safety rules, and fails if
/// the plans do not end.
struct PlannerPropertyTests {
    /// A few partitions have most of the load.
    private static func skewedLoad(_ generator: inout SeededGenerator, scale: Double = 1) -> PartitionLoad {
        func skewed(_ least: Int64) -> Int64 {
            Int64(Double(least) * scale / Double.random(in: 0.01...1, using: &generator))
        }
        return PartitionLoad(
            byteCount: skewed(100 * mebibyte), bytesInPerSecond: skewed(200_000),
            bytesOutPerSecond: skewed(400_000))
    }

    /// Placement is careless, and some brokers have small disks, several lanes or a cordon.
    static func randomCluster(_ seed: UInt64) -> ModelCluster {
        var random = SeededGenerator(seed: seed)
        var cluster = ModelCluster(
            brokerCount: .random(in: 3...12, using: &random),
            rackCount: [0, 0, 2, 3, 4].randomElement(using: &random)!,
            seed: seed)
        let ids = cluster.state.brokers.map(\.id)
        for topic in 0..<Int.random(in: 1...12, using: &random) {
            let factor = [1, 2, 3, 3, 3].randomElement(using: &random)!
            let hosts = ids.shuffled(using: &random).prefix(.random(in: factor...ids.count, using: &random))
            let replicas = (0..<[1, 3, 6, 12, 40].randomElement(using: &random)!).map { _ in
                Array(hosts.shuffled(using: &random).prefix(factor))
            }
            let scale = [0, 0.1, 1, 1, 10].randomElement(using: &random)!
            cluster.addTopic("topic-\(topic)", replicas) { _ in skewedLoad(&random, scale: scale) }
        }
        cluster.updatePartitions { $0.isPlacedByHand = random.chance(1, in: 20) }
        let hasDisks = random.chance(1, in: 2)
        for (id, size) in zip(ids, cluster.sizes) {
            cluster[broker: id].laneCount = .random(in: 1...4, using: &random)
            cluster[broker: id].isCordoned = random.chance(1, in: 15)
            let capacity = gibibyte + size * .random(in: 11...40, using: &random) / 10
            if hasDisks {
                cluster.giveDisks(id, random.chance(1, in: 3) ? [capacity, capacity] : [capacity])
            }
        }
        cluster.options.copiesForLoad = random.chance(1, in: 2)
        return cluster
    }

    static func disturb(_ cluster: inout ModelCluster) {
        var random = cluster.generator
        let broker = cluster.state.brokers.randomElement(using: &random)!
        switch Int.random(in: 0..<7, using: &random) {
        case 0: cluster.addBroker(rack: broker.rack)
        case 1: cluster.stop(broker.id, minutesAgo: random.chance(3, in: 4) ? 20 : 1)
        case 2: cluster[broker: broker.id].drain = .toAnyBroker
        case 3: cluster[broker: broker.id].drain = .to(cluster.addBroker(rack: broker.rack))
        case 4: cluster[broker: broker.id].isDemoted.toggle()
        case 5: cluster.updatePartitions { $0.isResting = random.chance(1, in: 4) }
        default: cluster.updatePartitions { if random.chance(1, in: 3) { $0.load = skewedLoad(&random) } }
        }
        cluster.generator = random
    }

    @Test(arguments: Seeds.range(debug: 20, release: 300))
    func plansAreSafeAndEndWhateverHappensMeanwhile(seed: UInt64) {
        var cluster = Self.randomCluster(seed)
        var disturbances = 4
        for _ in 0..<3 {
            cluster.settle(pace: 12) { cluster in
                guard disturbances > 0, cluster.generator.chance(1, in: 6) else { return }
                disturbances -= 1
                Self.disturb(&cluster)
            }
            Self.disturb(&cluster)
        }
        #expect(cluster.settle().moves.isEmpty)
    }

    @Test(arguments: Seeds.range(debug: 20, release: 300))
    func aSteadyLoadMovesFewPartitionsOften(seed: UInt64) {
        var cluster = Self.randomCluster(seed)
        cluster.settle(pace: 12)
        // Racks, disks, filling, traffic, sizes and counts may each move a replica once.
        let replicaCount = cluster.partitions.reduce(0) { $0 + $1.replicas.count }
        #expect(cluster.copies.count <= replicaCount * 3 / 2 + 4)
        #expect(cluster.history.count <= replicaCount * 3 + 4)
    }

    @Test(arguments: Seeds.range(debug: 10, release: 100))
    func noiseInTheLoadCausesNoOscillation(seed: UInt64) {
        var cluster = Self.randomCluster(seed)
        cluster.settle()
        let loads = cluster.partitions.map(\.load)
        let settled = cluster.history.count
        var random = SeededGenerator(seed: seed)
        for _ in 0..<60 {
            var usual = loads.makeIterator()
            cluster.updatePartitions { partition in
                let (load, percent) = (usual.next()!, Int64.random(in: 99...101, using: &random))
                partition.load.bytesInPerSecond = load.bytesInPerSecond * percent / 100
                partition.load.bytesOutPerSecond = load.bytesOutPerSecond * percent / 100
            }
            cluster.settle()
        }
        // A broker at the edge of its band may cross it and cause moves. Those must not go back and forth.
        let repeats = Dictionary(grouping: cluster.history.dropFirst(settled)) { $0 }.values
        #expect(repeats.allSatisfy { $0.count <= 2 }, "\(repeats.max { $0.count < $1.count } ?? [])")
    }

    @Test(arguments: Seeds.range(debug: 5, release: 50))
    func aShiftingLoadIsFollowed(seed: UInt64) {
        var cluster = ModelCluster(brokerCount: 6, rackCount: 3, seed: seed)
        cluster.options.copiesForLoad = true
        for topic in 0..<10 { cluster.addTopic("topic-\(topic)", partitions: 60) }
        var random = SeededGenerator(seed: seed)
        for _ in 0..<4 {
            let hot = cluster.state.brokers.randomElement(using: &random)!.id
            cluster.updatePartitions { $0.load = Self.skewedLoad(&random, scale: $0.leader == hot ? 3 : 1) }
            cluster.settle(pace: 30)
            let traffic = cluster.totals { partition, _ in partition.load.bytesInPerSecond }
            #expect(spread(cluster.leaderTraffic) <= 0.105)
            #expect(spread(traffic) <= 0.105)
            // Sizes are evened out only as far as the traffic allows.
            #expect(spread(cluster.sizes) <= 0.3)
        }
    }

    @Test(arguments: Seeds.range(debug: 10, release: 100))
    func aNewControllerFinishesTheFillingWithoutMovingAnythingTwice(seed: UInt64) {
        var cluster = ModelCluster(brokerCount: 3 + Int(seed % 4), seed: seed)
        for topic in 0..<5 { cluster.addTopic("topic-\(topic)", partitions: 24) }
        cluster.addBroker()
        // Each round is planned as a new controller would: from what the metadata hold, and often before the
        // brokers have reported their load.
        cluster.settle(pace: 8) { cluster in
            for index in cluster.state.brokers.indices {
                cluster.state.brokers[index].hasLoadReport = cluster.generator.chance(9, in: 10)
            }
        }
        let counts = cluster.replicaCounts()
        #expect(counts.max()! - counts.last! <= 1, "\(counts)")
        #expect(cluster.copies.count == counts.last!)
    }

    @Test(arguments: Seeds.range(debug: 10, release: 100))
    func fillingCopiesLittleMoreThanTheNewBrokersShare(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var cluster = ModelCluster(brokerCount: .random(in: 3...9, using: &random), seed: seed)
        cluster.addTopic("__consumer_offsets", partitions: 50)
        for topic in 0..<Int.random(in: 4...8, using: &random) {
            cluster.addTopic("topic-\(topic)", partitions: 36) { _ in Self.skewedLoad(&random) }
        }
        let newCount = Int.random(in: 1...3, using: &random)
        for _ in 0..<newCount { cluster.addBroker() }
        cluster.settle(pace: 10)
        let share = Double(cluster.sizes.reduce(0, +)) / Double(cluster.sizes.count) * Double(newCount)
        let copied = Double(cluster.copies.reduce(0) { $0 + $1.byteCount })
        #expect(copied <= share * 1.2)
        // Sizes and traffic are unrelated here. Filling ends when a broker has its share in any measure.
        let traffic = cluster.totals { partition, _ in partition.load.bytesInPerSecond }
        for broker in traffic.indices.suffix(newCount) {
            let measures: [[Int64]] = [cluster.replicaCounts(), cluster.sizes, traffic]
            let shares = measures.map { (values: [Int64]) -> Double in
                let total: Int64 = values.reduce(0, +)
                return Double(values[broker] * Int64(values.count)) / Double(total)
            }
            #expect(shares.max()! >= 0.9, "\(shares)")
            #expect(shares.min()! >= 0.5, "\(shares)")
        }
    }

    @Test(arguments: Seeds.range(debug: 10, release: 100))
    func thePlanDoesNotDependOnTheOrderOfTheBrokers(seed: UInt64) {
        var cluster = Self.randomCluster(seed)
        let plan = cluster.plan()
        for index in cluster.state.brokers.indices { cluster.state.brokers[index].isFilling = false }
        cluster.state.brokers.reverse()
        #expect(Set(cluster.plan().moves) == Set(plan.moves))
    }

    #if DEBUG
        private static let largeCount = 5_000
    #else
        private static let largeCount = 100_000
    #endif

    @Test(arguments: [10, 1000])
    func aHundredBrokersHealAndBalance(partitionsPerTopic: Int) {
        var cluster = ModelCluster(brokerCount: 96, rackCount: 3)
        var random = SeededGenerator(seed: 1)
        for topic in 0..<Self.largeCount / partitionsPerTopic {
            cluster.addTopic("topic-\(topic)", partitions: partitionsPerTopic) { _ in Self.skewedLoad(&random)
            }
        }
        for rack in [0, 1, 2, 0] { cluster.addBroker(rack: "rack-\(rack)") }
        cluster.stop(1, minutesAgo: 20)
        cluster[broker: 2].drain = .toAnyBroker
        cluster.options.copiesForLoad = true
        cluster.updatePartitions { if $0.leader == 50 { $0.load.bytesOutPerSecond *= 2 } }
        cluster.settle(rounds: 25)
        #expect(cluster.replicaCounts().prefix(2) == [0, 0])
        // In the small cluster, the largest partition alone is 14 % of a broker, beside the band of 10 %.
        #expect(spread(cluster.sizes.dropFirst(2)) <= (Self.largeCount > 5_000 ? 0.2 : 0.25))
        // Striped replicas let leaderships pass to a few neighbours only.
        #expect(spread(cluster.leaderTraffic.dropFirst(2)) <= (Self.largeCount > 5_000 ? 0.15 : 0.5))
    }
}

/// The largest distance of a value from the mean, as a share of the mean.
func spread(_ values: some Collection<Int64>) -> Double {
    let mean = Double(values.reduce(0, +)) / Double(values.count)
    return values.map { abs(Double($0) - mean) / mean }.max() ?? 0
}
