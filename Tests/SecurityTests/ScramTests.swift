import Testing
import TextFormats

@testable import Security

private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

@Suite("SCRAM")
struct ScramTests {
    /// RFC 7677, section 3.
    private enum Vector {
        static let clientFirst = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"
        static let serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
        static let serverFirst =
            "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
        static let clientFinal =
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
            + "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        static let serverFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
        static let salt = Base64.bytes("W22ZaJ0SNY7soEsUEjb6gQ==") ?? []
    }

    private static func credential(
        _ mechanism: ScramMechanism = .sha256, _ password: String = "pencil"
    ) -> ScramCredential {
        ScramCredential(
            ScramKeys(mechanism, password: password, salt: Vector.salt, iterations: 4096), salt: Vector.salt,
            iterations: 4096)
    }

    private static func server(_ mechanism: ScramMechanism = .sha256, nonce: String? = nil) -> ScramServer {
        ScramServer(mechanism, nonce: nonce) { user in
            user == "user" ? .found(credential(mechanism)) : .decoy(credential(mechanism, "other"))
        }
    }

    private static func client(
        _ mechanism: ScramMechanism = .sha256, user: String = "user", _ password: String = "pencil",
        nonce: String? = nil
    ) -> ScramClient {
        ScramClient(mechanism, user: user, nonce: nonce) {
            ScramKeys(mechanism, password: password, salt: $0, iterations: $1)
        }
    }

