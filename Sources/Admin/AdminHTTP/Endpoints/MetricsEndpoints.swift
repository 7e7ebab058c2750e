internal import Broker

/// What the node measures, for Prometheus.
enum MetricsEndpoints {
    static let all = [
        Endpoint(
            "GET", "/metrics", "getMetrics",
            "What the node counts, as Prometheus reads it. Needs the permission Describe on the cluster.",
            answer: .text(type: "text/plain"), run: metrics)
    ]

    private static func metrics(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        // The page has the names and the traffic of all topics and groups.
        try call.checkMayDescribeCluster()
        let node = try call.node()
        guard let metrics = NodeMetrics(of: node) else { throw .stopping }
        var page = MetricsPage()
        metrics.write(to: &page)
        write(call.server, &page)
        if let dropped = node.droppedAuditLineCount {
            page.write(
                "dmq_audit_lines_dropped_total", .counter,
                "lines of the audit log that dmq.audit.topic does not have", dropped)
        }
        return HTTPAnswer(
            status: 200, contentType: "text/plain; version=0.0.4; charset=utf-8", body: page.bytes)
    }

    /// The HTTP interface itself.
    private static func write(_ server: AdminServer, _ page: inout MetricsPage) {
        page.write(
            "dmq_http_requests_total", .counter, "HTTP requests answered", server.counters.requestCount)
        page.write(
            "dmq_http_errors_total", .counter, "HTTP requests answered with a status of 500 or more",
            server.counters.errorCount)
        page.write(
            "dmq_http_connections_refused_total", .counter, "HTTP connections above dmq.http.max.connections",
            server.counters.refusedConnectionCount)
        page.write("dmq_http_connections", .gauge, "HTTP connections", server.connectionCount)
        page.write(
            "dmq_http_requests_in_progress", .gauge, "HTTP requests being answered, this one among them",
            server.requestsInProgress)
    }
}
