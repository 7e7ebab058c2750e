/// The statements of `errorResponse` for one API.
///
/// They set every `errorCode` and `errorMessage` of the response, and of the list elements that `from`
/// creates. All other fields keep their defaults unless they have a `from`.
struct ErrorResponseBody {
    /// A Swift expression for a part of the request.
    private struct Value {
        var text: String
        /// Of the value or its elements; nil for numbers and strings.
        var structure: Structure?
        var isList = false
    }

    private let file: String
    private let request: MessageSchema
    private let response: MessageSchema

    init(_ api: Schema) {
        file = api.name + ".schema"
        request = api.messages[0]
        response = api.messages[1]
    }

    /// Nil if the response lacks an error code of its own in some version, and has no `from`: a client would
    /// take such a response for a success.
    func lines() throws(SchemaError) -> [String]? {
        let top = response.structures[0]
        let canFail = top.fields.contains { field in
            field.source != nil
                || field.name == "errorCode" && response.versions.allSatisfy(field.versions.contains)
        }
        if !canFail { return nil }
        let whole = Value(text: "self", structure: request.structures[0])
        return ["var response = Response()"] + (try assignments(to: "response", top, from: whole, level: 1))
            + ["return response"]
    }

    private func assignments(
        to target: String, _ structure: Structure, from origin: Value, level: Int
    ) throws(SchemaError) -> [String] {
        var lines: [String] = []
        for field in structure.fields {
            let place = "\(target).\(field.property)"
            if field.name == "errorCode" { lines.append("\(place) = code") }
            if field.name == "errorMessage" { lines.append("\(place) = code.message") }
            guard let source = field.source else { continue }
            guard var value = try value(source, from: origin, for: field) else {
                lines.append("\(place) = \(field.nullable == nil ? "[]" : "nil")")
                continue
            }
            if value.isList != field.isList {
                throw failure(field, "\(field.name) and its source must both be lists, or neither")
            }
            if case .union = source {
                // In a statement of its own, to keep the lines short.
                lines.append("let names\(level) = \(value.text)")
                value.text = "NameSet(names\(level)).sorted()"
            }
            guard field.isList, let inner = response.structure(of: field) else {
                lines.append("\(place) = \(value.text)")
                continue
            }
            let (asked, result) = ("asked\(level)", "result\(level)")
            let element = Value(text: asked, structure: value.structure)
            let body = try assignments(to: result, inner, from: element, level: level + 1)
            let isUsed = inner.fields.contains { $0.source != nil && $0.source != .nothing }
            lines.append("\(place) = \(value.text).map { \(isUsed ? asked : "_") in")
            lines.append("    var \(result) = Response.\(SwiftNames.type(inner.name))()")
            lines += (body + ["return \(result)"]).map { "    " + $0 } + ["}"]
        }
        return lines
    }

    /// Nil for `from nothing`.
    private func value(
        _ source: FieldSource, from origin: Value, for field: Field
    ) throws(SchemaError) -> Value? {
        switch source {
        case .nothing: return nil
        case .element: return origin
        case .path(let names): return try follow(names, from: origin, for: field)
        case .union(let paths):
            var lists: [String] = []
            for names in paths { lists.append(try follow(names, from: origin, for: field).text) }
            return Value(text: lists.joined(separator: " + "), isList: true)
        }
    }

    private func follow(_ names: [String], from origin: Value, for field: Field) throws(SchemaError) -> Value
    {
        var value = origin
        for name in names {
            guard let step = value.structure?.fields.first(where: { $0.name == name }) else {
                throw failure(field, "\(value.structure?.name ?? "the element") has no field \(name)")
            }
            let mayBeNull = step.isList && step.nullable != nil
            let member = (value.isList ? "$0" : value.text) + "." + step.property
            var text = mayBeNull ? "(\(member) ?? [])" : member
            if value.isList { text = "\(value.text).\(step.isList ? "flatMap" : "map")({ \(text) })" }
            value = Value(
                text: text, structure: request.structure(of: step), isList: value.isList || step.isList)
        }
        return value
    }

    private func failure(_ field: Field, _ reason: String) -> SchemaError {
        SchemaError(file: file, line: field.line, reason: reason)
    }
}
