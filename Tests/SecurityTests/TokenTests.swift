import Base
import Testing
import TextFormats

@testable import Security

@Suite("Tokens of an issuer")
struct TokenTests {
    static let issued: Int64 = 1_800_000_000_000
    private static let hour: Int64 = 3_600_000

    static let rules: TokenRules = {
        var rules = TokenRules()
        rules.audiences = ["dmq"]
        rules.issuer = "https://issuer.example"
        return rules
    }()

    /// A token of `TokenSamples`, with parts replaced.
    static func token(
        _ algorithm: String = "ES256", header: String? = nil, claims: String = TokenSamples.claims,
        signature: String? = nil
    ) -> String {
        let keyID = algorithm.hasPrefix("E") ? "e\(algorithm.suffix(3))" : "r"
        let header = header ?? #"{"alg":"\#(algorithm)","kid":"\#(keyID)"}"#
        return Base64.urlText(Array(header.utf8)) + "." + Base64.urlText(Array(claims.utf8)) + "."
            + (signature ?? TokenSamples.signatures[algorithm] ?? "")
    }

    private static let time = StillTime()

    static func verifier(_ rules: TokenRules = rules) throws -> TokenVerifier {
        let cache = KeySetCache(refreshMilliseconds: hour, pauseMilliseconds: 100...1000) {
            () throws(TokenError) in try KeySet(parsing: Array(TokenSamples.keySet.utf8))
        }
        let verifier = TokenVerifier(.keys(cache), rules)
        try verifier.loadKeys(for: nil, askedAt: 0, time)
        return verifier
    }

    private static func refusal(
        _ token: String, _ rules: TokenRules = rules, now: Int64 = issued
    ) throws -> String? {
        let verifier = try verifier(rules)
        do throws(TokenRefusal) {
            _ = try verifier.identity(of: token, now: now)
            return nil
        } catch {
            return error.description
        }
    }

    @Test("tokens with every algorithm give their principal and end", arguments: SignatureAlgorithm.allCases)
    func accepted(algorithm: SignatureAlgorithm) throws {
        let identity = try Self.verifier().identity(of: Self.token(algorithm.rawValue), now: Self.issued)
        #expect(identity.principal == Principal(name: "alice"))
        #expect(identity.endMilliseconds == Self.issued + Self.hour)
    }

