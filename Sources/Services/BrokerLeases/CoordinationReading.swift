internal import Base
internal import ClusterMetadata
internal import KafkaProtocol

/// A question for sessions, leases or keys that changes nothing, put to an image.
struct CoordinationReading {
    /// How much of a long list one answer has.
    static let pageCount = 1000
    /// The values of an answer may take a little more than this.
    static let pageByteCount = 1 << 20

    private let operation: CoordinateOperation?
    private let request: CoordinateRequest

    init(_ request: CoordinateRequest) {
        operation = CoordinateOperation(rawValue: request.operation)
        self.request = request
    }

    func answer(_ image: CoordinationImage) -> CoordinateResponse {
        switch operation {
        case .readSessions: sessions(image)
        case .readLease:
            lease(request.name, image).map { CoordinateResponse(leases: [$0]) } ?? CoordinateResponse()
        case .readLeases: leases(image)
        case .readKey: image.keys[request.name].map { .one(request.name, $0) } ?? CoordinateResponse()
        default: keys(image)
        }
    }

    private func sessions(_ image: CoordinationImage) -> CoordinateResponse {
        let asked = SessionID(request.sessionID)
        if request.sessionID != .zero {
            return image.sessions[asked].map { .one(asked, $0) } ?? CoordinateResponse()
        }
        let after = SessionID(request.startAfter)
        let left = image.sessions.keys.filter { id in after.map { $0 < id } ?? true }.sorted()
        var response = CoordinateResponse()
        for id in left.prefix(Self.pageCount) {
            if let session = image.sessions[id] { response.sessions.append(.init(id, session)) }
        }
        response.isComplete = left.count <= Self.pageCount
        return response
    }

    private func lease(_ name: String, _ image: CoordinationImage) -> CoordinateResponse.Lease? {
        image.leases[name].map { .init(name, $0, sessionName: image.sessions[$0.session]?.name ?? "") }
    }

    private func leases(_ image: CoordinationImage) -> CoordinateResponse {
        let left = image.leases.names(beginningWith: request.name).filter { $0 > request.startAfter }
        var response = CoordinateResponse()
        response.leases = left.prefix(Self.pageCount).compactMap { lease($0, image) }
        response.isComplete = left.count <= Self.pageCount
        return response
    }

    private func keys(_ image: CoordinationImage) -> CoordinateResponse {
        var response = CoordinateResponse()
        var byteCount = 0
        for name in image.keys.names(beginningWith: request.name) {
            guard let key = image.keys[name] else { continue }
            response.count += 1
            response.lastVersion = max(response.lastVersion, key.version)
            if name <= request.startAfter { continue }
            if response.keys.count == Self.pageCount || byteCount >= Self.pageByteCount {
                response.isComplete = false
                continue
            }
            response.keys.append(.init(name, key))
            byteCount += name.utf8.count + key.value.utf8.count
        }
        return response
    }
}
