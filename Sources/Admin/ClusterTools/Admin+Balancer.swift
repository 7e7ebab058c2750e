public import DMQClient

extension ClientError {
    /// The request was for the balancer, and the controller has none: it is Kafka.
    public var isMissingBalancer: Bool {
        if case .link(.unsupportedAPI) = self { return true }
        return code == .unsupportedVersion
    }
}

extension Admin {
    /// Ends the drain of a broker in the balancer, which may then fill it even if it was emptied by hand.
    /// - Returns: whether there was one. False as well if the caller may not see the balancer.
    public func endDrain(of broker: Int32) async throws(ClientError) -> Bool {
        let status: BalanceStatus
        do throws(ClientError) {
            status = try await describeBalance(moveLimit: 0)
        } catch {
            if error.isMissingBalancer || error.code == .clusterAuthorizationFailed { return false }
            throw error
        }
        guard let found = status.brokers.first(where: { $0.id == broker }) else { return false }
        do throws(ClientError) { _ = try await balance(.endDrain(broker: broker), moveLimit: 0) } catch {
            if found.isDraining { throw error }
        }
        return found.isDraining
    }
}
