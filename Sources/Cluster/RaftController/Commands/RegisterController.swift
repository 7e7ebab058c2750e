public import ClusterMetadata
public import KafkaProtocol

/// Stores the listeners and features of one of Kafka's controllers (KIP-919), in place of earlier ones.
///
/// dmq's controllers do not register: the quorum knows their listeners, and every release takes a
/// registration as a sign that the cluster comes from Kafka.
public struct RegisterController: ControllerCommand {
    private let record: RegisterControllerRecord

    public init(_ request: ControllerRegistrationRequest) {
        record = RegisterControllerRecord(
            controllerID: request.controllerID, incarnationID: request.incarnationID,
            endPoints: request.listeners.map {
                .init(name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol)
            },
            features: request.features.map {
                .init(
                    name: $0.name, minSupportedVersion: $0.minSupportedVersion,
                    maxSupportedVersion: $0.maxSupportedVersion)
            })
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Bool> {
        try image.require(.withControllerRegistration, for: "registering a controller")
        try context.checkCount(record.endPoints.count + record.features.count)
        guard record.controllerID >= 0 else {
            throw CommandRefusal(.invalidRegistration, "the controller ID \(record.controllerID) is negative")
        }
        return Decision(true, records: [.registerController(record)])
    }
}

/// Removes the registration of a controller (KIP-1312). The voters of the quorum do not change.
public struct UnregisterController: ControllerCommand {
    private let controllerID: Int32

    public init(controllerID: Int32) { self.controllerID = controllerID }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Bool> {
        try image.require(.withControllerRemoval, for: "unregistering a controller")
        guard image.hasController(controllerID) else {
            throw CommandRefusal(.controllerIDNotRegistered, "controller \(controllerID) is not registered")
        }
        return Decision(
            true, records: [.unregisterController(UnregisterControllerRecord(controllerID: controllerID))])
    }
}

extension MetadataImage {
    fileprivate func require(_ version: MetadataVersion, for action: String) throws(CommandRefusal) {
        if metadataVersion >= version { return }
        throw CommandRefusal(
            .unsupportedVersion,
            "\(action) needs metadata.version \(version) or later; the cluster has \(metadataVersion)")
    }
}
