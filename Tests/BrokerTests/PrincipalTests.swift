import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Security
import SimulationKit
import SystemIO
import Testing
import TextFormats

@testable import Broker
@testable import BrokerCore

/// What users with few permissions can do. Their requests come in Envelopes, which name any principal.
@Suite("Permissions of principals")
struct PrincipalTests {
    private static let alice = Principal(name: "alice")
    private static let (current, former) = (Principal(name: "CN=a\\=b"), Principal(name: "CN=a=b"))
    private static let certified = Caller(
        principal: current, formerPrincipal: former, host: .ipv4Loopback, clientID: "")

    private func node(superUsers: String = "") throws -> TestNode {
        try TestNode(
            TestNode.authorizer(superUsers: "User:ANONYMOUS;" + superUsers) + [
                ("delegation.token.secret.key", "secret"),
                ("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"),
                ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
            ])
    }

    private func caller(_ principal: Principal) -> Caller {
        Caller(principal: principal, host: .ipv4Loopback, clientID: "")
    }

    private func ask<Body: RequestMessage>(
        _ request: Body, version: Int16, as caller: Caller, _ node: TestNode
    ) throws -> Body.Response {
        var writer = MessageWriter()
        try writer.writeRequest(request, version: version, correlationID: 5, clientID: "app")
        let envelope = EnvelopeRequest(
            requestData: Array(writer.bytes.dropFirst(MessageWriter.lengthPrefixByteCount)),
            requestPrincipal: caller.serializedPrincipal, clientHostAddress: caller.host.bytes)
        let data = try #require(try node.client().ask(envelope, version: 0).responseData)
        let header = try ResponseHeader(parsing: data.span.bytes, apiKey: Body.apiKey, version: version)
        return try Body.Response(decoding: data.span.bytes, version: version, from: header.bodyPosition)
    }

    @Test(
        "a topic that the lane does not know yet is not deleted without permission", arguments: [false, true])
    func newTopic(isByID: Bool) throws {
        let node = try node()
        node.allow([AccessControlEntry(Self.alice, .describe, on: .init(.topic, "*"))])
        func exchangeMetadata(_ image: MetadataImage?) -> MetadataImage {
            BlockingCall.wait { done in
                node.node.lanes.first.perform { lane in
                    let known = lane.core.metadata
                    lane.core.begin(image ?? known)
                    done(known)
                }
            }
        }
        let before = exchangeMetadata(nil)
        let id = try node.client().metadata(["new"]).topics[0].topicID
        let after = exchangeMetadata(before)
        let request = DeleteTopicsRequest(
            topics: [isByID ? .init(name: nil, topicID: id) : .init(name: "new")], timeoutMilliseconds: 30_000
        )
        func delete() throws -> [ErrorCode] {
            try ask(request, version: 6, as: caller(Self.alice), node).responses.map(\.errorCode)
        }
        #expect(try delete() == [isByID ? .unknownTopicID : .unknownTopicOrPartition])
        _ = exchangeMetadata(after)
        #expect(try delete() == [.topicAuthorizationFailed])
    }

    // MARK: The former spelling of a certificate's subject

    private static func creation(_ topics: [String]) -> CreateTopicsRequest {
        CreateTopicsRequest(
            topics: topics.map { .init(name: $0, numPartitions: 1, replicationFactor: 1) },
            timeoutMilliseconds: 30_000)
    }

    /// Topics that begin with `a` are allowed to one spelling, those with `b` to the other. Each denies one
    /// that the other allows.
    private func allowBothSpellings(_ node: TestNode) {
        node.allow([
            AccessControlEntry(Self.current, .create, on: .init(.topic, "a", .prefixed)),
            AccessControlEntry(Self.former, .create, on: .init(.topic, "b", .prefixed)),
            AccessControlEntry(Self.former, isDenial: true, .create, on: .init(.topic, "ax")),
            AccessControlEntry(Self.current, isDenial: true, .create, on: .init(.topic, "bx")),
        ])
    }

    private static let attempt = creation(["a", "ax", "b", "bx", "c"])

    private func created(_ response: CreateTopicsResponse) -> [String] {
        response.topics.filter { $0.errorCode == .none }.map(\.name)
    }

