internal import Base
internal import TextFormats

/// The OpenAPI 3.1 document, made from the endpoints that are served.
enum OpenAPIDocument {
    /// Refusals that every endpoint may answer with.
    private static let refusalsOfAll = [400, 405, 500, 503]

    static let bytes = make(server: "/")

    /// - Parameter server: the path that all others are below.
    static func make(server: String) -> [UInt8] {
        var json = JSONText()
        json.object { json in
            json.field("openapi", "3.1.0")
            json.object("info") { json in
                json.field("title", "dmq")
                json.field("version", "1")
                json.field(
                    "description",
                    "Topics, records, groups and the state of a dmq cluster, for people and scripts. "
                        + "Every listener serves it beside Kafka's protocol.")
            }
            json.array("servers") { json in json.object { $0.field("url", server) } }
            json.object("paths") { writePaths(&$0) }
            json.object("components") { json in
                json.object("schemas") { json in
                    for (name, schema) in SchemaTable.all { schema.write(name, &json) }
                }
            }
        }
        return json.bytes
    }

    private static func writePaths(_ json: inout JSONText) {
        var paths: [String] = []
        for endpoint in EndpointTable.all where !paths.contains(endpoint.path) { paths.append(endpoint.path) }
        for path in paths {
            json.object(path) { json in
                for endpoint in EndpointTable.all where endpoint.path == path {
                    json.object(endpoint.method.lowercased()) { write(endpoint, &$0) }
                }
            }
        }
    }

    private static func write(_ endpoint: Endpoint, _ json: inout JSONText) {
        json.field("operationId", endpoint.name)
        json.field("summary", endpoint.summary)
        if !endpoint.parameters.isEmpty {
            json.array("parameters") { json in
                for parameter in endpoint.parameters { json.object { write(parameter, &$0) } }
            }
        }
        if let body = endpoint.body {
            json.object("requestBody") { json in
                json.field("required", true)
                json.object("content") { json in
                    json.object("application/json") { body.write("schema", &$0) }
                }
            }
        }
        json.object("responses") { json in
            json.object(String(endpoint.status)) { write(endpoint.answer, endpoint.summary, &$0) }
            var refusals = refusalsOfAll + endpoint.refusals
            if !endpoint.isOpen { refusals += [401, 403] }
            if endpoint.method != "GET" { refusals.append(413) }
            for status in Set(refusals).sorted() where status != endpoint.status {
                json.object(String(status)) { json in
                    write(.json(.named("Error")), "Refused, and what to do.", &json)
                }
            }
        }
    }

    private static func write(_ content: Endpoint.Content, _ meaning: String, _ json: inout JSONText) {
        json.field("description", meaning)
        json.object("content") { json in
            switch content {
            case .json(let schema): json.object("application/json") { schema.write("schema", &$0) }
            case .text(let type): json.object(type) { _ in }
            }
        }
    }

    private static func write(_ parameter: Parameter, _ json: inout JSONText) {
        json.field("name", parameter.name)
        json.field("in", parameter.place.rawValue)
        json.field("required", parameter.place == .path)
        var description = parameter.summary
        if case .integer(_, let measure) = parameter.kind, let spellings = measure.spellings {
            description += "; \(spellings)"
        }
        json.field("description", description)
        json.object("schema") { json in
            switch parameter.kind {
            case .text: json.field("type", "string")
            case .choice(let words):
                json.field("type", "string")
                json.array("enum") { json in for word in words { json.value(word) } }
                if let standard = parameter.standard { json.field("default", standard) }
            case .integer(let range, _):
                json.field("type", "integer")
                json.field("minimum", range.lowerBound)
                if range.upperBound != .max { json.field("maximum", range.upperBound) }
                if let standard = parameter.standard { json.field("default", rawJSON: standard) }
            }
        }
    }
}
