import AvroFormat
import SchemaFormat
import Testing

@Suite("Limits of Avro schemas and payloads")
struct AvroLimitTests {
    private func isBeyondLimit<Result>(_ body: () throws -> Result) -> Bool {
        do {
            _ = try body()
        } catch SchemaError.beyondLimit(let reason) {
            return reason.utf8.count < 300
        } catch {}
        return false
    }

    @Test("schemas are bounded in size and in depth, also through references")
    func schemas() throws {
        func nested(_ depth: Int) -> String {
            (0..<depth).reduce("'int'") { record(field("a", $0), name: "R\($1)") }
        }
        #expect(try schema(nested(100)).text(.normalized) == json(nested(100)))
        #expect(isBeyondLimit { try schema(nested(101)) })
        #expect(isBeyondLimit { try schema(array("'R99'"), references: [nested(100)]) })
        #expect(isBeyondLimit { try schema(String(repeating: "[", count: 100_000)) })
        #expect(isBeyondLimit { try schema("'int'" + String(repeating: " ", count: 1 << 20)) })
        #expect(isBeyondLimit { try schema(record(name: String(repeating: "a", count: 1001) + ".R")) })
    }

    @Test("values are bounded in depth")
    func depth() throws {
        let list = try schema(linkedList)
        let deepest = [UInt8](repeating: 2, count: 99) + [0]
        let text = try list.decoded(deepest)
        #expect(try list.resolved(text, from: list) == text)
        #expect(isBeyondLimit { try list.check([2] + deepest) })
        #expect(isBeyondLimit { try list.decoded([2] + deepest) })
        #expect(isBeyondLimit { try list.encoded("{'next':\(text)}") })
        #expect(isBeyondLimit { try schema(record(field("a", "'R'", "'default':{}"))).encoded("{}") })
    }

    @Test("a few bytes cannot cause much work")
    func work() throws {
        let nulls = try schema(array("'null'"))
        #expect(isBeyondLimit { try nulls.check([254, 255, 255, 255, 255, 127, 0]) })
        let doubling = try schema(
            (1..<50).reduce(record(name: "R0")) {
                record(
                    field("a", $0, "'default':{}"), field("b", "'R\($1 - 1)'", "'default':{}"), name: "R\($1)"
                )
            })
        #expect(isBeyondLimit { try doubling.decoded([]) })
        #expect(isBeyondLimit { try doubling.encoded("{}") })
        #expect(try doubling.incompatibilities(reading: doubling, policy: .strict) == [])
        let twins = try schema(record(field("a", "['R',\(record(field("a", "['R','S']"), name: "S"))]")))
        #expect(isBeyondLimit { try twins.encoded((0..<60).reduce("1") { inner, _ in "{'a':\(inner)}" }) })
    }

    @Test("long names and defaults cannot make a small input large")
    func size() throws {
        let named = try schema(array(record(field(String(repeating: "a", count: 1000), "'int'"))))
        #expect(isBeyondLimit { try named.decoded([128, 128, 8] + [UInt8](repeating: 0, count: 65_537)) })
        let long = String(repeating: "a", count: 200_000)
        let filled = try schema(array(record(field("a", "'string'", "'default':'\(long)'"))))
        #expect(isBeyondLimit { try filled.encoded("[\(String(repeating: "{},", count: 200)){}]") })
    }

    @Test("a comparison is bounded in its steps and its findings")
    func comparisons() throws {
        func union(_ namespace: String) throws -> AvroSchema {
            try schema("[\((0..<2100).map { record(name: "\(namespace).R\($0)") }.joined(separator: ","))]")
        }
        let (reader, writer) = (try union("a"), try union("b"))
        #expect(isBeyondLimit { try reader.incompatibilities(reading: writer, policy: .strict) })
        #expect(try schema("'int'").incompatibilities(reading: writer, policy: .strict).count == 20)
    }
}
