// Keeps events in a folder, without a broker. It prints how many the log has, and appends further ones.
// Kill it at any moment: the next run finds each event that was reported as stored.
//
//     swift run event-log ./events 10

import DMQLog

let arguments = CommandLine.arguments
guard arguments.count == 3, let count = Int64(arguments[2]), count >= 0 else {
    fatalError("usage: event-log FOLDER COUNT")
}

let options = LogOptions(retention: RetentionPolicy(age: .seconds(7 * 24 * 3600)))
let log = try await DurableLog(folder: arguments[1], options: options)

var last = "none"
for try await record in log.read() { last = String(decoding: record.value ?? [], as: UTF8.self) }
print("found \(log.offsets.count) events, the last is: \(last)")

let first = log.offsets.upperBound
for number in first..<first + count {
    // The record is on stable storage when this returns.
    let offset = try await log.append(NewRecord(value: Array("event \(number)".utf8)))
    print("stored \(offset)")
}
try await log.close()
