import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators

@Suite struct LargeInstallationTests {
    @Test("a partition takes more than 20,000 transactional IDs, and a transaction 10,001 partitions")
    func transactions() throws {
        let node = try TransactionNode()
        #expect(node.add(Array(0...10_000), try node.producer()).code == ErrorCode.none)
        let idle = (0..<20_000).map {
            Transaction("sink-\($0)", producerID: ProducerID(1), timeoutMilliseconds: 1, node.time)
        }
        node.machine.appended(idle.map { .state($0) }, node.time)
        #expect(node.begin("payments").code == ErrorCode.none)
    }

    @Test("a partition takes more than 20,000 groups")
    func groups() throws {
        let node = try GroupNode()
        for number in 0..<20_000 { node.machine.groups["\(number)"] = ClassicGroup("\(number)", node.time) }
        #expect(node.ask(.enter("member")).beat?.errorCode == ErrorCode.none)
    }
}
