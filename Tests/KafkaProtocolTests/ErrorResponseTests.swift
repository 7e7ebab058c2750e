import KafkaProtocol
import ProtocolSchema
import Testing

/// What the generator derives from a schema for the broker.
@Suite("Error codes, throttle times and error responses")
struct ErrorResponseTests {
    private static let code = ErrorCode.clusterAuthorizationFailed

    private func random<Whole: Message>(_ type: Whole.Type, _ version: Int16, seed: UInt64) throws -> Whole {
        var random = RandomMessage(seed: seed)
        let schema = try #require(SchemaFiles.messages["\(type.name)"])
        let bytes = random.bytes(of: schema, version: Int(version))
        return try Whole(decoding: bytes.span.bytes, version: version)
    }

    /// Found by reflection, which shares nothing with the generator.
    private func codes(in value: Any) -> [Int16] {
        if let code = value as? ErrorCode { return [code.rawValue] }
        return Mirror(reflecting: value).children.flatMap { codes(in: $0.value) }
    }

    @Test("every response lists all its error codes, and can be throttled if it has a throttle time")
    func traits() throws {
        func check<Response: ResponseMessage>(_ type: Response.Type) throws {
            for version in [type.versions.lowerBound, type.versions.upperBound] {
                let response = try random(type, version, seed: UInt64(version) + 1)
                let listed = (response as? any CodedResponse)?.errorCodes.map(\.rawValue)
                #expect(listed?.sorted() == codes(in: response).sorted(), "\(type.name)")
                let labels = Mirror(reflecting: response).children.map(\.label)
                #expect((response is any ThrottledResponse) == labels.contains("throttleTimeMilliseconds"))
            }
        }
        for type in MessageCatalog.responses { try check(type) }
    }

    @Test("an error response can be written in the version of its request, and reports no success")
    func versions() throws {
        var count = 0
        func check<Request: RequestMessage>(_ type: Request.Type) throws {
            for version in type.versions {
                let request = try random(type, version, seed: UInt64(version) + 1)
                guard let response = request.errorResponse(Self.code) else { continue }
                #expect(throws: Never.self, "\(type.name) \(version)") {
                    try response.encoded(version: version)
                }
                #expect(codes(in: response).allSatisfy { $0 == Self.code.rawValue }, "\(type.name)")
                count += 1
            }
        }
        for type in MessageCatalog.requests { try check(type) }
        #expect(count > 100)
    }

    @Test("an error response repeats the parts of the request that the schema names")
    func sources() {
        let (code, message) = (Self.code, Self.code.message)
        let moves = AlterReplicaLogDirsRequest(dirs: [
            .init(path: "/a", topics: [.init(name: "x", partitions: [4])]),
            .init(path: "/b", topics: [.init(name: "y")]),
        ])
        let moved = AlterReplicaLogDirsResponse(results: [
            .init(topicName: "x", partitions: [.init(partitionIndex: 4, errorCode: code)]),
            .init(topicName: "y"),
        ])
        #expect(moves.errorResponse(code) == moved)

        let users = AlterUserScramCredentialsRequest(
            deletions: [.init(name: "b")], upsertions: [.init(name: "a"), .init(name: "b")])
        let rejected = AlterUserScramCredentialsResponse(
            results: ["a", "b"].map { .init(user: $0, errorCode: code, errorMessage: message) })
        #expect(users.errorResponse(code) == rejected)

        let quotas = DescribeClientQuotasResponse(errorCode: code, errorMessage: message, entries: nil)
        #expect(DescribeClientQuotasRequest().errorResponse(code) == quotas)
        // Its error code exists only from version 7 on.
        #expect(FetchRequest().errorResponse(code) == nil)
    }

    @Test(
        "a wrong source or field of dmq is refused",
        arguments: [
            ("", "    a: int8 0+ from missing\n", "has no field missing"),
            ("    a: [int8] 0+\n", "    a: int8 0+ from a\n", "both be lists"),
            ("    a: int8 0+ from a\n", "", "for responses"),
            ("    dmq a: int64 tag 5\n", "", "begin at 10000"),
            ("    dmq a: float64 tag 10000\n", "", "a field of dmq is"),
            ("    dmq a: int64 tag 10000\n", "", "needs a comment"),
            ("    dmq a: int64 tag 10000\n    dmq b: empty tag 10000\n", "", "a tag twice"),
            ("    dmq a: int64 tag 10000\n", "    dmq a: int64 tag 10001\n", "another tag or layout"),
            ("    a: A 0\n        dmq b: empty tag 10000\n", "", "no flexible version"),
        ])
    func faults(request: String, response: String, reason: String) {
        let text = "api Try 1\nrequest 0-1 flexible 1+\n\(request)response 0-1 flexible 1+\n\(response)"
        #expect {
            try GeneratedFiles.all(from: ["Try.schema": text])
        } throws: { ($0 as? SchemaError)?.reason.contains(reason) == true }
    }
}
