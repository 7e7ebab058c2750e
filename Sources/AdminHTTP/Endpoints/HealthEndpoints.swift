internal import Base
internal import Broker

/// The liveness and readiness endpoints, for supervisors that restart the node and for load balancers.
enum HealthEndpoints {
    static let livenessPath = "/health/live"
    static let liveness = HTTPAnswer.json { $0.field("status", "UP") }

    static let all = [
        Endpoint(
            "GET", livenessPath, "getLiveness", "Whether the process is there.",
            answer: .json(.object([SchemaField("status", .choice(["UP"]))]))
        ) { _ throws(RequestRefusal) in liveness },
        Endpoint(
            "GET", "/health/ready", "getReadiness",
            "Whether the node takes requests: its controller works, and its lanes answer.",
            answer: .json(.object([SchemaField("status", .choice(["READY"]))]))
        ) { call throws(RequestRefusal) in try ready(call) },
    ]

    private static func ready(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        guard let status = try call.node().status() else { throw .stopping }
        if let failure = status.controller?.failure {
            throw .unavailable(
                "The controller has stopped: \(failure).", hint: "Look at the log of the node.")
        }
        return HTTPAnswer.json { $0.field("status", "READY") }
    }
}
