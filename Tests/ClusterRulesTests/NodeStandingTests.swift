import ClusterRules
import Testing

@Suite("Nodes compare their clusters")
struct NodeStandingTests {
    private func node(_ id: Int32, _ origin: ClusterOrigin, topics: Int?) -> NodeStanding {
        var standing = NodeStanding(nodeID: id, clusterID: "a")
        standing.hasData = true
        standing.origin = origin
        standing.topicCount = topics
        return standing
    }

    @Test("a cluster without a time of founding differs only from one that is newer than its records")
    func origins() {
        let others: [ClusterOrigin?] = [.at(5), .at(6), .notAfter(4), .notAfter(5), nil]
        #expect(others.map(ClusterOrigin.at(5).contradicts) == [false, true, true, false, false])
        #expect(others.map(ClusterOrigin.notAfter(5).contradicts) == [false, true, false, false, false])
    }

    @Test("the cluster with topics is kept, and of two with topics the older one")
    func ranks() {
        func givenUp(older: Int?, newer: Int) -> [Int32]? {
            Finding.ofTwoClusters([node(1, .notAfter(5), topics: older), node(2, .at(9), topics: newer)])?
                .nodes
        }
        #expect(givenUp(older: 1, newer: 7) == [2])
        #expect(givenUp(older: 0, newer: 7) == [1])
        #expect(givenUp(older: nil, newer: 7) == nil)
        var kafka = NodeStanding(nodeID: 1, clusterID: "b")
        kafka.hasData = true
        #expect([0, 7].map { kafka.outranks(node(2, .at(9), topics: $0)) } == [true, false])
    }

    @Test("the brokers that follow the other cluster's leader are given up with it")
    func followers() throws {
        let sent = [(1, [1, 2, 5]), (3, [3, 4, 5])].map { (leader: Int32, followers: [Int32]) in
            var standing = node(leader, .at(5), topics: 1)
            standing.quorum = .init(leaderID: leader, voters: [leader])
            standing.followers = followers
            return standing
        }
        let received = sent.compactMap { NodeStanding(numbers: $0.numbers, clusterID: $0.clusterID) }
        let finding = try #require(Finding.ofTwoClusters(received))
        #expect(
            received == sent && finding.nodes == [3, 4] && finding.text.contains("one is on nodes 1, 2 ("))
    }

    @Test("a standing is read as it was sent, and a malformed one is ignored")
    func numbers() {
        var sent = node(1, .notAfter(5), topics: nil)
        sent.lostVoters = [2, 3]
        sent.fixedVoters = [4]
        #expect(NodeStanding(numbers: sent.numbers + [99], clusterID: "a") == sent)
        for index in sent.numbers.indices {
            #expect(NodeStanding(numbers: Array(sent.numbers[..<index]), clusterID: "a") == nil)
            for extreme in [Int64.min, .max] {
                var numbers = sent.numbers
                numbers[index] = extreme
                #expect((NodeStanding(numbers: numbers, clusterID: "a") != nil) == (1...3).contains(index))
            }
        }
    }
}
