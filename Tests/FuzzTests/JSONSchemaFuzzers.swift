import JSONSchemaFormat
import SchemaFormat
import TextFormats

/// JSON Schemas, their patterns and their records.
let jsonSchemaFuzzers = [
    Fuzzer(name: "json-schema", seeds: { schemas.map { Array($0.utf8) } }, run: fuzzSchema),
    Fuzzer(name: "json-schema-pattern", seeds: { patterns.map { Array($0.utf8) } }, run: fuzzPattern),
    Fuzzer(name: "json-schema-record", seeds: { records.map { Array($0.utf8) } }, run: fuzzRecord),
]

private let schemas: [String] = [
    """
    {"$id":"app://x/a/b","type":"object","required":["a"],"dependencies":{"a":["b"],"b":{"minProperties":2}},
    "properties":{"a":{"$ref":"../a/b#/definitions/n~0"},"b":{"oneOf":[{"type":"null"},{"$ref":"#"}]}},
    "patternProperties":{"^x":{"maxLength":3}},"definitions":{"n~":{"multipleOf":0.25,"maximum":1e3}}}
    """,
    """
    {"$schema":"https://json-schema.org/draft/2020-12/schema","$dynamicAnchor":"n","uniqueItems":true,
    "prefixItems":[{"enum":[1.0,{"a":[]}]}],"contains":{"not":{"const":2}},"if":{"minItems":2},"then":true,
    "unevaluatedItems":{"anyOf":[{"type":["integer","string"]},{"$dynamicRef":"#n"}]}}
    """,
]
private let patterns: [String] = [
    #"^(?=a)([\w-.\S]{1,3}|\s)+\1$"#, #"(?i)\Qa\E\p{Letter}\ud83d\ude00?\u{41}*"#,
]
private let records: [String] = [#"{"a":12.5e1,"b":{"a":-0,"b":null},"x":"é\n"}"#, #"[1,"a",[{"a":[]},3]]"#]
private let parsedSchemas = Result { try schemas.map { try JSONSchema($0, references: []) } }

private func fuzzSchema(_ input: [UInt8]) throws {
    let schema = try JSONSchema(String(decoding: input, as: UTF8.self), references: [])
    let printed = schema.text(.canonical)
    let copy = try JSONSchema(printed, references: [])
    if copy.text(.canonical) != printed { throw FuzzFailure("the canonical form changes when it is read") }
    if let reason = try copy.incompatibilities(reading: schema, policy: .strict).first {
        throw FuzzFailure("the schema cannot read its own records: \(reason)")
    }
    for other in try parsedSchemas.get() { _ = try schema.incompatibilities(reading: other, policy: .strict) }
    for record in records {
        let payload = Array(record.utf8)
        try? schema.validate(payload.span.bytes)
    }
}

private func fuzzPattern(_ input: [UInt8]) throws {
    let pattern = String(decoding: input, as: UTF8.self)
    let schema = try JSONSchema("{\"pattern\":\(OrderedJSON.text(pattern).printed)}", references: [])
    for text in ["", "aaaa aé😀", pattern] { _ = try? schema.encode(.text(text), message: nil) }
}

private func fuzzRecord(_ input: [UInt8]) throws {
    for schema in try parsedSchemas.get() {
        var json = JSONText()
        try schema.decode(input.span.bytes, into: &json)
        let isValid = (try? schema.validate(input.span.bytes)) != nil
        let value = try OrderedJSON.parse(json.bytes, maximumDepth: SchemaLimits.depth)
        do {
            if try schema.encode(value, message: nil) == json.bytes, isValid { continue }
        } catch {
            // The compact record has a smaller budget.
            guard isValid, case .invalidData = error else { continue }
        }
        throw FuzzFailure("the record or its validity changes when it is decoded and encoded")
    }
}
