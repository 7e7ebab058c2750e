import AvroFormat
import SchemaFormat
import TextFormats

/// Avro schemas, payloads, and the JSON that is encoded to payloads.
let avroFuzzers = [
    Fuzzer(
        name: "avro-schema", seeds: { [orderSchema, listSchema].map { Array($0.utf8) } }, run: fuzzSchema),
    Fuzzer(name: "avro-payload", seeds: { orders.map { (try? encoded($0)) ?? [] } }, run: fuzzPayload),
    Fuzzer(name: "avro-value", seeds: { orders }, run: fuzzValue),
]

private let listSchema = """
    {"type":"record","name":"L","p":1.5e9,"fields":[{"name":"n","type":["null","L"],"default":null}]}
    """

private let orderSchema = """
    {"type":"record","name":"shop.Order","aliases":["Sale"],"fields":[
    {"name":"at","type":{"type":"long","logicalType":"timestamp-micros"},"default":0},
    {"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2},"default":"a"},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]},"default":"NEW"},
    {"name":"notes","type":["null",{"type":"map","values":["string","float"]}],"default":null},
    {"name":"parts","default":[],"type":{"type":"array","items":["boolean","double","Order",
    {"type":"int","logicalType":"time-millis"},{"type":"fixed","name":"Code","size":2}]}}]}
    """

private let orders: [[UInt8]] = [
    #"{"at":"2026-01-31T23:59:59.123456Z","sum":-12.5e1,"notes":{"map":"é","b":0.1}}"#,
    #"{"state":"PAID","parts":[true,1.5,"12:00:01.5",{"shop.Code":"0x00ff"},{"parts":[{}]}]}"#,
].map { Array($0.utf8) }

private let order = Result { try AvroSchema(orderSchema) }

private func encoded(_ text: [UInt8]) throws -> [UInt8] {
    try order.get().encode(OrderedJSON.parse(text, maximumDepth: 300), message: nil)
}

private func decoded(_ payload: [UInt8], _ schema: AvroSchema) throws -> [UInt8] {
    var json = JSONText()
    try schema.decode(payload.span.bytes, into: &json)
    return json.bytes
}

private func fuzzSchema(_ input: [UInt8]) throws {
    let schema = try AvroSchema(String(decoding: input, as: UTF8.self))
    for form in [SchemaForm.canonical, .normalized] {
        guard let stored = try? AvroSchema(schema.text(form)),
            try stored.incompatibilities(reading: schema, policy: .strict).isEmpty
        else { throw FuzzFailure("the \(form) form is another schema, or none") }
    }
    _ = try schema.incompatibilities(reading: order.get(), policy: .strict)
    _ = try? decoded(schema.encode(.object(OrderedFields()), message: nil), schema)
    let payload = try encoded(orders[1])
    _ = try? schema.value(of: payload.span.bytes, writtenWith: order.get())
}

private func fuzzPayload(_ input: [UInt8]) throws {
    let schema = try order.get()
    let text = try? decoded(input, schema)
    do {
        try schema.validate(input.span.bytes)
    } catch {
        throw text == nil ? error : FuzzFailure("an invalid payload was decoded: \(error)")
    }
    guard let text, (try? schema.value(of: input.span.bytes, writtenWith: schema)) != nil else {
        throw FuzzFailure("a valid payload cannot be read")
    }
    do {
        if try decoded(encoded(text), schema) != text {
            throw FuzzFailure("the JSON is encoded to another value")
        }
    } catch let error as SchemaError {
        // A JSONError is no failure: a map may repeat a key.
        throw FuzzFailure("the JSON cannot be encoded: \(error)")
    }
}

private func fuzzValue(_ input: [UInt8]) throws {
    let payload = try encoded(input)
    do {
        try fuzzPayload(payload)
    } catch {
        throw FuzzFailure("the encoded payload is refused: \(error)")
    }
}
