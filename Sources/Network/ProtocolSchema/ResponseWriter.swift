/// Writes what a broker needs of every API beyond its bytes: the error codes of a response, its throttle
/// time, and the response that rejects a request.
extension SwiftWriter {
    mutating func responseExtensions(of schema: Schema) throws(SchemaError) {
        let (request, response) = (schema.messages[0], schema.messages[1])
        let (top, name) = (response.structures[0], SwiftNames.type(response.name))
        if top.fields.contains(where: { $0.name == "throttleTimeMs" }) {
            add("")
            add("extension \(name): ThrottledResponse {}")
        }
        if response.hasErrorCodes(top) {
            add("")
            block("extension \(name): CodedResponse") { writer in
                writer.block("public var errorCodes: [ErrorCode]") { writer in
                    writer.add("var codes: [ErrorCode] = []")
                    writer.collectErrorCodes(of: top, response, prefix: "", level: 1)
                    writer.add("return codes")
                }
            }
        }
        guard let body = try ErrorResponseBody(schema).lines() else { return }
        add("")
        block("extension \(SwiftNames.type(request.name))") { writer in
            writer.comment("The response that rejects the whole request with an error.")
            writer.function("public func errorResponse(_ code: ErrorCode) -> Response?") { writer in
                for line in body { writer.add(line) }
            }
        }
    }

    /// The codes of a structure come before those of its lists, so the first error is the most general one.
    private mutating func collectErrorCodes(
        of structure: Structure, _ message: MessageSchema, prefix: String, level: Int
    ) {
        for field in structure.fields where field.meaning == .errorCode {
            add("codes.append(\(prefix)\(field.property))")
        }
        for field in structure.fields {
            guard let inner = message.structure(of: field), message.hasErrorCodes(inner) else { continue }
            let (value, item) = (prefix + field.property, "item\(level)")
            let head: String
            switch (field.isList, field.nullable != nil) {
            case (true, false): head = "for \(item) in \(value)"
            case (true, true): head = "for \(item) in \(value) ?? []"
            case (false, true): head = "if let \(item) = \(value)"
            case (false, false):
                collectErrorCodes(of: inner, message, prefix: value + ".", level: level)
                continue
            }
            block(head) { $0.collectErrorCodes(of: inner, message, prefix: item + ".", level: level + 1) }
        }
    }
}

extension MessageSchema {
    /// The structure that a field holds, alone or in a list.
    func structure(of field: Field) -> Structure? { field.structureName.flatMap { structure($0) } }

    /// Whether the structure or one inside it has an error code.
    fileprivate func hasErrorCodes(_ outer: Structure) -> Bool {
        outer.fields.contains { field in
            field.meaning == .errorCode || structure(of: field).map(hasErrorCodes) == true
        }
    }
}

extension Field {
    /// The name of its property in Swift.
    var property: String { SwiftNames.escaped(SwiftNames.property(name)) }

    var isList: Bool { if case .array = type { true } else { false } }
}
