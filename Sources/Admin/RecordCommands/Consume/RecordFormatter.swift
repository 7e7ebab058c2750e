internal import CommandLineKit
internal import CommandSupport
internal import RecordForm
import RecordFormat
internal import TextFormats

/// The format in which `dmq consume` prints records: text with kcat's placeholders.
struct RecordFormatter {
    enum Part: Equatable {
        case bytes([UInt8])
        case key, value, keyByteCount, valueByteCount, offset, partition, topic, timestamp, time, headers
        /// Four bytes, big endian.
        case valueByteCountBinary
    }

    static let help =
        "%k key, %v or %s value, %o offset, %p partition, %t topic, %T timestamp in milliseconds, "
        + "%D the same as a date, %h headers, %K and %S lengths of key and value (-1 for null), "
        + "%R length of the value as four bytes, %% a percent sign; \\n \\t \\r \\0 \\x41"

    let parts: [Part]
    let hasKey: Bool
    let hasValue: Bool
    private let hasHeaders: Bool

    init(_ text: String) throws(CommandLineError) {
        var parts: [Part] = []
        var literal: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\\") {
                guard let escaped = EscapedText.escape(&rest) else {
                    throw .badValue(
                        option: "--format", value: text,
                        reason: "a backslash stands before n, t, r, 0, \\ or xHH")
                }
                literal.append(escaped)
            } else if byte == UInt8(ascii: "%") {
                guard let letter = rest.popFirst(), let part = Self.part(letter) else {
                    throw .badValue(option: "--format", value: text, reason: Self.help)
                }
                if part == .bytes([letter]) {
                    literal.append(letter)
                    continue
                }
                if !literal.isEmpty { parts.append(.bytes(literal)) }
                literal = []
                parts.append(part)
            } else {
                literal.append(byte)
            }
        }
        if !literal.isEmpty { parts.append(.bytes(literal)) }
        self.parts = parts
        hasKey = parts.contains(.key) || parts.contains(.keyByteCount)
        hasValue = [Part.value, .valueByteCount, .valueByteCountBinary].contains { parts.contains($0) }
        hasHeaders = parts.contains(.headers)
    }

    private static func part(_ letter: UInt8) -> Part? {
        switch letter {
        case UInt8(ascii: "k"): .key
        case UInt8(ascii: "v"), UInt8(ascii: "s"): .value
        case UInt8(ascii: "K"): .keyByteCount
        case UInt8(ascii: "S"): .valueByteCount
        case UInt8(ascii: "R"): .valueByteCountBinary
        case UInt8(ascii: "o"): .offset
        case UInt8(ascii: "p"): .partition
        case UInt8(ascii: "t"): .topic
        case UInt8(ascii: "T"): .timestamp
        case UInt8(ascii: "D"): .time
        case UInt8(ascii: "h"): .headers
        case UInt8(ascii: "%"): .bytes([letter])
        default: nil
        }
    }

    /// Appends a formatted record, and copies only what the format needs.
    func append(_ view: borrowing RecordView, _ partition: TopicPartition, to output: inout [UInt8]) {
        if hasHeaders { return append(Record(view), partition, to: &output) }
        var record = Record(offset: view.offset, timestamp: view.timestamp)
        if hasKey, let key = view.key { record.key = [UInt8](copying: key) }
        if hasValue, let value = view.value { record.value = [UInt8](copying: value) }
        append(record, partition, to: &output)
    }

    func append(
        _ record: Record, _ partition: TopicPartition, isForTerminal: Bool = false, to output: inout [UInt8]
    ) {
        func shown(_ bytes: [UInt8]) -> [UInt8] {
            isForTerminal ? Array(ReadableBytes.text(bytes).utf8) : bytes
        }
        for part in parts {
            switch part {
            case .bytes(let bytes): output += bytes
            case .key: if let key = record.key { output += shown(key) }
            case .value: if let value = record.value { output += shown(value) }
            case .keyByteCount: output += Array(String(record.key?.count ?? -1).utf8)
            case .valueByteCount: output += Array(String(record.value?.count ?? -1).utf8)
            case .valueByteCountBinary:
                let count = UInt32(bitPattern: Int32(record.value?.count ?? -1))
                for shift: UInt32 in [24, 16, 8, 0] {
                    output.append(UInt8(truncatingIfNeeded: count >> shift))
                }
            case .offset: output += Array(String(record.offset.rawValue).utf8)
            case .partition: output += Array(String(partition.partition).utf8)
            case .topic: output += Array(partition.topic.utf8)
            case .timestamp: output += Array(String(record.timestamp.rawValue).utf8)
            case .time:
                let text = CalendarTime.text(ofMilliseconds: record.timestamp.rawValue)
                output += Array((text ?? String(record.timestamp.rawValue)).utf8)
            case .headers: appendHeaders(record, shown, to: &output)
            }
        }
    }

    /// Headers as kcat prints them, `name=value,name=value`; a null value is `NULL`.
    private func appendHeaders(_ record: Record, _ shown: ([UInt8]) -> [UInt8], to output: inout [UInt8]) {
        for (index, header) in record.headers.enumerated() {
            if index > 0 { output.append(UInt8(ascii: ",")) }
            output += shown(header.key)
            output.append(UInt8(ascii: "="))
            output += header.value.map(shown) ?? Array("NULL".utf8)
        }
    }
}
