internal import KafkaProtocol
package import TextFormats

extension Admin {
    /// Makes one call of the schema registry's REST interface, over a connection of this client. A call whose
    /// connection fails is sent again.
    /// - Parameter path: its parts, without percent escapes.
    /// - Returns: also the registry's refusals, whose JSON has `error_code` and `message`.
    package func callRegistry(
        _ method: String, _ path: [String], parameters: [(name: String, value: String)] = [],
        body: [UInt8] = []
    ) async throws(ClientError) -> (status: Int, json: OrderedJSON) {
        let request = SchemaRegistryRequest(
            method: method, path: path, parameters: parameters.map { .init(name: $0.name, value: $0.value) },
            body: body)
        let response = try await ask(
            request, to: .any,
            refusal: { response, name in
                Self.failure(
                    .schemaRegistry, name, "the schema registry", response.errorCode, response.errorMessage)
            }, { response, _ in response })
        // The text of a Protobuf schema is the only body that is no JSON.
        let json = try? OrderedJSON.parse(response.body, maximumDepth: 32)
        return (Int(response.status), json ?? .text(String(decoding: response.body, as: UTF8.self)))
    }
}
