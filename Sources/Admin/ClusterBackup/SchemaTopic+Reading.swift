import Base
internal import ClusterTools
public import DMQClient
public import RecordFormat
public import SystemIO

extension SchemaTopic {
    /// Passes the topic's present batches to `take`, until that returns false.
    public static func read(with client: Client, _ take: (BufferSlice) throws -> Bool) async throws {
        let place = SchemaTopic.partition
        var position = try await client.offsets([place], .earliest)[place]?.offset ?? .zero
        let end = try await client.offsets([place], .latest)[place]?.offset ?? .zero
        var configuration = ConsumerConfiguration()
        configuration.isolation = .readUncommitted
        let consumer = try Consumer(client, configuration)
        defer { consumer.close() }
        consumer.assign([place: .offset(position)])
        while position < end {
            guard let records = try await consumer.fetch(milliseconds: client.configuration.apiMilliseconds)
            else { throw CommandFailure("\(place) cannot be read from offset \(position) on") }
            for batch in try records.batches() where try !take(batch.bytes) { return }
            position = records.nextPosition
        }
    }
}
