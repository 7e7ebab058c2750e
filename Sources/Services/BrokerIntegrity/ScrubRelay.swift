internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import NodeLinks
internal import NodeReport
internal import RaftController

/// Passes a Scrub request on to all other brokers and voters, or to the node that its `NodeQuestion` names. A
/// node does this for the client, because clients cannot reach the voters that are no brokers.
enum ScrubRelay {
    /// A fenced broker may well be silent, and must not use up the time for the others.
    private static let fencedMilliseconds: Int64 = 700

    /// Must be called on the first lane.
    /// - Parameter done: gets an entry for each other node, with an error code if its status is unknown.
    static func pass(
        _ original: ScrubRequest, from member: LocalQuorumMember,
        done: @escaping ([ScrubResponse.Node]) -> Void
    ) {
        let core = member.core
        let question = NodeQuestion(in: original)
        let ids = Set(core.metadata.brokers.sorted.map(\.id)).union(member.controller.voterIDs)
            .subtracting([core.nodeID]).filter { $0 == (question?.node ?? $0) }.sorted()
        let request = question?.request(isRelayed: false) ?? ScrubRequest(operation: original.operation)
        let gathering = GatheredAnswers<ScrubResponse.Node>(count: ids.count, done)
        for (number, id) in ids.enumerated() {
            let isFenced = core.metadata.brokers[id]?.isFenced == true
            let limit = isFenced ? fencedMilliseconds : PeerLinks.answerMilliseconds
            let record = { (result: Result<Answer<ScrubResponse>, LinkError>) in
                let found = entry(of: id, result)
                gathering.recordAnswer(
                    isFenced && question == nil
                        ? .init(nodeID: id, errorCode: .brokerNotAvailable, findings: found.findings) : found,
                    number)
            }
            let isAsked = (!isFenced || original.includesFenced) && !original.skippedNodes.contains(id)
            if isAsked, let peer = core.peer(id) {
                core.peers.askWaiting(request, version: 0, of: peer, milliseconds: limit, record)
            } else if isAsked, let address = member.address(ofController: id) {
                core.peers.ask(request, of: id, at: address, .voterScrubs, milliseconds: limit, record)
            } else {
                gathering.recordAnswer(.init(nodeID: id, errorCode: .brokerNotAvailable), number)
            }
        }
        if ids.isEmpty { gathering.finishIfEmpty() }
    }

    private static func entry(of id: Int32, _ result: Result<Answer<ScrubResponse>, LinkError>)
        -> ScrubResponse.Node
    {
        switch result {
        case .success(let answer):
            let code = answer.body.errorCode
            return answer.body.nodes.first { $0.nodeID == id }
                ?? .init(nodeID: id, errorCode: code == .none ? .brokerNotAvailable : code)
        case .failure(.unsupportedAPI): return .init(nodeID: id, errorCode: .unsupportedVersion)
        case .failure: return .init(nodeID: id, errorCode: .requestTimedOut)
        }
    }
}
