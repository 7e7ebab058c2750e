internal import KafkaProtocol
internal import Schemas
internal import TextFormats

/// Confluent's REST interface. Its routes and parameters belong to the module Schemas, so this one endpoint
/// passes all of them to the node, and is not part of the OpenAPI document.
enum RegistryEndpoint {
    private static let contentType = "application/vnd.schemaregistry.v1+json"

    /// Other paths below `/v1` are meant for `/api/v1`, and get that hint.
    fileprivate static func owns(_ parts: [String]) -> Bool {
        parts.first == "v1" ? parts == ["v1", "metadata", "id"] : RegistryRoute.isRoot(parts.first ?? "")
    }

    /// Nil for a path that is not the registry's.
    static func find(_ method: String, _ given: [String]) -> Endpoint? {
        // Clients append paths to a URL that may end with a slash. An empty subject stays an error.
        let parts = Array(given.drop(while: \.isEmpty))
        guard let root = parts.first, owns(parts) else { return nil }
        let begin: @Sendable (Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> = {
            call throws(RequestRefusal) in try pass(call, parts)
        }
        var endpoint = Endpoint(
            method, "/" + root, "schemaRegistry", "", waiting: begin, answer: .text(type: contentType))
        endpoint.takesAnyParameter = true
        return endpoint
    }

    /// Clients check with this request whether a registry is there. Browsers get the console.
    static func answerAtRoot(_ request: HTTPRequest) -> HTTPAnswer? {
        guard request.method == "GET", ["/", "//"].contains(request.path),
            request.acceptedTypes?.contains("text/html") != true
                || request.acceptedTypes?.hasPrefix(contentType) == true
        else { return nil }
        return HTTPAnswer(status: 200, contentType: contentType(for: request), body: Array("{}".utf8))
    }

    private static func contentType(for request: HTTPRequest) -> String {
        request.acceptedTypes?.hasPrefix("application/json") == true ? "application/json" : contentType
    }

    private static func pass(_ call: Call, _ parts: [String]) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        var request = SchemaRegistryRequest(method: call.request.method, path: parts, body: call.body)
        for (name, encoded) in call.request.query {
            guard let value = PercentText.decode(encoded) else { throw EndpointTable.undecodable(encoded) }
            request.parameters.append(.init(name: name, value: value))
        }
        let type = contentType(for: call.request)
        return try call.begin(request, version: 0).map { response, _ throws(RequestRefusal) in
            try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "the cluster")
            var answer = HTTPAnswer(status: Int(response.status), contentType: type, body: response.body)
            // A schema's text is a user's, and must not be taken for a page or a script.
            answer.headers = [("X-Content-Type-Options", "nosniff")]
            return answer
        }
    }
}

extension RequestRefusal {
    /// The answer in the form that the clients of a path expect.
    func answer(at path: String) -> HTTPAnswer {
        var answer = answer
        guard RegistryEndpoint.owns(path.split(separator: "/").map { String($0) }) else {
            return answer
        }
        answer.body = RegistryResponse.failure(status: status, code: status, "\(message) \(hint)").body
        return answer
    }
}