    @Test("the server gives the answers of RFC 7677")
    func serverVector() throws {
        var server = Self.server(nonce: Vector.serverNonce)
        #expect(
            try server.respond(to: bytes(Vector.clientFirst)) == .challenge(bytes(Vector.serverFirst)))
        #expect(
            try server.respond(to: bytes(Vector.clientFinal))
                == .success(bytes(Vector.serverFinal), Principal(name: "user")))
        #expect(throws: SaslFailure.self) { try server.respond(to: bytes(Vector.clientFinal)) }
    }

    @Test("the client sends the messages of RFC 7677")
    func clientVector() throws {
        var client = Self.client(nonce: "rOprNGfwEbeRWgbNEkqO")
        #expect(try client.respond(to: nil) == bytes(Vector.clientFirst))
        #expect(try client.respond(to: bytes(Vector.serverFirst)) == bytes(Vector.clientFinal))
        #expect(try client.respond(to: bytes(Vector.serverFinal)) == nil)
    }

    /// The result of a login of `client` at `server`.
    private static func logIn(_ client: ScramClient, _ server: ScramServer) throws -> (Principal, Int) {
        var (client, server) = (client, server)
        var token = try client.respond(to: nil)
        var count = 0
        while let sent = token {
            count += 1
            switch try server.respond(to: sent) {
            case .challenge(let answer): token = try client.respond(to: answer)
            case .success(let answer, let principal, _):
                #expect(try client.respond(to: answer) == nil)
                return (principal, count)
            }
        }
        throw SaslFailure("the client had nothing more to say")
    }

    @Test("client and server agree with both hashes", arguments: ScramMechanism.allCases)
    func agree(mechanism: ScramMechanism) throws {
        let (principal, count) = try Self.logIn(Self.client(mechanism), Self.server(mechanism))
        #expect(principal == Principal(name: "user"))
        #expect(count == 2)
        #expect(throws: SaslFailure("wrong password of user user")) {
            try Self.logIn(Self.client(mechanism, "wrong"), Self.server(mechanism))
        }
    }

    @Test("an unknown user is challenged and fails with the final message, as a wrong password does")
    func unknownUser() throws {
        for (user, password) in [("nobody", "other"), ("nobody", "pencil"), ("user", "other")] {
            var client = Self.client(user: user, password)
            var server = Self.server()
            guard case .challenge(let challenge) = try server.respond(to: client.respond(to: nil) ?? [])
            else {
                Issue.record("no challenge for \(user)")
                continue
            }
            let proof = try client.respond(to: challenge) ?? []
            do throws(SaslFailure) {
                _ = try server.respond(to: proof)
                Issue.record("\(user) is let in with \(password)")
            } catch {
                // What the peer is told.
                #expect(error.message == nil)
            }
        }
    }

    @Test("names with commas and equals signs are escaped")
    func names() throws {
        let first = ScramClientFirst(user: "a,b=c", nonce: "x")
        #expect(first.bytes == bytes("n,,n=a=2Cb=3Dc,r=x"))
        #expect(try ScramClientFirst(parsing: first.bytes).user == "a,b=c")
    }

    @Test(
        "malformed first messages are refused",
        arguments: [
            "", "n", "n,,", "n,,n=user", "n,,n=,r=x", "n,,n=a=2cb,r=x", "n,,m=x,n=user,r=x", "n,,n=user,r=",
            "p=tls-unique,,n=user,r=x", "n,b=x,n=user,r=x", "n,a=other,n=user,r=x", "n,,n=user,r=x,=y",
            "n,,n=user,r=x,tokenauth=true", "n,,n=u\0,r=x",
        ])
    func malformed(text: String) {
        var server = Self.server()
        #expect(throws: SaslFailure.self) { try server.respond(to: bytes(text)) }
    }

    @Test("a final message of another login is refused")
    func otherLogin() throws {
        for text in [
            Vector.clientFinal.replacingFirst("c=biws", with: "c=eSws"),
            Vector.clientFinal.replacingFirst("r=rOpr", with: "r=rOpx"), "c=biws,r=x", "c=biws,r=x,p=",
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=AAAA",
        ] {
            var server = Self.server(nonce: Vector.serverNonce)
            _ = try server.respond(to: bytes(Vector.clientFirst))
            #expect(throws: SaslFailure.self, "\(text)") { try server.respond(to: bytes(text)) }
        }
    }

    @Test("a client may repeat its nonce in the final message, as old releases of librdkafka do")
    func repeatedNonce() throws {
        var server = Self.server()
        let first = ScramClientFirst(user: "user", nonce: "own")
        guard case .challenge(let bytes) = try server.respond(to: first.bytes) else {
            Issue.record("no challenge")
            return
        }
        let challenge = try ScramServerFirst(parsing: bytes)
        let keys = ScramKeys(
            .sha256, password: "pencil", salt: challenge.salt, iterations: challenge.iterations)
        let withoutProof = "c=biws,r=own\(challenge.nonce)"
        let signature = HashFunction.sha256.authenticationCode(
            ScramSignature.message(first.bare, challenge.text, withoutProof), key: keys.storedKey)
        let proof = Base64.text(ScramSignature.exclusiveOr(keys.clientKey, signature))
        guard case .success = try server.respond(to: Array("\(withoutProof),p=\(proof)".utf8)) else {
            Issue.record("not let in")
            return
        }
    }

    @Test("a client refuses a server that does not know the password, or asks for too much work")
    func badServers() throws {
        for (first, final) in [
            (Vector.serverFirst, "v=AAAA"), (Vector.serverFirst, "e=other-error"),
            ("r=other,s=AAAA,i=4096", ""), ("r=rOprNGfwEbeRWgbNEkqOx,s=AAAA,i=2000000000", ""),
            ("r=rOprNGfwEbeRWgbNEkqOx,s=AAAA,i=1", ""), ("r=rOprNGfwEbeRWgbNEkqOx,s=,i=4096", ""),
        ] {
            var client = Self.client(nonce: "rOprNGfwEbeRWgbNEkqO")
            _ = try client.respond(to: nil)
            #expect(throws: SaslFailure.self, "\(first) \(final)") {
                _ = try client.respond(to: bytes(first))
                _ = try client.respond(to: bytes(final))
            }
        }
    }

    @Test("descriptions contain no secrets")
    func descriptions() {
        let login = SaslLogin(.scram(.sha256), user: "alice", password: "wonder")
        #expect("\(login)" == "SCRAM-SHA-256 as alice")
        #expect("\(Self.credential())" == "SCRAM credential with 4096 iterations")
    }
}

extension String {
    fileprivate func replacingFirst(_ part: String, with other: String) -> String {
        guard let range = firstRange(of: part) else { return self }
        return replacingCharacters(range, other)
    }

    private func replacingCharacters(_ range: Range<String.Index>, _ other: String) -> String {
        String(self[..<range.lowerBound]) + other + String(self[range.upperBound...])
    }
}
