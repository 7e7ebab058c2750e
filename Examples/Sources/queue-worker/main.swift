// Works through a topic as a queue. Start it as often as you like, also on one partition:
//
//     swift run queue-worker 127.0.0.1:9092 workers greetings 10
//
// It ends after the number of records, or on Ctrl-C.

import DMQClient

let arguments = CommandLine.arguments
let client = try Client(ClientConfiguration(bootstrapServers: [arguments[1]], clientID: "example"))
let configuration = ShareConsumerConfiguration(groupID: arguments[2], topics: [arguments[3]])
let count = arguments.count > 4 ? Int(arguments[4]) ?? 0 : .max

// By default a new group gets only the records that are written after its start.
try await Admin(client).alterSettings(
    of: .group(configuration.groupID), [("share.auto.offset.reset", .set("earliest"))])

try await client.withShareConsumer(configuration) { consumer in
    for try await job in consumer.records.prefix(count) {
        guard let text = String(validating: job.value ?? [], as: UTF8.self) else {
            // Another attempt would not help. After a failure that may pass, call `release`.
            consumer.reject(job)
            continue
        }
        print("attempt \(job.deliveryCount): \(text)")
        consumer.accept(job)
    }
}
await client.close()
