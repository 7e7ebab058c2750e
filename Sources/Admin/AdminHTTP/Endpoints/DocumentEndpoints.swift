/// The description of the interface.
enum DocumentEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/openapi.json", "getDocument", "This document.",
            answer: .text(type: "application/json")
        ) { call throws(RequestRefusal) in
            let prefix = call.request.origin.pathPrefix
            let body = prefix.isEmpty ? OpenAPIDocument.bytes : OpenAPIDocument.make(server: prefix)
            return HTTPAnswer(status: 200, body: body)
        }
    ]
}
