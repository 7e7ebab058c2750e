// Writes values as Avro through the schema registry, and reads them with a later version of their schema:
//
//     swift run avro-events 127.0.0.1:9092 avro-orders
import DMQClient

struct Order: Codable, Sendable {
    var cents: Int

    static let schema = """
        {"type": "record", "name": "shop.Order", "fields": [{"name": "cents", "type": "long"}]}
        """
}

struct LaterOrder: Codable, Sendable {
    var cents: Int
    var currency: String

    static let schema = """
        {"type": "record", "name": "shop.Order", "fields": [
            {"name": "cents", "type": "long"},
            {"name": "currency", "type": "string", "default": "EUR"}]}
        """
}

let name = CommandLine.arguments[2]
let client = try Client(
    ClientConfiguration(bootstrapServers: [CommandLine.arguments[1]], clientID: "example"))
let registry = SchemaRegistry(client)

// The first record registers the schema.
let orders = KeyedTopic<String, Order>(name, keys: .text, values: .avro(registry, schema: Order.schema))
let producer = try Producer(client)
for number in 1...3 {
    try await producer.enqueue(Order(cents: number * 100), key: "order-\(number)", to: orders)
}
try await producer.close()

// Each record names the schema that it was written with. The reader's schema adds the currency.
let later = KeyedTopic<String, LaterOrder>(
    name, keys: .text, values: .avro(registry, schema: LaterOrder.schema))
var configuration = GroupConsumerConfiguration(groupID: "avro-readers", topics: [name])
configuration.start = .earliest
try await client.withGroupConsumer(configuration) { consumer in
    for try await record in consumer.records.prefix(3) {
        guard let key = try await later.key(of: record), let order = try await later.value(of: record) else {
            continue
        }
        print("\(key): \(order.cents) cents in \(order.currency)")
    }
}
await client.close()