    @Test("entries that allow and that deny count for both spellings, also in a forwarded request")
    func entries() throws {
        let node = try node()
        allowBothSpellings(node)
        #expect(created(try ask(Self.attempt, version: 7, as: Self.certified, node)) == ["a", "b"])
    }

    @Test("a super user may be named in either spelling", arguments: [current, former])
    func superUser(named: Principal) throws {
        let node = try node(superUsers: "\(named)")
        #expect(created(try ask(Self.creation(["c"]), version: 7, as: Self.certified, node)) == ["c"])
    }

    @Test("a controller of an earlier release finds the former spelling in an Envelope")
    func earlierController() throws {
        let bytes = try #require(Self.certified.serializedPrincipal)
        #expect(DefaultPrincipalData(serialized: bytes)?.name == Self.former.name)
    }

    @Test("a quota for the former spelling still applies")
    func quota() throws {
        var image = MetadataImage()
        let entity = ClientQuotaEntity([.init(type: ClientQuotaEntity.user, name: Self.former.name)])
        try image.apply(.clientQuota(entity.record("producer_byte_rate", 7)))
        let limit = QuotaRules(image.clientQuotas).limit(
            .produce, user: Self.current.name, formerUser: Self.former.name, clientID: "")
        #expect(limit?.perSecond == 7)
    }

    // MARK: Delegation tokens

    private func logIn(_ node: TestNode, user: String, password: String, isToken: Bool) throws -> BrokerClient
    {
        let client = try BrokerClient(port: node.node.listeners[1].address.port)
        _ = try client.ask(SaslHandshakeRequest(mechanism: "SCRAM-SHA-256"), version: 1)
        var login = SaslLogin(.scram(.sha256), user: user, password: password, usesDelegationToken: isToken)
            .makeClient()
        var token = try login.respond(to: nil)
        while let sent = token {
            token = try login.respond(
                to: client.ask(SaslAuthenticateRequest(authBytes: sent), version: 2).authBytes)
        }
        return client
    }

    @Test("a delegation token has the entries of both spellings of its owner")
    func tokenOfCertificate() throws {
        let node = try node()
        allowBothSpellings(node)
        let token = try ask(CreateDelegationTokenRequest(), version: 3, as: Self.certified, node)
        #expect(token.principalName == Self.current.name)
        let client = try logIn(node, user: token.tokenID, password: Base64.text(token.hmac), isToken: true)
        #expect(created(try client.ask(Self.attempt, version: 7)) == ["a", "b"])
    }

    @Test("a token that was created for the former spelling can be renewed, but not by an equivalent name")
    func renewal() throws {
        let node = try node()
        func renew(_ owner: Principal, as user: Caller) throws -> ErrorCode {
            let token = try ask(CreateDelegationTokenRequest(), version: 3, as: caller(owner), node)
            return try ask(RenewDelegationTokenRequest(hmac: token.hmac), version: 2, as: user, node)
                .errorCode
        }
        #expect(try renew(Self.former, as: Self.certified) == .none)
        let twin = caller(Principal(name: "\u{212A}im"))
        #expect(try renew(Principal(name: "Kim"), as: twin) == .delegationTokenOwnerMismatch)
    }

    @Test("the requester of a token can describe it")
    func requester() throws {
        let node = try node()
        node.allow([AccessControlEntry(Self.alice, .createTokens, on: .init(.user, "User:bob"))])
        let salted = HashFunction.sha256.stretchedKey(
            password: Array("pencil".utf8), salt: [1], iterations: 4096)
        _ = try node.client().ask(
            AlterUserScramCredentialsRequest(upsertions: [
                .init(name: "alice", mechanism: 1, iterations: 4096, salt: [1], saltedPassword: salted)
            ]), version: 0)
        let client = try logIn(node, user: "alice", password: "pencil", isToken: false)
        _ = try ask(CreateDelegationTokenRequest(), version: 3, as: caller(Principal(name: "bob")), node)
        let request = CreateDelegationTokenRequest(ownerPrincipalType: "User", ownerPrincipalName: "bob")
        let token = try client.ask(request, version: 3)
        for owners in [nil, [.init(principalType: "User", principalName: "alice")]]
            as [[DescribeDelegationTokenRequest.DescribeDelegationTokenOwner]?]
        {
            let found = try client.ask(DescribeDelegationTokenRequest(owners: owners), version: 3)
            #expect(found.tokens.map(\.tokenID) == [token.tokenID])
        }
    }
}
