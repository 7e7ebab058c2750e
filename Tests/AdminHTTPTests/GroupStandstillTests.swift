import RecordFormat
import Testing

@testable import AdminHTTP

@Suite("Groups that do not get further")
struct GroupStandstillTests {
    private let place = TopicPartition(topic: "orders", partition: 3)
    private let now: Int64 = 1_000_000

    private func progress(
        offset: Int64 = 5, committed: Int64? = 0, start: Int64 = 0, end: Int64 = 9, next: Int64? = 0
    ) -> GroupStandstill.Progress {
        GroupStandstill.Progress(
            offset: offset, committedMilliseconds: committed, startOffset: start, endOffset: end,
            nextMilliseconds: next)
    }

    private func group(
        state: String = "Stable", partitions: [TopicPartition] = [], target: [TopicPartition]? = nil
    ) -> GroupDescription {
        GroupDescription(
            type: "consumer", protocolType: "consumer", state: state, epoch: 1,
            members: [
                GroupDescription.Member(
                    id: "m", instanceID: nil, clientID: "c", host: "/h", partitions: partitions,
                    target: target)
            ])
    }

    @Test("a group stands still if both its commit and the next record are old")
    func conditions() {
        func isStill(_ progress: GroupStandstill.Progress) -> Bool {
            GroupStandstill.isStill(progress, now: now, stallMilliseconds: 60_000)
        }
        #expect(isStill(progress()))
        #expect(!isStill(progress(end: 5)))
        #expect(!isStill(progress(committed: now - 59_999)))
        #expect(!isStill(progress(next: now - 59_999)))
        #expect(!isStill(progress(committed: nil)))
        #expect(!isStill(progress(next: nil)))
        // Deleted records do not come back, however long the group is given.
        #expect(isStill(progress(committed: now, start: 6, next: nil)))
    }

    @Test("the reason is the first that explains the state")
    func reasons() {
        func reason(
            _ group: GroupDescription?, _ progress: GroupStandstill.Progress? = nil
        ) -> GroupStandstill {
            GroupStandstill.reason(progress ?? self.progress(), place, group)
        }
        #expect(reason(nil) == .noMember)
        #expect(reason(group(partitions: [place])) == .notCommitting)
        #expect(reason(group()) == .notAssigned)
        #expect(reason(group(target: [place])) == .rebalancing)
        #expect(reason(group(state: "PreparingRebalance", partitions: [place])) == .rebalancing)
        #expect(reason(group(partitions: [place]), progress(start: 6)) == .recordDeleted)
    }
}
