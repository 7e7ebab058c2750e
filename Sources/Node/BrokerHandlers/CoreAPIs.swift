internal import BrokerCoordinators
package import BrokerCore

extension APITable {
    /// Those that belong to no service. Each file of this module has the entries of one family.
    package static let core: [ServedAPI] =
        APIVersionsHandler.served + MetadataHandler.served + ElectionHandler.served
        + ReassignmentHandlers.served + ReplicaStateHandlers.served + ClusterHandlers.served
        + VoterHandlers.served + OffsetHandlers.served + ProducerIDHandler.served + CoordinatorHandler.served
        + TopicHandlers.served + ConfigurationHandlers.served + DescriptionHandlers.served
        + LogDirectoryHandlers.served + ConfigurationListHandler.served + QuotaHandlers.served
        + QuorumHandler.served + QuorumMemberHandlers.served + MembershipHandlers.served
        + ControllerRegistrationHandlers.served + EnvelopeHandler.served + DelegationTokenHandlers.served
        + CredentialHandlers.served + AccessControlHandlers.served + TrafficHandler.served
        + ClientsHandler.served
}
