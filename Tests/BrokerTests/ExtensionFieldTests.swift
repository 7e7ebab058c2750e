import KafkaProtocol
import RaftController
import RecordFormat
import Security
import Testing

@testable import Broker
@testable import BrokerCore
@testable import ClusterMetadata

/// The tags and bytes that released versions send and store. They must never change.
@Suite("The tagged fields of dmq")
struct ExtensionFieldTests {
    private func field(_ tag: UInt32, _ parts: [UInt8]...) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, bytes: parts.flatMap { $0 })
    }

    private func eight(_ last: UInt8) -> [UInt8] { [0, 0, 0, 0, 0, 0, 1, last] }
    private let minusOne = [UInt8](repeating: 255, count: 8)

    @Test("numbers have eight bytes, and one of another size counts as missing")
    func numbers() {
        let (first, second, third) = (
            field(10_000, eight(2)), field(10_001, eight(3)), field(10_002, eight(4))
        )
        let all = [first, second, third]
        #expect(SyncedEndOffsetField.make(Offset(258)) == first)
        #expect(
            MetadataOffsetField.make(Offset(258)) == first && MetadataOffsetField.read(all) == Offset(258))
        #expect(CommitTime.field(258) == first && CommitTime.read(all) == 258)
        #expect(LastUnfencedEpochField.make(258) == first && LastUnfencedEpochField.read(all) == 258)
        #expect(SyncedEpoch.field(259) == second && SyncedEpoch.epoch(all) == 259)
        #expect(FetchNumberField.make(.max) == field(10_001, minusOne))
        #expect(KnownEpochField.make(260) == third && KnownEpochField.read(all) == 260)
        #expect(KnownEpochField.read([field(10_002, [1, 2])]) == nil)

        var directory = DescribeLogDirsResponse.DescribeLogDirsResult()
        directory.lostRecordCount = 258
        #expect(directory.unknownTaggedFields == [first] && directory.lostRecordCount == 258)
        directory.lostRecordCount = 0
        #expect(directory.unknownTaggedFields.isEmpty)
    }

    @Test("marks have no bytes, and principals are text without a length")
    func marksAndText() {
        #expect(NotAppendedField.make() == field(10_000) && CommitTime.question == field(10_000))
        #expect(NotAppendedField.isPresent(in: [field(10_000)]))
        #expect(!NotAppendedField.isPresent(in: [field(10_001)]))
        let text = field(10_000, Array("User:é".utf8))
        #expect(OtherPrincipalField.make(Principal("User:é")) == [text])
        #expect(OtherPrincipalField.read([text])?.description == "User:é")
    }

    @Test("reports have their values one after the other, without counts")
    func reports() {
        let end = LogEnd(epoch: LeaderEpoch(7), offset: Offset(258))
        let logEnd = field(10_000, [0, 0, 0, 7], eight(2), [1])
        #expect(LogEndField.make(LogEndReport(end, isOverdue: true)) == logEnd)
        #expect(LogEndField.read([logEnd])?.logEnd == end)

        let replicas = [CrashedReplica(nodeID: 3, logEnd: end)]
        let crashed = field(10_000, [0, 0, 0, 3, 0, 0, 0, 7], eight(2))
        #expect(CrashedReplicasField.make(replicas) == crashed)
        #expect(CrashedReplicasField.read([crashed]) == replicas)

        #expect(UnreadRecordsField.make([Offset(257), Offset(258)]) == field(10_002, eight(1), eight(2)))
        let followers = FollowerReport(
            logStartOffset: Offset(257), logEndOffset: Offset(258), neededInSyncReplicas: 2,
            followers: [.init(nodeID: 3, logEndOffset: Offset(259), lagMilliseconds: -1)])
        #expect(
            followers.field
                == field(10_000, eight(1), eight(2), [0, 0, 0, 2, 0, 0, 0, 3], eight(3), minusOne))
        let retention = RetentionReport(byteCount: 257, next: nil)
        #expect(retention.field == field(10_002, eight(1), [UInt8](repeating: 255, count: 48)))
    }
}
