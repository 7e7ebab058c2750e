internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import Replication
internal import Settings

/// The transaction coordinators of one lane: one for each partition of `__transaction_state` that the lane
/// owns and this broker leads.
package final class TransactionService: LaneService {
    static let apis =
        TransactionHandlers.served + TransactionOffsetHandlers.served + MarkerHandlers.served
        + TransactionDescriptionHandlers.served

    private let core: LaneCore
    let shards: CoordinatorShards<TransactionMachine>

    init(_ broker: BrokerLane) {
        let core = broker.core
        self.core = core
        let deliver: MarkerWriter.Delivery = { [unowned broker] end, partitions, done in
            MarkerClient(broker: broker).write(end, to: partitions, done: done)
        }
        shards = CoordinatorShards(of: .transactionState) { partition in
            CoordinatorShard(
                partition, codec: .none, core: core,
                make: { TransactionMachine(core.settings.transactions) },
                carryOut: { order, shard in MarkerWriter(order, shard, core, deliver).start() })
        }
        broker.service(ProduceService.self).verifier.inquire = { [unowned broker] partitions, adds, done in
            TransactionClient(broker: broker).ask(about: partitions, adds: adds, done: done)
        }
    }

    func settingsChanged() {
        let settings = core.settings.transactions
        for machine in shards.machines { machine.settings = settings }
    }

    var limitUses: [LimitUse] { [shards.entryUse("transactional IDs", core.settings, count: \.count)] }

    func roleChanged(_ change: RoleChange) { shards.roleChanged(change) }

    func end() { shards.end() }
}

extension SettingValues {
    /// The settings of transaction coordinators.
    var transactions: TransactionSettings {
        var result = TransactionSettings()
        result.maximumTimeout = Int64(self[BrokerSettings.transactionMaximumMilliseconds])
        result.maximumIDCount = self[BrokerSettings.coordinatorMaximumEntries]
        result.idExpiration = Int64(self[BrokerSettings.transactionalIDExpirationMilliseconds])
        result.timeoutCheck = Int64(self[BrokerSettings.transactionTimeoutCheckMilliseconds])
        result.expirationCheck = Int64(self[BrokerSettings.transactionExpiryCheckMilliseconds])
        result.markerWaitMilliseconds = Int64(self[BrokerSettings.transactionMarkerWaitMilliseconds])
        return result
    }
}
