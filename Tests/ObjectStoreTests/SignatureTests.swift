import Testing

@testable import ObjectStore

/// The four examples of "Signature Calculations for the Authorization Header" in the API reference of S3.
@Suite struct SignatureTests {
    private func lines(_ request: SignedRequest, token: String? = nil) throws -> [String] {
        let keys = try Credentials(
            keyID: "AKIAIOSFODNN7EXAMPLE", secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
            sessionToken: token, origin: "the example")
        return request.headerLines(
            host: "examplebucket.s3.amazonaws.com", region: "us-east-1", keys, now: 1_369_353_600_000)
    }

    private func signature(_ request: SignedRequest) throws -> String {
        String(try lines(request).joined().suffix(64))
    }

    @Test("a ranged GET has AWS's published authorization")
    func get() throws {
        let request = SignedRequest(method: "GET", path: "/test.txt", headers: ["range": "bytes=0-9"])
        let expected = """
            authorization: AWS4-HMAC-SHA256 \
            Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, \
            SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, \
            Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41
            """
        #expect(try lines(request).last == expected)
    }

    @Test("a PUT with an encoded key has AWS's published signature")
    func put() throws {
        let address = try S3Address(bucket: "examplebucket", prefix: "", options())
        let request = SignedRequest(
            method: "PUT", path: address.path(of: "test$file.text"),
            headers: ["date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY"],
            contentHash: SignedRequest.hash("Welcome to Amazon S3."))
        #expect(try signature(request) == "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd")
    }

    @Test("queries have AWS's published signatures")
    func queries() throws {
        var request = SignedRequest(method: "GET", path: "/", query: ["lifecycle": ""])
        #expect(try signature(request) == "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543")
        request.query = ["prefix": "J", "max-keys": "2"]
        #expect(try signature(request) == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7")
    }

    @Test("a session token is sent and signed")
    func token() throws {
        let sent = try lines(SignedRequest(method: "GET", path: "/"), token: "a/b=")
        #expect(sent.dropLast().last == "x-amz-security-token: a/b=")
        #expect(sent.joined().contains(";x-amz-security-token,"))
    }
}