    @Test("changed tokens are refused", arguments: SignatureAlgorithm.allCases)
    func forged(algorithm: SignatureAlgorithm) throws {
        let name = algorithm.rawValue
        let claims = TokenSamples.claims.replacing("alice", with: "admin")
        #expect(try Self.refusal(Self.token(name, claims: claims)) == "the signature of the token is wrong")
        for signature in ["", "AAAA", String((TokenSamples.signatures[name] ?? "").dropFirst(4))] {
            #expect(
                try Self.refusal(Self.token(name, signature: signature))
                    == "the signature of the token is wrong")
        }
    }

    @Test(
        "algorithms without a public key, and keys of another kind are refused",
        arguments: [
            (#"{"alg":"none"}"#, "the algorithm of the token is not accepted"),
            (#"{"alg":"HS256","kid":"r"}"#, "the algorithm of the token is not accepted"),
            (#"{"alg":"ES256","kid":"r"}"#, "the key of the token is not known"),
            (#"{"alg":"ES256","kid":"e384"}"#, "the key of the token is not known"),
            (#"{"alg":"RS256","kid":"other"}"#, "the key of the token is not known"),
            (#"{"alg":"RS256","kid":"r","crit":["b64"]}"#, "the token has extensions that dmq does not know"),
            (#"{"kid":"r"}"#, "the token names no algorithm"),
            (#"[]"#, "the header of the token cannot be read"),
        ])
    func algorithms(header: String, reason: String) throws {
        #expect(try Self.refusal(Self.token("RS256", header: header)) == reason)
    }

    @Test("the claims decide, with a difference between the clocks")
    func claims() throws {
        let token = Self.token()
        #expect(try Self.refusal(token, now: Self.issued + Self.hour + 29_999) == nil)
        #expect(try Self.refusal(token, now: Self.issued + Self.hour + 30_000) == "the token has expired")
        var rules = Self.rules
        rules.issuer = "other"
        #expect(try Self.refusal(token, rules) == "the token is from another issuer")
        rules = Self.rules
        rules.audiences = ["a", "other"]
        #expect(try Self.refusal(token, rules) == nil)
        for audiences in [["a"], []] {
            rules.audiences = audiences
            #expect(try Self.refusal(token, rules) == "the token is for another audience")
        }
        rules = Self.rules
        rules.subjectClaim = "email"
        #expect(try Self.refusal(token, rules) == "the token names no user (email)")
        rules.subjectClaim = "iss"
        let identity = try Self.verifier(rules).identity(of: token, now: Self.issued)
        #expect(identity.principal.name == "https://issuer.example")
    }

    @Test(
        "claims of unsecured tokens are checked as well",
        arguments: [
            (#"{"sub":"a","exp":1800000001.5}"#, nil), (#"{"sub":" a ","exp":1800000001}"#, nil),
            (#"{"sub":"a"}"#, "the token has no end (exp)"),
            (#"{"sub":"a","exp":"1"}"#, "the claim exp of the token is no time"),
            (#"{"sub":"a","exp":1e300}"#, "the claim exp of the token is no time"),
            (#"{"sub":"a","exp":-1}"#, "the claim exp of the token is no time"),
            (#"{"sub":"a","exp":1800000009,"nbf":1800000001}"#, "the token is not valid yet"),
            (#"{"sub":" ","exp":1800000001}"#, "the token names no user (sub)"),
            (#"{"sub":3,"exp":1800000001}"#, "the token names no user (sub)"),
            (
                #"{"sub":"a","exp":1800000001,"scope":[1]}"#,
                "the claim scope of the token is neither text nor a list of texts"
            ),
        ])
    func unsecured(claims: String, reason: String?) throws {
        var rules = TokenRules()
        rules.skewMilliseconds = 0
        let verifier = TokenVerifier(.unsecured, rules)
        let token = Self.token(header: #"{"alg":"none"}"#, claims: claims, signature: "")
        do throws(TokenRefusal) {
            #expect(try verifier.identity(of: token, now: Self.issued).principal.name == "a")
            #expect(reason == nil)
        } catch {
            #expect(error.description == reason)
        }
        #expect(throws: TokenRefusal.self) {
            try verifier.identity(of: token + "AAAA", now: Self.issued)
        }
    }

    @Test("a scope that is missing is told as RFC 7628 has it")
    func scopes() throws {
        var rules = Self.rules
        rules.requiredScopes = ["read", "write"]
        #expect(try Self.refusal(Self.token(), rules) == nil)
        rules.requiredScopes = ["read", "admin"]
        let verifier = try Self.verifier(rules)
        do throws(TokenRefusal) {
            _ = try verifier.identity(of: Self.token(), now: Self.issued)
            Issue.record("the token is accepted")
        } catch {
            let json = try OrderedJSON.parseDocument(Array(error.json.utf8))
            #expect(json["status"]?.text == "insufficient_scope" && json["scope"]?.text == "read admin")
        }
    }

    @Test(
        "key sets without a key for signatures are refused",
        arguments: [
            "", "[]", "{}", #"{"keys":{}}"#, #"{"keys":[]}"#, #"{"keys":[{"kty":"oct","k":"AAAA"}]}"#,
            #"{"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"}]}"#,
            #"{"keys":[{"kty":"EC","crv":"P-256","x":"AAAA","y":"AAAA"}]}"#,
            TokenSamples.keySet.replacing("\"kid\"", with: "\"use\":\"enc\",\"kid\"")
                .replacing("\"use\":\"sig\",", with: ""),
            TokenSamples.keySet.replacing("\"kid\"", with: "\"alg\":\"HS256\",\"kid\""),
        ])
    func badKeySets(text: String) {
        #expect(throws: TokenError.self) { try KeySet(parsing: Array(text.utf8)) }
    }

    @Test("a point that is not on the curve is no key")
    func points() throws {
        let entry = try #require(
            try OrderedJSON.parseDocument(Array(TokenSamples.keySet.utf8))["keys"]?.array?.first {
                $0["kid"]?.text == "e256"
            })
        let x = try #require(entry["x"]?.text.flatMap { Base64.bytes(urlText: $0) })
        var y = try #require(entry["y"]?.text.flatMap { Base64.bytes(urlText: $0) })
        #expect(VerificationKey.point(x: x, y: y, on: .p256) != nil)
        y[31] ^= 1
        #expect(VerificationKey.point(x: x, y: y, on: .p256) == nil)
    }

    // MARK: Messages

    @Test("messages are read as clients write them")
    func messages() throws {
        #expect(try BearerMessage(parsing: BearerMessage(token: "a.b.c").bytes).token == "a.b.c")
        let full = "n,a=us=2Cer=3D,\u{1}host=x\u{1}auth=bearer  a.b.c\u{1}traceId=1=2\u{1}\u{1}"
        let message = try BearerMessage(parsing: Array(full.utf8))
        #expect(message.token == "a.b.c" && message.authorizationID == "us,er=")
        for text in [
            "", "\u{1}", "n,,", "n,,\u{1}\u{1}", "n,,\u{1}auth=Bearer x\u{1}",
            "n,,\u{1}auth=Basic x\u{1}\u{1}",
            "n,,\u{1}auth=Bearer\u{1}\u{1}", "y,,\u{1}auth=Bearer x\u{1}\u{1}", "n,,\u{1}auth\u{1}\u{1}",
            "n,b=x,\u{1}auth=Bearer x\u{1}\u{1}", "n,,\u{1}auth=Bearer x\u{1}auth=Bearer y\u{1}\u{1}",
        ] {
            #expect(throws: SaslFailure.self, "\(text.debugDescription)") {
                try BearerMessage(parsing: Array(text.utf8))
            }
        }
    }

    @Test("a login ends with its token, and a refusal is told at once")
    func login() throws {
        let verifier = try Self.verifier()
        var server = BearerServer(verifier) { Self.issued + 1000 }
        let client = BearerClient(tokens: TokenSource(.text(Self.token())))
        let first = try #require(try client.respond(to: nil))
        let step = try server.respond(to: first)
        #expect(step == .success([], Principal(name: "alice"), milliseconds: Self.hour - 1000))
        #expect(try client.respond(to: []) == nil)
        #expect(try client.respond(to: Array("{}".utf8)) == [1])
        var late = BearerServer(verifier) { Self.issued + 2 * Self.hour }
        do throws(SaslFailure) {
            _ = try late.respond(to: first)
            Issue.record("an expired token is accepted")
        } catch {
            let json = error.message.flatMap { OrderedJSON(parsing: Array($0.utf8)) }
            #expect(json?["status"]?.text == "invalid_token")
            #expect(json?["error_description"]?.text == "the token has expired")
            #expect(error.challenge == Array((error.message ?? "").utf8))
        }
        let other = String(decoding: first, as: UTF8.self).replacing("n,,", with: "n,a=bob,")
        #expect(throws: SaslFailure.self) { try server.respond(to: Array(other.utf8)) }
    }
}

/// A clock that stands still.
final class StillTime: TimeSource {
    func monotonicNanoseconds() -> UInt64 { 1_000_000_000 }
    func wallClockMilliseconds() -> Int64 { TokenTests.issued }
}
