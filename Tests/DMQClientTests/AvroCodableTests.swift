import AvroFormat
import Foundation
import SchemaFormat
import Testing
import TextFormats

@testable import DMQClient

@Suite("Codable types as Avro")
struct AvroCodableTests {
    /// Schemas and JSON have single quotes here.
    private func schema(_ text: String) throws -> AvroSchema {
        try AvroSchema(text.replacing("'", with: "\""))
    }

    private func converted<Result: Decodable>(_ value: some Encodable, _ type: String) throws -> Result {
        let schema = try schema(type)
        let payload = try schema.payload(of: AvroValueEncoder.value(of: value))
        return try AvroValueDecoder(schema.value(of: payload.span.bytes, writtenWith: schema)).decode(
            Result.self)
    }

    private func expect<Value: Codable & Equatable>(
        _ value: Value, _ type: String, shows expected: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let payload = try schema(type).payload(of: AvroValueEncoder.value(of: value))
        var json = JSONText()
        try schema(type).decode(payload.span.bytes, into: &json)
        #expect(json.text.replacing("\"", with: "'") == expected, sourceLocation: sourceLocation)
        #expect(try converted(value, type) == value, sourceLocation: sourceLocation)
    }

    @Test("the types of Swift and Foundation have their Avro types")
    func scalars() throws {
        let money = "{'type':'bytes','logicalType':'decimal','precision':30,'scale':2}"
        let id = "0a0b0c0d-0405-0607-0809-0a0b0c0d0e0f"
        try expect(true, "'boolean'", shows: "true")
        try expect(UInt16.max, "'int'", shows: "65535")
        try expect(Float(0.1), "'float'", shows: "0.1")
        try expect(-Double.infinity, "'double'", shows: "'-Infinity'")
        try expect([UInt8]([1, 2]), "'bytes'", shows: "'0x0102'")
        try expect([UInt8]([1, 2]), "{'type':'array','items':'int'}", shows: "[1,2]")
        try expect(Data([255]), "{'type':'fixed','name':'F','size':1}", shows: "'0xff'")
        try expect([String](), "['bytes',{'type':'array','items':'string'}]", shows: "[]")
        try expect(Decimal(string: "-12345678901234567890.1"), money, shows: "'-12345678901234567890.10'")
        try expect(0.1, money, shows: "'0.10'")
        try expect(URL(string: "a:b"), "'string'", shows: "'a:b'")
        try expect(UUID(uuidString: id), "'string'", shows: "'\(id)'")
        try expect(
            UUID(uuidString: id), "{'type':'fixed','name':'F','size':16,'logicalType':'uuid'}",
            shows: "'\(id)'")
        try expect(
            Date(timeIntervalSince1970: 1_700_000_000.123),
            "['null',{'type':'long','logicalType':'timestamp-millis'}]",
            shows: "'2023-11-14T22:13:20.123Z'")
        try expect(
            Date(timeIntervalSince1970: -86_400), "{'type':'int','logicalType':'date'}", shows: "'1969-12-31'"
        )
        try expect(
            ["d": 1, "c": nil, "b": 3, "a": 4], "['null',{'type':'map','values':['null','int']}]",
            shows: "{'a':4,'b':3,'c':null,'d':1}")
    }

    private enum Color: String, Codable { case red = "RED" }

    private struct Paid: Codable, Equatable {
        var cents: Int?
        var color: Color?
    }

    private enum Event: Codable, Equatable {
        case paid(Paid)
        case refunded(cents: Int)
        case long(Int)
    }

    private let events = """
        ['int','long',{'type':'record','name':'a.Refunded','fields':[{'name':'cents','type':'int'},
        {'name':'color','type':['null',{'type':'enum','name':'Color','symbols':['RED']}],'default':null}]},
        {'type':'record','name':'a.Paid','fields':[{'name':'cents','type':['int','null'],'default':5},
        {'name':'color','type':['null','string','Color']}]}]
        """

    @Test("the names of types and cases select the branches of unions, and nil is not the default")
    func unions() throws {
        try expect(
            Paid(cents: 1, color: .red), events, shows: "{'a.Paid':{'cents':1,'color':{'a.Color':'RED'}}}")
        try expect(Event.paid(Paid()), events, shows: "{'a.Paid':{'cents':null,'color':null}}")
        try expect(Event.refunded(cents: 2), events, shows: "{'a.Refunded':{'cents':2,'color':null}}")
        try expect(Event.long(3), events, shows: "{'long':3}")
    }

    /// Uses the containers that synthesized code does not.
    private struct Nested: Codable, Equatable {
        enum Key: CodingKey { case list, number }

        var numbers = [1, 2, 3, 4, 5]

        init() {}

        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Key.self)
            var list = try fields.nestedUnkeyedContainer(forKey: .list)
            #expect(try [list.decodeNil(), list.decodeNil()] == [true, false])
            var inner = try list.nestedUnkeyedContainer()
            numbers = try [
                inner.decode(Int.self),
                list.nestedContainer(keyedBy: Key.self).decode(Int.self, forKey: .number),
                Int(from: list.superDecoder()), Int(from: fields.superDecoder()),
                Int(from: fields.superDecoder(forKey: .number)),
            ]
            #expect(throws: DecodingError.self) { try list.decodeNil() }
        }

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: Key.self)
            var list = fields.nestedUnkeyedContainer(forKey: .list)
            try list.encodeNil()
            var inner = list.nestedUnkeyedContainer()
            var map = list.nestedContainer(keyedBy: Key.self)
            try inner.encode(numbers[0])
            try map.encode(numbers[1], forKey: .number)
            try numbers[2].encode(to: list.superEncoder())
            try numbers[3].encode(to: fields.superEncoder())
            try numbers[4].encode(to: fields.superEncoder(forKey: .number))
        }
    }

    @Test("handwritten conformances can nest containers")
    func containers() throws {
        let item = "['null','int',{'type':'array','items':'int'},{'type':'map','values':'int'}]"
        try expect(
            Nested(), "{'type':'map','values':['int',{'type':'array','items':\(item)}]}",
            shows: "{'list':[null,[1],{'map':{'number':2}},3],'number':5,'super':4}")
    }

    private final class Link: Encodable {
        var next: Link?
    }

    @Test("values that do not fit are refused, not cut")
    func refusals() throws {
        #expect(throws: SchemaError.self) { try converted(UInt64.max, "'long'") as Int }
        #expect(throws: SchemaError.self) { try converted(Date(timeIntervalSince1970: 0), "'long'") as Int }
        #expect(throws: DecodingError.self) { try converted(1, "'long'") as Date }
        #expect(throws: DecodingError.self) { try converted(1, "'long'") as Paid }
        let error = #expect(throws: DecodingError.self) {
            try converted(["k": [1, 300]], "{'type':'map','values':{'type':'array','items':'int'}}")
                as [String: [Int8]]
        }
        let path: [any CodingKey] =
            if case .typeMismatch(_, let context) = error { context.codingPath } else { [] }
        #expect(path.map(\.stringValue) == ["k", "1"])
        let cycle = Link()
        cycle.next = cycle
        defer { cycle.next = nil }
        #expect(throws: SchemaError.self) { try AvroValueEncoder.value(of: cycle) }
    }
}
