import Foundation
import Testing

@Suite("HTTP connections and max.connections")
struct HTTPConnectionLimitTests {
    /// Keeps more connections than the limit open, each of which has made a request to the node.
    private static let client = """
        import http.client, ssl, sys
        port, authority = int(sys.argv[1]), sys.argv[2]
        kept = []
        for path in ["/api/v1/metadata/topics"] * 12 + ["/health/live", "/health/ready", "/metrics"]:
            if authority:
                context = ssl.create_default_context(cafile=authority)
                kept.append(http.client.HTTPSConnection("127.0.0.1", port, timeout=20, context=context))
            else:
                kept.append(http.client.HTTPConnection("127.0.0.1", port, timeout=20))
            kept[-1].request("GET", path)
            response = kept[-1].getresponse()
            body = response.read()
            assert response.status == 200, (len(kept), path, body)
        """

    @Test(
        "REST clients do not use up the connections that probes and scrapes need", arguments: [false, true])
    func probes(hasTLS: Bool) throws {
        let directory = TemporaryDirectory()
        let keys = directory / "keys"
        var settings = ["max.connections=4"]
        if hasTLS {
            _ = try Programs.run(Programs.built("dmq"), ["tls", "make-test-certificates", keys])
            settings += [
                "listeners=SSL://127.0.0.1:0", "ssl.keystore.type=PEM",
                "ssl.keystore.location=\(keys)/node.pem", "ssl.truststore.type=PEM",
                "ssl.truststore.location=\(keys)/ca.pem",
            ]
        }
        let broker = try BrokerProcess(settings)
        let port = try #require(broker.address.split(separator: ":").last)
        let asked = try Programs.run(
            URL(fileURLWithPath: "/usr/bin/env"),
            ["python3", "-c", Self.client, String(port), hasTLS ? "\(keys)/ca.pem" : ""])
        #expect(asked.status == 0, "\(asked.errors)")
        withExtendedLifetime((broker, directory)) {}
    }
}
