internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController

/// Has the controller of this node decide what a `CoordinateRequest` asks for. On the first lane.
///
/// The answer NOT_CONTROLLER means that nothing was done, or that it may be asked for again: another node
/// decides.
struct LeaseRequestHandler {
    let controller: Controller
    let respond: (CoordinateResponse) -> Void

    func decide(_ request: CoordinateRequest) {
        let name = request.name
        let session = SessionID(request.sessionID)
        let owner = request.sessionID == .zero ? nil : session
        let expected = request.expectedVersion < 0 ? nil : request.expectedVersion
        let operation = CoordinateOperation(rawValue: request.operation)
        let mayBeRepeated = operation?.mayBeRepeated ?? false
        switch operation {
        case nil:
            respond(
                .refusal(.invalidRequest, "there is no operation \(request.operation); upgrade this node"))
        case .beginSession:
            let timeout = Int64(request.sessionTimeoutMilliseconds)
            submit(
                BeginSession(timeoutMilliseconds: timeout, name: name), mayBeRepeated: mayBeRepeated
            ) {
                .one($0, SessionImage(timeoutMilliseconds: timeout, name: name))
            }
        case .renewSession: submit(RenewSession(session), mayBeRepeated: mayBeRepeated) { .one(session, $0) }
        case .endSession: submit(EndSession(session)) { .one(session, $0) }
        case .acquireLease:
            submit(AcquireLease(name, for: session), mayBeRepeated: mayBeRepeated) { .one(name, $0) }
        case .releaseLease: submit(ReleaseLease(name, of: session)) { .one(name, $0) }
        case .putKey:
            submit(PutKey(name, request.value ?? "", expectedVersion: expected, session: owner)) {
                .one(name, $0)
            }
        case .deleteKey: submit(DeleteKey(name, expectedVersion: expected)) { .one(name, $0) }
        case .readMetadataOffset:
            submit(ReadMetadata { _ in }, mayBeRepeated: mayBeRepeated) { [controller] _ in
                CoordinateResponse(lastVersion: controller.committedOffset.rawValue)
            }
        case .readSessions, .readLease, .readLeases, .readKey, .readKeys:
            let reading = CoordinationReading(request)
            submit(ReadMetadata { reading.answer($0.coordination) }, mayBeRepeated: mayBeRepeated) { $0 }
        }
    }

    private func submit<Command: ControllerCommand>(
        _ command: Command, mayBeRepeated: Bool = false,
        _ answer: @escaping (Command.Outcome) -> CoordinateResponse
    ) {
        var isUnderWay = false
        controller.submit(command) { decision in
            if case .success = decision { isUnderWay = !mayBeRepeated }
        } completion: { [respond] result in
            switch result {
            case .success(let outcome): respond(answer(outcome))
            case .failure(let reason) where reason.isAboutLeadership && isUnderWay:
                respond(.refusal(.requestTimedOut, "\(reason.message); what was asked may take effect yet"))
            case .failure(let reason): respond(.refusal(reason.code, reason.message))
            }
        }
    }
}

extension CoordinateResponse {
    static func refusal(_ code: ErrorCode, _ message: String) -> CoordinateResponse {
        CoordinateResponse(errorCode: code, errorMessage: message)
    }

    static func one(_ id: SessionID, _ session: SessionImage) -> CoordinateResponse {
        CoordinateResponse(sessions: [Session(id, session)])
    }

    static func one(_ name: String, _ lease: LeaseImage) -> CoordinateResponse {
        CoordinateResponse(leases: [Lease(name, lease, sessionName: "")])
    }

    static func one(_ name: String, _ key: KeyImage) -> CoordinateResponse {
        CoordinateResponse(keys: [Key(name, key)], lastVersion: key.version, count: 1)
    }
}

extension CoordinateResponse.Session {
    init(_ id: SessionID, _ session: SessionImage) {
        self.init(
            sessionID: id.rawValue, name: session.name,
            timeoutMilliseconds: Int32(clamping: session.timeoutMilliseconds),
            leases: session.leases.sorted(),
            keys: session.keys.sorted())
    }
}

extension CoordinateResponse.Lease {
    init(_ name: String, _ lease: LeaseImage, sessionName: String) {
        self.init(
            name: name, sessionID: lease.session.rawValue, sessionName: sessionName, token: lease.token)
    }
}

extension CoordinateResponse.Key {
    init(_ name: String, _ key: KeyImage) {
        self.init(
            name: name, value: key.value, version: key.version, sessionID: key.session?.rawValue ?? .zero)
    }
}
