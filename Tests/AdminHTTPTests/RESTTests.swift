import Foundation
import Testing

@Suite("The REST interface, as clients see it")
struct RESTTests {
    @Test(
        "What clients ask is answered as the document says",
        arguments: [
            "health", "errors", "raw", "document", "cluster", "topics", "records", "record-errors", "waiting",
            "transactions", "groups", "replication", "metrics", "crowd", "printed",
            "leases", "keys", "coordination", "pages", "usage", "search", "lag", "administration",
        ])
    func check(_ name: String) throws {
        let broker = try RESTBroker(["dmq.lanes=2"])
        try broker.check(name)
        #expect(broker.stop() == 0)
    }

    @Test("Users log in with HTTP Basic, and names that are none of the node's are refused")
    func login() throws {
        let broker = try RESTBroker([
            "listeners=LOCAL://127.0.0.1:0,CLIENTS://127.0.0.1:0",
            "listener.security.protocol.map=LOCAL:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
            "dmq.http.allowed.hosts=proxy.example",
        ])
        try broker.check("login", ["--closed", try #require(broker.addresses.last)])
        #expect(broker.stop() == 0)
    }

    @Test("HTTP has the mechanisms of its listener, and /metrics needs Describe on the cluster")
    func mechanisms() throws {
        let modules = "org.apache.kafka.common.security"
        let broker = try RESTBroker([
            "listeners=LOCAL://127.0.0.1:0,A://127.0.0.1:0,B://127.0.0.1:0,C://127.0.0.1:0",
            "listener.security.protocol.map=LOCAL:PLAINTEXT,A:SASL_PLAINTEXT,"
                + "B:SASL_PLAINTEXT,C:SASL_PLAINTEXT",
            "listener.name.a.sasl.enabled.mechanisms=SCRAM-SHA-512",
            "listener.name.b.sasl.enabled.mechanisms=PLAIN",
            "listener.name.b.plain.sasl.jaas.config=\(modules).plain.PlainLoginModule required"
                + " user_monitor=\"secret\";",
            "listener.name.c.sasl.enabled.mechanisms=OAUTHBEARER",
            "listener.name.c.oauthbearer.sasl.jaas.config=\(modules).oauthbearer.OAuthBearerLoginModule"
                + " required unsecuredValidatorPrincipalClaimName=\"sub\";",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:ANONYMOUS",
        ])
        try broker.check("mechanisms", ["--closed", broker.addresses.dropFirst().joined(separator: ",")])
        #expect(broker.stop() == 0)
    }

    @Test("Waiting requests hold no thread, and delay no probe")
    func longPolls() throws {
        let broker = try RESTBroker(["dmq.lanes=2"])
        try broker.check("long-polls", ["--pid", "\(broker.process.processIdentifier)"])
        #expect(broker.stop() == 0)
    }

    @Test("Both back ends hand over connections that speak HTTP", arguments: ["io_uring", "epoll"])
    func backEnds(_ name: String) throws {
        let broker = try RESTBroker(["dmq.io.back.end=\(name)"])
        try broker.check("health")
        #expect(broker.stop() == 0)
    }

    @Test("Connections and bodies are bounded by settings")
    func bounds() throws {
        let broker = try RESTBroker(["dmq.http.max.connections=4", "dmq.http.request.max.bytes=2048"])
        try broker.check("bounds")
        #expect(broker.stop() == 0)
    }

    @Test("Time is bounded by settings")
    func slow() throws {
        let broker = try RESTBroker(["dmq.http.idle.timeout.ms=1000", "dmq.http.request.timeout.ms=1500"])
        try broker.check("slow")
        #expect(broker.stop() == 0)
    }

    @Test("A node that stops answers those who wait")
    func stopping() throws {
        let broker = try RESTBroker()
        try broker.check("stopping", ["--pid", "\(broker.process.processIdentifier)"])
        broker.process.waitUntilExit()
        #expect(broker.process.terminationStatus == 0)
    }

    @Test("Requests need the permissions that Kafka clients need")
    func forbidden() throws {
        let broker = try RESTBroker([
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        ])
        try broker.check("forbidden")
        #expect(broker.stop() == 0)
    }

    @Test("Where the console is switched off its pages are answered with 404")
    func withoutConsole() throws {
        let broker = try RESTBroker(["dmq.http.console.enabled=false"])
        try broker.check("plain")
        #expect(broker.stop() == 0)
    }

    @Test("Where HTTP is switched off it is answered with 404")
    func disabled() throws {
        let broker = try RESTBroker(["dmq.http.enabled=false"])
        try broker.check("disabled")
        #expect(broker.stop() == 0)
    }
}
