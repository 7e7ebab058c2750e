import OpenTelemetry
import ProtobufWire
import RecordFormat
import Testing

struct OpenTelemetryTests {
    @Test("a traceparent header is read by the rules of W3C Trace Context")
    func traceParents() {
        let (trace, span) = ("4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7")
        let zeros = String(repeating: "0", count: 16)
        for text in ["00-\(trace)-\(span)-01", "01-\(trace)-\(span)-00-more"] {
            #expect(TraceParent(Array(text.utf8))?.spanID == [0, 0xF0, 0x67, 0xAA, 0x0B, 0xA9, 2, 0xB7])
        }
        for text in [
            "", "00-\(trace)-\(span)-0", "00-\(trace)-\(span)-01-more", "01-\(trace)-\(span)-01more",
            "ff-\(trace)-\(span)-01", "00-\(trace.uppercased())-\(span)-01", "00-\(trace)-\(zeros)-01",
            "00-\(zeros)\(zeros)-\(span)-01", "00-\(trace)_\(span)-01",
        ] { #expect(TraceParent(Array(text.utf8)) == nil, "\(text)") }
    }

    /// Puts bytes into fields that contain each other, the outermost first.
    private func nested(_ fields: [Int], _ bytes: [UInt8]) -> [UInt8] {
        fields.reversed().reduce(bytes) { inner, field in
            var outer = ProtobufWriter()
            outer.write(field, bytes: inner)
            return outer.bytes
        }
    }

    private func labelled(_ bytes: [UInt8]) throws -> [UInt8] {
        try PushedMetrics.labelled(bytes, [("principal", "alice")], maximumByteCount: 1000)
    }

    @Test("numbers of fixed size are written little endian, and negative integers with ten bytes")
    func numbers() {
        var writer = ProtobufWriter()
        writer.write(1, fixed32: 0x0102)
        writer.write(2, fixed64: 0x0304)
        writer.write(3, packed: [5])
        writer.write(16, integer: -1)
        let fields: [[UInt8]] = [
            [0x0D, 2, 1, 0, 0], [0x11, 4, 3, 0, 0, 0, 0, 0, 0], [0x1A, 8, 5, 0, 0, 0, 0, 0, 0, 0], [0x80, 1],
            Array(repeating: 0xFF, count: 9), [1],
        ]
        #expect(writer.bytes == Array(fields.joined()))
    }

    @Test("a client keeps its own attributes, but cannot choose those of its identity")
    func identity() throws {
        func resource(_ principal: String) -> [UInt8] {
            var writer = ProtobufWriter()
            writer.write(1, attribute: "principal", principal)
            writer.write(1, attribute: "group_id", "billing")
            return nested([1, 1], writer.bytes)
        }
        #expect(try labelled(resource("admin") + resource("")) == resource("alice") + resource("alice"))
    }

    @Test("pushed metrics that a collector would refuse, or that grow too much, are refused")
    func refusals() throws {
        _ = try labelled(nested([1, 2, 2, 1], [0x61]))
        // A name that is not UTF-8, a name that is a number, half a bucket, a length beyond the end.
        for bytes in [
            nested([1, 2, 2, 1], [0xFF]), nested([1, 2, 2], [8, 1]),
            nested([1, 2, 2, 9, 1, 6], [0, 0, 0, 0]),
            nested([1, 2], [0x12, 5, 0]),
        ] { #expect(throws: ProtobufError.self) { try labelled(bytes) } }
        // A group, a varint of 65 bits, and field number zero.
        let overflow = [UInt8](repeating: 0x80, count: 9) + [2]
        for bytes in [[0x13, 0x14], [0x10] + overflow, [0, 0]] as [[UInt8]] {
            #expect(throws: ProtobufError.malformed) { try labelled(bytes) }
        }
        #expect(try labelled([0x10] + overflow.dropLast() + [1]).isEmpty)
        let arrays: [Int] = (0..<20).flatMap { _ in [5, 1] }
        #expect(throws: ProtobufError.tooDeep(position: 50)) {
            try labelled(nested([1, 1, 1, 2] + arrays, []))
        }
        let empty = (0..<100).flatMap { _ in nested([1], []) }
        #expect(throws: ProtobufError.tooLarge(maximumByteCount: 1000)) { try labelled(empty) }
    }
}
